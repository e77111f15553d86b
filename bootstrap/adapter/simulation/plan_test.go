package simulation_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// The kinds of sources.
const (
	// folder delivers again whatever was not acknowledged.
	folder = "folder"
	// sender waits for an answer, and sends again after a failure.
	sender = "sender"
	// socket delivers each message once.
	socket = "socket"
	// broker shares its messages among several nodes, and delivers again whatever was not acknowledged.
	broker = "broker"
)

// plan is what a seed decides before the run.
type plan struct {
	seed   uint64
	source string
	// settings are those of the workflow. services are its services by id: split, batches, map, call and filter.
	settings, services []string
	onError            string
	pool, window       int
	// retries says that the workflow sets retry.
	retries bool
	// idempotent says that the receiver removes duplicates, gathers that it gets several messages in one batch.
	idempotent, gathers bool
	// grouping is that of the producer.
	grouping ports.Grouping
	// poison is a step and a message, separated by a space: the node crashes when they meet.
	poison string
	// original says that the on-error wants the message as it was received.
	original bool
	// resendAt, if not nil, has the time before which a sender does not repeat a message.
	resendAt map[string]time.Time
	messages []part
	// faultRate is the percentage of calls that fail. events has what happens at which call, counted through the run.
	faultRate int
	events    map[int]string
	// fullFor is how long the stores are full at the start. blackout is the round at whose end both nodes lose power; 0 for none.
	fullFor  time.Duration
	blackout int
	// releases are the versions of the services, for a plan with deployments. receiver is shared with the other sites.
	releases [][]deployed
	receiver *receiver
	site     string
	// producers has the producer of each release, for a plan with branches. Its services do not change.
	producers []*branch
	// memory is the memory budget; 0 for none.
	memory int64
	// mutation is the fault that the model has put back in, if any.
	mutation string
}

func newPlan(seed uint64) *plan {
	r := rand.New(rand.NewPCG(seed, 0))
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	p := &plan{
		seed: seed, source: pick(folder, folder, sender, socket), onError: pick("", "", "store", "source", "{errors: {}}"),
		pool: max(1, r.IntN(6)-2), window: max(1, r.IntN(9)-4), retries: r.IntN(2) == 0, idempotent: r.IntN(2) == 0, gathers: r.IntN(6) == 0,
		faultRate: r.IntN(3) * 12, events: map[int]string{},
	}
	p.settings = []string{fmt.Sprintf("pool: %d, window: %d, max-takeovers: %d", p.pool, p.window, r.IntN(3)), "restart: {after: 0}"}
	if p.retries {
		p.settings = append(p.settings, fmt.Sprintf("retry: {max: %d, steps: %s}", r.IntN(3), pick("producer", "all")))
	}
	if p.onError != "" {
		p.settings = append(p.settings, "on-error: "+p.onError)
	}
	if r.IntN(8) == 0 {
		p.settings = append(p.settings, "on-takeover: hold")
	}
	var services []string
	for _, id := range []string{pick("", "split", "split", "batches"), pick("", "map"), pick("", "call"), pick("", "", "filter")} {
		if id != "" {
			p.services = append(p.services, id)
			services = append(services, fmt.Sprintf("{id: %s, checkpoint: %t, %s: {}}", id, r.IntN(5) == 0, id))
		}
	}
	p.settings = append(p.settings, "services: ["+strings.Join(services, ", ")+"]")
	p.drawMessages(r)
	kinds := []string{"crash", "crash", "handover", "restart", "retry", "retry", "drop", "correct", "standby", "full"}
	if r.IntN(3) == 0 {
		kinds = kinds[4:]
	}
	for range r.IntN(8) {
		p.events[1+r.IntN(120)] = pick(kinds...)
	}
	return p
}

func (p *plan) drawMessages(r *rand.Rand) {
	refusing := slices.DeleteFunc(append([]string{"producer"}, p.services...), func(id string) bool { return id == "split" || id == "batches" || id == "filter" })
	order := func(name string) part {
		if p.onError != "source" && r.IntN(7) == 0 { // a source would deliver bad content for ever
			return part{Name: name, Bad: refusing[r.IntN(len(refusing))]}
		}
		return part{Name: name}
	}
	for i := range 2 + r.IntN(7) {
		m := order(fmt.Sprint("m", i))
		if slices.Contains(p.services, "split") || slices.Contains(p.services, "batches") {
			m.Bad = ""
			for line := range 1 + r.IntN(4) {
				m.Lines = append(m.Lines, order(fmt.Sprint(m.Name, ".", line)))
			}
		}
		p.messages = append(p.messages, m)
	}
}

// file returns the adapter file.
func (p *plan) file(release int) string {
	steps := "producer: {out: {}}"
	switch {
	case p.producers != nil:
		if steps = "producer: " + p.producers[release].yaml(release); p.services != nil {
			steps += ", services: [{split: {}}]"
		}
	case p.releases != nil:
		steps += ", " + servicesOf(p.releases[release])
	}
	return "adapter: {id: sim, channels: [{workflows: [{id: w, consumer: {in: {}}, " + steps + ", " + strings.Join(p.settings, ", ") + "}]}]}"
}

// isFiltered reports whether the workflow removes an order.
func (p *plan) isFiltered(name string) bool {
	return slices.Contains(p.services, "filter") && strings.HasSuffix(name, "1")
}
