package main

import (
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

// options are the settings after -agent:example=, as in slow=250ms,stamp=node, or in properties such as example.slow.
type options struct {
	// slow is the duration above which a step is logged; 0 disables that.
	slow time.Duration
	// hold is the file whose existence vetoes the adapter's start; empty disables that.
	hold string
	// stamp is the metadata key for the id of the node; empty: no stamp.
	stamp string
	// wait and late are for the messages that are stamped.
	wait time.Duration
	late profiler.LatePolicy
}

// Properties declares the agent's properties. The host checks the values before the start, and bootstrap -configcheck does so, too.
func (a *Agent) Properties() []contract.Property {
	return []contract.Property{
		{Key: "example.slow", Type: "duration", Min: "1ms", Help: "How long a step may take before it is named in the log."},
		{Key: "example.hold", Type: "path", Help: "A file that holds the start of the adapter back while it is there."},
		{Key: "example.stamp", Type: "text", Help: "The metadata key in which each message gets the id of its node."},
		{Key: "example.wait", Type: "duration", Min: "1ms", Default: "1s", Help: "How long a message waits for its stamp."},
		{Key: "example.late", Type: "choice", Choices: []string{"skip", "fail"}, Default: "fail", Help: "What becomes of a message whose stamp is late."},
	}
}

// readOptions reports all that is wrong at once.
func (a *Agent) readOptions(premain contract.Premain) (options, error) {
	settings, err := premain.Settings("example", a.Properties())
	o := options{
		slow: settings.Duration("example.slow"), hold: settings.String("example.hold"), stamp: settings.String("example.stamp"),
		wait: settings.Duration("example.wait"), late: profiler.LateFail,
	}
	if settings.String("example.late") == "skip" {
		o.late = profiler.LateSkip
	}
	return o, err
}
