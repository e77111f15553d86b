package keyorder_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/keyorder"
)

// model decides by comparing all members with each other.
type model map[string]keyorder.Member

func (m model) mayRun(own keyorder.Member) bool {
	for _, other := range m {
		sameLine := other.Value == own.Value && (own.Value != 0 || other.Number == own.Number)
		if other.ID != own.ID && sameLine && (other.State == keyorder.Running || other.Number < own.Number) {
			return own.State == keyorder.Running
		}
	}
	return true
}

func (m model) next() string {
	for _, member := range slices.SortedFunc(maps.Values(m), func(a, b keyorder.Member) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.ID, b.ID))
	}) {
		if member.State == keyorder.Due && m.mayRun(member) {
			return member.ID
		}
	}
	return ""
}

func TestLinesAgreeWithAModel(t *testing.T) {
	for seed := range uint64(100) {
		random, lines, want := rand.New(rand.NewPCG(seed, 0)), &keyorder.Lines{}, model{}
		for step := range 200 {
			number := 1 + random.Uint64N(8)
			m := keyorder.Member{ID: fmt.Sprint(number, "!", random.IntN(2)), Value: number % 3, Number: number, State: keyorder.State(random.IntN(4)), Bytes: 1}
			if _, known := want[m.ID]; m.State == keyorder.Running && (!known || lines.Ahead(m.ID).ID != "") {
				lines.Remove(m.ID)
				delete(want, m.ID)
			} else {
				lines.Set(m)
				want[m.ID] = m
			}
			waiting := 0
			for id, member := range want {
				if free := lines.Ahead(id).ID == ""; free != want.mayRun(member) {
					t.Fatalf("seed %d, step %d: %s may run: %t, in %v", seed, step, id, free, want)
				}
				if member.State <= keyorder.Due {
					waiting++
				}
			}
			if got, _ := lines.Next(); got != want.next() || lines.Load().Waiting != waiting || lines.Load().Bytes != int64(waiting) {
				t.Fatalf("seed %d, step %d: next is %q with the load %+v, in %v", seed, step, got, lines.Load(), want)
			}
		}
	}
}

func TestNumbersRiseWhenTheClockIsSetBack(t *testing.T) {
	var lines keyorder.Lines
	lines.Set(keyorder.Member{ID: "inherited", Value: 1, Number: 500})
	if got := []uint64{lines.NewNumber(100), lines.NewNumber(900), lines.NewNumber(-1)}; !slices.Equal(got, []uint64{501, 900, 901}) {
		t.Errorf("the numbers are %v", got)
	}
}
