package adapter_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// end is how a part of a message has come to an end.
type end struct {
	where  string
	id     string
	marked bool
}

// ends finds the ends of parts in the calls of the engine; refused has what the receivers were told to refuse, as world.fail has it.
func ends(found map[string][]end, calls []string, refused map[string][]error) {
	for _, call := range calls {
		rest, is := strings.CutPrefix(call, "produce files/w/")
		if !is {
			continue
		}
		var failure error
		if planned := refused[call]; len(planned) > 0 {
			failure, refused[call] = planned[0], planned[1:]
		}
		parts, named := errors.AsType[*component.PartErrors](failure)
		if failure != nil && !named {
			continue
		}
		where, rest, _ := strings.Cut(rest, " ")
		texts, rest, _ := strings.Cut(rest, " as ")
		id, _, _ := strings.Cut(rest, " ")
		for i, text := range strings.Split(texts, "|") {
			if parts == nil || parts.Failed[i] == nil {
				found[text] = append(found[text], end{where, id, strings.Contains(rest, ports.MetaPossibleDuplicate+"=true")})
			}
		}
	}
}

// partsInMirror counts the parts of messages that the mirror has, but for those that have failed.
func (w *world) partsInMirror() (parts uint64) {
	for _, e := range w.entries {
		if e.State != cluster.EntryHeld || !strings.HasPrefix(e.Reason, "failed: ") {
			parts += uint64(codec{}.Parts(e.Payload))
		}
	}
	return parts
}

// twoTerms is a message, and what happens to it.
type twoTerms struct {
	settings []string
	// services are those of the first term, mended those of the second.
	services, mended map[string]serviceFunc
	// refused is what receivers refuse in the first term, as in world.fail.
	refused map[string][]error
	text    string
}

func (test twoTerms) planned() map[string][]error {
	planned := map[string][]error{}
	for call, failures := range test.refused {
		planned[call] = slices.Clone(failures)
	}
	return planned
}

// A master can end at any moment. Whichever call of the engine is its last, the next master brings each part of a message to an end: no part
// is lost, none comes out twice without a mark, also if it was given up before and nothing is wrong with it any more, and each term accounts
// for all that it has had.
func TestEachPartOverTwoTerms(t *testing.T) {
	away := errors.New("away")
	for name, test := range map[string]twoTerms{
		"a service gives a part up, to the store": {
			settings: []string{"services: [{id: ask, do: x}, {id: same, do: x}]", "retry: {max: 0, steps: all}"},
			services: map[string]serviceFunc{"ask": refusing(away)}, text: "a|no|b",
		},
		"a service gives a part up, to an on-error": {
			settings: []string{"services: [{id: ask, do: x}, {id: same, do: x}]", "retry: {max: 0, steps: all}", "on-error: {out: {}}"},
			services: map[string]serviceFunc{"ask": refusing(away)}, text: "a|no|b|no2",
		},
		"a service refuses a part for good": {
			settings: []string{"services: [{id: ask, do: x}, {id: same, do: x}]", "on-error: {out: {}}"},
			services: map[string]serviceFunc{"ask": refusing(errContent)}, mended: map[string]serviceFunc{"ask": refusing(errContent)}, text: "a|no|b",
		},
		"the receiver gives a part up": {
			settings: []string{"retries: 0"}, text: "a|b|c", refused: map[string][]error{
				"produce files/w/producer a|b|c as m": {&component.PartErrors{Failed: map[int]error{1: away}}},
			},
		},
		"the receiver gives a message up": {
			settings: []string{"retries: 0", "on-error: {out: {}}"}, text: "a|b", refused: map[string][]error{"produce files/w/producer a|b as m": {away}},
		},
		"the receiver refuses one of several batches": {
			settings: []string{"services: [{id: each, do: x}]", "retries: 0"}, services: map[string]serviceFunc{"each": each}, text: "a|b|c",
			refused: map[string][]error{"produce files/w/producer b as m!0.2": {errContent}},
		},
	} {
		for _, idempotent := range []bool{false, true} {
			redelivers := !idempotent // what it does not bring again the mirror replays
			t.Run(fmt.Sprintf("%s, idempotent: %t", name, idempotent), func(t *testing.T) {
				for at, shut := 1, true; shut && !t.Failed(); at++ {
					scenario(t, func(t *testing.T, w *world) {
						w.failed, w.factory.services, w.factory.idempotent["files/w/producer"] = newFailedStore(w), test.services, idempotent
						w.factory.idempotent["files/w/on-error"] = idempotent
						w.fail = test.planned()
						w.source().redelivers = redelivers
						first := w.start(t, workflowText(test.settings...))
						synctest.Wait()
						w.count, w.shutAt, w.quiet = 0, at, true
						w.deliverText("m", test.text)
						time.Sleep(time.Minute)
						synctest.Wait()
						shut = w.shut
						ctx, cancel := context.WithTimeout(context.Background(), time.Second)
						defer cancel()
						if err := first.Close(ctx); err != nil {
							t.Error(err)
						}
						checkAccount(t, shut, first, w)
						found, called := map[string][]end{}, len(w.calls())
						ends(found, w.calls(), test.planned())

						// The next master has a store of its own.
						w.failed, w.fail, w.factory.services = newFailedStore(w), map[string][]error{}, test.mended
						if w.factory.services == nil {
							w.factory.services = map[string]serviceFunc{"each": test.services["each"]}
						}
						w.shutAt, w.shut = 0, false
						w.ctx, w.cancel = context.WithCancel(context.Background())
						if _, mirrored := w.entries["m"]; redelivers && !w.has("settle m ok") || !mirrored && !w.done["m"] {
							w.deliverText("m", test.text)
						}
						second := w.start(t, workflowText(test.settings...), slices.Collect(maps.Values(w.entries))...)
						time.Sleep(10 * time.Minute)
						synctest.Wait()
						checkAccount(t, false, second, w)
						stop(t, second)
						if !w.done["m"] && w.entries["m"].State != cluster.EntryHeld {
							t.Errorf("the message is not done: %+v", w.entries)
						}
						ends(found, w.calls()[called:], nil)
						w.checkEnds(t, test.text, found)
						if t.Failed() {
							t.Logf("shut at call %d:\n\t%s", at, strings.Join(w.calls(), "\n\t"))
						}
					})
				}
			})
		}
	}
}

// refusing fails parts that begin with no.
func refusing(failure error) serviceFunc {
	return func(_ context.Context, b *batch) ([]ports.Batch, error) {
		b.bad = map[int]error{}
		for i, text := range b.texts() {
			if strings.HasPrefix(text, "no") {
				b.bad[i] = failure
			}
		}
		return []ports.Batch{b}, nil
	}
}

// checkAccount compares what a term says with what it has left in the mirror. A master that was cut off has brought some of that to an end, and
// the mirror does not know.
func checkAccount(t *testing.T, cutOff bool, a *adapter.Adapter, w *world) {
	t.Helper()
	account, left := a.Status().Workflows[0].Account, w.partsInMirror()
	if account.InFlight > left || !cutOff && account.InFlight != left {
		t.Errorf("%d parts are in flight, and the mirror has %d, cut off: %t, %+v", account.InFlight, left, cutOff, account)
	}
}

// checkEnds wants each part to come to an end, and all but one of its ends to be marked as possible repeats. What a receiver knows by its id is
// no repeat.
func (w *world) checkEnds(t *testing.T, text string, found map[string][]end) {
	t.Helper()
	for id, e := range w.entries {
		if ports.IsMemo(id) {
			continue
		}
		batches, err := codec{}.Unmarshal(e.Payload)
		if err != nil {
			t.Fatal(err)
		}
		for _, b := range batches {
			for _, part := range b.(*batch).texts() {
				found[part] = append(found[part], end{"store", id, e.PossibleDuplicate || e.State == cluster.EntryProducing})
			}
		}
	}
	for _, part := range strings.Split(text, "|") {
		unmarked := 0
		known := map[end]bool{}
		for _, e := range found[part] {
			recognized := known[e] && w.factory.idempotent["files/w/"+e.where]
			if !e.marked && !recognized {
				unmarked++
			}
			known[e] = true
		}
		if len(found[part]) == 0 || unmarked > 1 {
			t.Errorf("part %s came to these ends: %+v", part, found[part])
		}
	}
}
