package simulation_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/profiler"
)

// metaStamps is the metadata that the agent sets.
const metaStamps = "stamps"

// agent marks the messages that it sees. A crash or an operator's action is possible at each of its calls.
type agent struct{ master *master }

func (m *master) weaver() ports.Weaver {
	if len(m.world.Agent) == 0 {
		return nil
	}
	woven := profiler.WovenAgent{Name: "agent", Messages: agent{m}}
	interest := profiler.MessageInterest{Timeout: time.Hour, Late: profiler.LateFail}
	for _, kind := range m.world.Agent {
		woven.Interests = append(woven.Interests, profiler.Interest{Kind: kind, Messages: &interest})
	}
	return profiler.NewWeaver(profiler.DefaultWeave(), []profiler.WovenAgent{woven})
}

// answer adds the step to the stamps of a message. The first answer for a message in plan.AgentFaults may be an error.
func (a agent) answer(m profiler.Message) profiler.Answer {
	w := a.master.world
	isFirst := !slices.ContainsFunc(w.shown[m.MessageID], func(call string) bool { return strings.HasPrefix(call, m.Kind.String()) })
	w.shown[m.MessageID] = append(w.shown[m.MessageID], fmt.Sprint(m.Kind, " ", m.ID, " ", m.Metadata))
	switch fault := w.AgentFaults[m.MessageID]; {
	case isFirst && fault == "late "+m.Kind.String():
		return profiler.Answer{Err: context.DeadlineExceeded}
	case isFirst && fault == "refuse "+m.Kind.String():
		return profiler.Answer{Err: &profiler.RefusedError{Agent: "agent", Reason: errBad.Error()}}
	}
	return profiler.Answer{Change: profiler.MessageChange{Set: map[string]string{metaStamps: m.Metadata[metaStamps] + m.ID + ";"}}}
}

func (a agent) Message(_ context.Context, m profiler.Message) (profiler.MessageChange, error) {
	defer a.master.world.call(a.master, "ask %s %s", m.ID, m.MessageID)()
	answer := a.answer(m)
	return answer.Change, answer.Err
}

func (a agent) Messages(_ context.Context, messages []profiler.Message, _ time.Duration) (answers []profiler.Answer, _ error) {
	w := a.master.world
	defer w.call(a.master, "preview %s %s", messages[0].ID, messages[0].MessageID)()
	if w.fails("preview", messages[0].MessageID) {
		messages = messages[:len(messages)/2]
	}
	for _, m := range messages {
		answer := a.answer(m)
		if answers = append(answers, answer); errors.Is(answer.Err, context.DeadlineExceeded) {
			break
		}
	}
	w.previewed += len(answers)
	return answers, nil
}

// checkStampsAreMirrored is called before a record is written. The next master must not ask the agents of the services again.
func (w *world) checkStampsAreMirrored(id string) {
	isStamped := func(payload string) bool { return strings.Contains(payload, metaStamps) }
	hasServices := len(w.Releases[0].Services) > 0
	if hasServices && slices.Contains(w.Agent, profiler.KindWorkflow) && !slices.ContainsFunc(w.mirror.payloadsOf(id), isStamped) {
		w.violate("agent: %s is written before the mirror has its changes", id)
	}
}

// kindsOf returns one of the seven choices of the steps that an agent hooks.
func kindsOf(choice uint64) []profiler.Kind {
	kinds := []profiler.Kind{profiler.KindWorkflow, profiler.KindService, profiler.KindProducer}
	return slices.DeleteFunc(slices.Clone(kinds), func(k profiler.Kind) bool { return (1+choice%7)&(1<<slices.Index(kinds, k)) == 0 })
}

// hooked adds an agent, which refuses a few messages or is late for them.
func hooked(p *plan) *plan {
	d := dice{rand.New(rand.NewPCG(p.Seed, 5))}
	p.Agent, p.AgentFaults = kindsOf(p.Seed), map[string]string{}
	for _, m := range p.Messages {
		if d.oneIn(14) && m.Bad == "" { // a refusal after the correction of bad content would look like a lost edit
			p.AgentFaults[m.Name] = d.pick("refuse ", "refuse ", "late ") + p.Agent[d.IntN(len(p.Agent))].String()
		}
	}
	return p
}

// Every second plan is a drawn one. The others take only its faults and events, and have groups that are large enough for previews.
func TestSimulationWithAnAgent(t *testing.T) {
	previewed := 0
	for i := range cmp.Or(*schedules, 200) {
		p := newPlan(*firstSeed + i)
		if i%2 == 0 {
			drawn := p
			p = newGroupPlan([]string{table, appended}[i/2%2], "map", 20)
			p.Seed, p.Faults, p.Events = drawn.Seed, drawn.Faults/4, map[int]string{}
			for call, event := range drawn.Events {
				if event != "deploy" {
					p.Events[2*call] = event
				}
			}
			p.Settings = []map[string]string{nil, {"window": "16"}, {"window": "16", "pool": "2"}}[i/2%3]
			p.Releases[0].Services = []step{{Type: "map"}, {Type: []string{"filter", "call"}[i/4%2]}}
			p.Messages[i%19].Bad = []string{"map", "producer"}[i/8%2]
		}
		p.Agent = kindsOf(i)
		w := simulate(t, p)
		report(t, w)
		previewed += w.previewed
	}
	if t.Logf("%d answers came from previews", previewed); previewed == 0 {
		t.Fail()
	}
}
