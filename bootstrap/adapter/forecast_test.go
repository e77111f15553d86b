package adapter_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/logid"
	"github.com/understudy-ha/understudy/plugins/component"
)

// A message without a route, as 0.3.0 records it, waits after service-2. A reload must not make it repeat or skip a service.
func TestReloadThatMovesAServiceID(t *testing.T) {
	const before = "services: [{do: a}, {do: b}, {do: c}]"
	for name, c := range map[string]struct {
		services string
		refused  bool
	}{
		"added before":              {"[{do: new}, {do: a}, {do: b}, {do: c}]", true},
		"added before, with an id":  {"[{id: new, do: new}, {do: a}, {do: b}, {do: c}]", true},
		"added before, then edited": {"[{do: new}, {do: a}, {do: edited}, {do: c}]", true},
		"removed before":            {"[{do: b}, {do: c}]", true},
		"itself removed":            {"[{do: a}, {do: c}]", true},
		"added after":               {"[{do: a}, {do: b}, {do: new}, {do: c}]", false},
		"edited":                    {"[{do: a}, {do: edited}, {do: c}]", false},
		"edited to equal another":   {"[{do: a}, {do: a}, {do: c}]", false},
		"old ids kept":              {"[{id: new, do: new}, {id: service-1, do: a}, {id: service-2, do: b}, {id: service-3, do: c}]", false},
	} {
		for kind, reason := range map[string]string{"held": "on-takeover is hold", "stored": "failed: service-3: no good"} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				scenario(t, func(t *testing.T, w *world) {
					w.failed = newFailedStore(w)
					waiting := entry("m", cluster.EntryHeld, "service-2", "x")
					waiting.Reason = reason
					a := w.start(t, workflowText(before), waiting)
					synctest.Wait()
					if _, err := w.forecast(t, a, workflowText("services: "+c.services)); (err != nil) != c.refused {
						t.Error("the dry run:", err)
					}
					_, faults, err := w.reload(t, a, workflowText("services: "+c.services))
					refused := err != nil && strings.Contains(err.Error(), "the id service-2 names another service now, so message "+logid.Of("m"))
					if refused != c.refused || err != nil && !refused || faults != nil || states(a) != "w started" {
						t.Fatal(err, faults, states(a))
					}
					if o, err := a.RetryFailed(t.Context(), "m"); err != nil || o.State != adapter.RetryDone {
						t.Errorf("%+v, %v", o, err)
					}
					if _, faults, err := w.reload(t, a, workflowText("services: "+c.services)); err != nil || faults != nil {
						t.Error("without the message:", err, faults)
					}
					stop(t, a)
				})
			})
		}
	}
}

// The retry of a message that is stored as it was received begins with the first service, whatever their ids are.
// But a message is stored after a service that writes, so the id of that service must stay.
func TestMovedServiceIDDoesNotAffectAStoredOriginal(t *testing.T) {
	for _, pure := range []bool{true, false} {
		scenario(t, func(t *testing.T, w *world) {
			w.failed, w.factory.pure = newFailedStore(w), pure
			w.plan("produce files/w/producer x as m", errContent)
			w.deliverText("m", "x")
			a := w.start(t, workflowText("services: [{do: a}]"))
			synctest.Wait()
			if _, err := a.FailedMessage(t.Context(), "m"); err != nil {
				t.Fatal(err, w.calls())
			}
			_, faults, err := w.reload(t, a, workflowText("services: [{do: new}, {do: a}]"))
			refused := err != nil && strings.Contains(err.Error(), "the id service-1 names another service now")
			if refused == pure || pure && err != nil || faults != nil {
				t.Errorf("pure %t: %v, %v", pure, err, faults)
			}
			stop(t, a)
		})
	}
}

func TestRefusedReloadLeavesAWorkflowStopped(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a := w.start(t, workflowText("services: [{do: a}]"), entry("m", cluster.EntryHeld, "service-1", "x"))
		if _, err := a.StopWorkflows(t.Context(), "w"); err != nil {
			t.Fatal(err)
		}
		if _, _, err := w.reload(t, a, workflowText("services: [{do: new}, {do: a}]")); err == nil || states(a) != "w stopped" {
			t.Error(err, states(a))
		}
		stop(t, a)
	})
}

func TestForecastNamesAMessageThatWouldBeHeld(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.factory.services = map[string]serviceFunc{"call": newTurnstile().pass}
		w.source().put("m")
		a := w.start(t, workflowText("services: [{do: a}, {id: call, do: b}]"))
		synctest.Wait()
		message := "workflow w: message " + logid.Of("m")
		for services, want := range map[string]string{
			"[{do: new}, {do: a}, {id: call, do: corrected}]": message + " would bypass the new service service-1, which comes before its next step",
			"[{do: a}, {id: call, do: corrected}, {do: new}]": "",
			"[{id: call, do: b}, {do: a}]": message + " would be held: the message has yet to pass the service call, " +
				"which now comes before one that it has passed",
		} {
			if got, err := w.forecast(t, a, workflowText("services: "+services)); err != nil || got != want {
				t.Errorf("%s: got %q, %v; want %q", services, got, err, want)
			}
		}
		stop(t, a)
	})
}

func (w *world) forecast(t *testing.T, a *adapter.Adapter, text string) (string, error) {
	t.Helper()
	cfg, err := load(t, text)
	if err != nil {
		t.Fatal(err)
	}
	lines, err := a.Forecast(t.Context(), cfg, w.factory)
	return strings.Join(lines, "\n"), err
}

func renamedWorkflow() string { return strings.Replace(workflowText(""), "id: w", "id: v", 1) }

type fixedPosition component.Position

func (p *fixedPosition) Position(context.Context) (component.Position, error) {
	return component.Position(*p), nil
}

func (*fixedPosition) SetPosition(context.Context, string) error { return nil }

func TestForecastOfAPosition(t *testing.T) {
	changed, added := workflowText("services: [{do: a}]"), renamedWorkflow()
	for _, c := range []struct {
		position   fixedPosition
		text, want string
	}{
		{fixedPosition{Value: "7"}, changed, ""},
		{fixedPosition{Value: "7", Refusal: "changed"}, changed, "workflow w: it would read nothing until its position is set: changed"},
		{fixedPosition{}, added, "workflow v: it has no position yet, and would read its whole source"},
		{fixedPosition{Value: "7"}, added, "workflow v: it would begin to read at the position 7"},
	} {
		scenario(t, func(t *testing.T, w *world) {
			w.source().positioner = &c.position
			w.factory.consumers["orders/files/v/consumer"] = w.source()
			a := w.start(t, workflowText(""))
			got, err := w.forecast(t, a, c.text)
			if first, _, _ := strings.Cut(got, "\n"); err != nil || first != c.want {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
			stop(t, a)
		})
	}
}

func TestRenameWaitsForUnfinishedMessages(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.plan("produce files/w/producer x as m", errors.New("down"))
		w.deliverText("m", "x")
		a := w.start(t, workflowText(""))
		synctest.Wait()
		_, dry := w.forecast(t, a, renamedWorkflow())
		_, _, err := w.reload(t, a, renamedWorkflow())
		if dry == nil || err == nil || !strings.HasSuffix(err.Error(), dry.Error()) || states(a) != "w started" {
			t.Errorf("the dry run: %v; the reload: %v; %s", dry, err, states(a))
		}
		stop(t, a)
	})
}

func TestMessagesOfARenamedWorkflowStayInHealth(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a := w.start(t, workflowText(""), entry("m", cluster.EntryHeld, "", "x"))
		before := a.StrayReasons()
		_, _, err := w.reload(t, a, renamedWorkflow())
		if after := a.StrayReasons(); err != nil || len(before) != 0 || len(after) != 1 || after[0].Workflow != "w" {
			t.Error(before, err, after)
		}
		stop(t, a)
	})
}
