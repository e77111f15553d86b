package simulation_test

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/profiler"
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

// The kinds of receivers.
const (
	// table removes duplicates by their keys, and queue keeps them.
	table, queue = "to_table", "to_queue"
	// appended is a file in which the producer looks for a marked message before it writes.
	appended = "to_file"
	// collected is a folder whose recipient takes each file at once. Its producer expects to recognise a repeat, and cannot.
	collected = "to_folder"
)

// plan is everything that is decided before a run. As YAML it stays valid when newPlan changes.
type plan struct {
	// Seed decides the order of the calls, their faults and their latencies.
	Seed             uint64
	Source, Receiver string
	// Restamps says that the sender puts a new time into each repeat.
	Restamps bool `yaml:",omitempty"`
	// Groups says that the producer takes groups, Gathers that it puts several messages into one batch.
	Groups, Gathers bool `yaml:",omitempty"`
	// Runs says that a producer which takes groups takes runs too.
	Runs bool `yaml:",omitempty"`
	// InTurn says that a producer which cannot remove duplicates sends one part after the other, and confirms each.
	InTurn bool `yaml:",omitempty"`
	// Settings are those of the workflow.
	Settings map[string]string `yaml:",flow"`
	// Releases are the versions of the workflow.
	Releases []release `yaml:",flow"`
	Messages []part    `yaml:",flow"`
	// Faults is the percentage of calls that fail. Events has what happens before which call, counted through the run.
	Faults int            `yaml:",omitempty"`
	Events map[int]string `yaml:",flow,omitempty"`
	// Poison is a step and a message, separated by a space: the node crashes when they meet.
	Poison string `yaml:",omitempty"`
	// Full is how long the stores are full at the start. Blackout is the round at whose end both nodes lose power.
	Full     time.Duration `yaml:",omitempty"`
	Blackout int           `yaml:",omitempty"`
	// Format is the format version of the messages that are received before the event upgrade; 0 for the newest.
	Format int `yaml:",omitempty"`
	// Twin says that another cluster has sent the same messages to the same receivers.
	Twin bool `yaml:",omitempty"`
	// Memory is the memory budget.
	Memory int64 `yaml:",omitempty"`
	// Queue replaces the workflow by two writers and the reader of a queue; see queues_test.go.
	Queue   *queuePlan `yaml:",omitempty"`
	keyPlan `yaml:",inline"`
	// Agent has the kinds of steps before which an agent sees the messages; see agent_test.go.
	Agent []profiler.Kind `yaml:",flow,omitempty"`
	// AgentFaults has "refuse" or "late" and a kind of step, by message.
	AgentFaults map[string]string `yaml:",omitempty"`
	// duringService and duringGroup are called at the start of those calls, without the lock. They may be nil.
	duringService func(ports.Batch)
	duringGroup   func(*master, ports.Group)
	// Tracked gives the messages a business key, and every third a trace context.
	Tracked bool `yaml:",omitempty"`
	// Counted says that the counts are checked; see numbers_test.go.
	Counted bool `yaml:",omitempty"`
	// Mutation is a fault that the model puts back in.
	Mutation string `yaml:",omitempty"`
}

// release is one version of the workflow. Without a Producer it writes to plan.Receiver.
type release struct {
	Services []step  `yaml:",omitempty"`
	Producer *branch `yaml:",omitempty"`
}

// step is a service in one release. Its type is its kind and a number, and identifies it for the invariants. An edit changes its revision.
type step struct {
	Type                string
	Revision            int  `yaml:",omitempty"`
	Unnamed, Checkpoint bool `yaml:",omitempty"`
}

func (s step) kind() string { return strings.TrimRight(s.Type, "0123456789") }

// has reports whether the release has a service, a branch or a router.
func (r release) has(name string) bool {
	return name == "producer" || r.Producer != nil && r.Producer.contains(name) || slices.ContainsFunc(r.Services, func(s step) bool { return s.Type == name })
}

// number returns a numeric setting; 0 if it is not set.
func (p *plan) number(setting string) int {
	n, _ := strconv.Atoi(p.Settings[setting])
	return n
}

func (p *plan) String() string {
	text, _ := yaml.Marshal(p) // it has only texts and numbers
	return string(text)
}

// file returns the adapter file of a release.
func (p *plan) file(release int) string {
	return fmt.Sprintf("adapter: {id: sim, channels: [{workflows: [%s]}]}", p.workflows(release))
}

func (p *plan) workflows(release int) string {
	if p.Queue != nil {
		return p.Queue.workflows(release)
	}
	var services []string
	for _, s := range p.Releases[release].Services {
		text := fmt.Sprintf("%s: {revision: %d, calls: %s()}, checkpoint: %t", s.Type, s.Revision, s.kind(), s.Checkpoint)
		if !s.Unnamed {
			text += ", id: " + s.Type
		}
		services = append(services, "{"+text+"}")
	}
	text := "{out: {}}"
	if root := p.Releases[release].Producer; root != nil {
		text = root.yaml(release)
	}
	for _, name := range slices.Sorted(maps.Keys(p.Settings)) {
		text += ", " + name + ": " + p.Settings[name]
	}
	return "{id: w, restart: {after: 0}, consumer: {in: {}}, services: [" + strings.Join(services, ", ") + "], producer: " + text + "}"
}
