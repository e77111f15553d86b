package csv

import (
	"context"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
)

// Array builds the JSON array of a service that cannot measure its rows first, within the memory budget.
type Array struct {
	text     []byte
	reserved int
}

// NewArray takes the size of the message that the array will replace.
func NewArray(reserved int) *Array { return &Array{text: []byte{'['}, reserved: reserved} }

// Add appends an object. It refuses a result that is too large, and waits until the node has memory for it.
func (a *Array) Add(ctx context.Context, object []byte) error {
	if len(a.text) > 1 {
		a.text = append(a.text, ',')
	}
	a.text = append(a.text, object...)
	if err := budget.CheckSize(int64(len(a.text))); err != nil || len(a.text) <= a.reserved {
		return err
	}
	more := len(a.text) - a.reserved + len(a.text)/8 // in few steps
	a.reserved += more
	return budget.Grow(ctx, int64(more))
}

// Close returns the array.
func (a *Array) Close() []byte { return append(a.text, ']') }
