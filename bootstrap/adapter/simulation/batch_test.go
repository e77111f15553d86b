package simulation_test

import (
	"encoding/json"
	"slices"
	"strings"

	benthos "github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// part is the content of a message or of one order, as JSON. Its name never changes.
type part struct {
	Name string
	// Bad is the step that refuses it until an operator corrects it. Lines are the orders that it contains before it is split.
	Bad   string `json:",omitempty" yaml:",omitempty"`
	Lines []part `json:",omitempty" yaml:",omitempty"`
	// Trail has each service that it has passed. Stamp is what a mapping with now() has added, and Sent the time of its sender.
	Trail       string `json:",omitempty" yaml:"-"`
	Stamp, Sent int    `json:",omitempty" yaml:"-"`
}

func (p part) encode() []byte {
	content, _ := json.Marshal(p) // it has only texts and numbers
	return content
}

func decode(content []byte) (p part) {
	if err := json.Unmarshal(content, &p); err != nil {
		panic(err)
	}
	return p
}

// newBatch returns a delivered message. respond is nil unless its sender waits.
func newBatch(p part, respond func(component.Response)) ports.Batch {
	parts := benthos.MessageBatch{benthos.NewMessage(p.encode())}
	if respond != nil {
		message.AttachResponder(parts, respond)
	}
	return message.NewBatch(parts)
}

func partsOf(batches ...ports.Batch) (parts []part) {
	for _, b := range batches {
		contents, _ := b.Contents() // they are bytes already
		for _, content := range contents {
			parts = append(parts, decode(content))
		}
	}
	return parts
}

// partsIn returns no parts for the text of a memo.
func partsIn(payload []byte) []part {
	batches, _ := message.Codec{}.Unmarshal(payload)
	return partsOf(batches...)
}

// names returns the names of the orders in some parts.
func names(parts ...part) (all []string) {
	for _, p := range parts {
		if all = append(all, names(p.Lines...)...); p.Lines == nil {
			all = append(all, p.Name)
		}
	}
	return all
}

// messageOf returns the message that an order or a split-off part came in.
func messageOf(name string) string {
	if end := strings.IndexAny(name, ".!"); end >= 0 {
		return name[:end]
	}
	return name
}

// transform replaces each part by what change makes of it, as a processor does, and returns batches of at most size parts.
func transform(b ports.Batch, size int, parts []part, change func(int, part) ([]part, error)) (batches []ports.Batch) {
	var made benthos.MessageBatch
	for i, given := range message.Numbered(b.(*message.Batch).Messages()) {
		results, err := change(i, parts[i])
		for _, p := range results {
			m := given.Copy()
			m.SetBytes(p.encode())
			m.SetError(err)
			made = append(made, m)
		}
	}
	message.Trace([]benthos.MessageBatch{made}, len(parts), func(err error) error { return err })
	for chunk := range slices.Chunk(made, size) {
		batches = append(batches, message.NewBatch(chunk))
	}
	return batches
}
