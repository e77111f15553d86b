// Command badagent is an agent that does at one place what agents must not do, so that tests can show what becomes of the
// node: -agent:badagent=at=PLACE,does=WHAT with the places premain, before, after, steps, message and shutdown, and
//
//	hang     never answers
//	crash    ends the process
//	panic    panics in another goroutine
//	fail     answers with an error that no host expects
//	veto     says no to each start, or message; veto-all to each change
//	flood    writes without end, to the log, to standard output, and in its answers
//	rubbish  answers what makes no sense
//
// kind=KIND is the kind of component that it wants to see, service if it is left out; late=skip is its policy for messages.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

func main() { contract.Serve(&agent{log: contract.NewLogger("badagent", nil)}) }

type agent struct {
	at, does string
	log      *slog.Logger
}

// misbehave returns true where the method shall go on with its own kind of rubbish.
func (a *agent) misbehave(at string) (bool, error) {
	if at != a.at {
		return false, nil
	}
	a.log.Info("misbehaves", "at", at, "does", a.does)
	switch a.does {
	case "hang":
		select {} // the host's deadline does not move it
	case "crash":
		fmt.Fprintln(os.Stderr, "badagent: out of cheese")
		os.Exit(7)
	case "panic":
		go panic("badagent: out of cheese")
		select {}
	case "fail":
		return false, errors.New("badagent: out of cheese\nin two lines, with \x00 and \xff")
	case "flood":
		go a.flood()
	case "rubbish":
		return true, nil
	}
	return false, nil
}

// flood writes as fast as the host reads, until the process is ended.
func (a *agent) flood() {
	line := strings.Repeat("flood ", 200)
	for {
		a.log.Info(line)
		fmt.Println(line)
		fmt.Fprintln(os.Stderr, line)
	}
}

// Premain implements contract.Agent.
func (a *agent) Premain(_ context.Context, p contract.Premain) (contract.Manifest, error) {
	options, err := contract.ParseOptions(p.Options, "at", "does", "kind", "late")
	if err != nil {
		return contract.Manifest{}, err
	}
	a.at, a.does = options["at"], options["does"]
	manifest := contract.Manifest{Version: "0", Interests: []contract.Interest{{Kind: kind(options["kind"]), Lifecycle: true, Steps: true}}}
	if a.at == "message" {
		timeout := 200 * time.Millisecond
		if a.does == "fail" || a.does == "veto" || a.does == "rubbish" {
			timeout = time.Minute // It answers, however busy the machine is.
		}
		manifest.Interests[0].Messages = &profiler.MessageInterest{Timeout: timeout}
		if options["late"] == "skip" {
			manifest.Interests[0].Messages.Late = profiler.LateSkip
		}
	}
	rubbish, err := a.misbehave("premain")
	if rubbish {
		manifest = contract.Manifest{Name: strings.Repeat("x", 1<<16), Version: "\n\n", Interests: []contract.Interest{
			{Kind: 99, Lifecycle: true, Steps: true, Messages: &profiler.MessageInterest{Timeout: -1, Late: 77}}, {},
		}}
	}
	return manifest, err
}

func kind(name string) profiler.Kind {
	for k := profiler.KindAdapter; k <= profiler.KindProducer; k++ {
		if k.String() == name {
			return k
		}
	}
	return profiler.KindService
}

// Before implements contract.Agent.
func (a *agent) Before(_ context.Context, at profiler.Joinpoint) error {
	_, err := a.misbehave("before")
	if a.at == "before" && (a.does == "veto" && at.Transition == profiler.TransitionStart || a.does == "veto-all") {
		return &contract.VetoError{Reason: "badagent never lets anything " + at.Transition.String()}
	}
	return err
}

// After implements contract.Agent.
func (a *agent) After(context.Context, profiler.Joinpoint, error) error {
	_, err := a.misbehave("after")
	return err
}

// Steps implements contract.Agent.
func (a *agent) Steps(context.Context, []profiler.StepEvent, uint64) error {
	_, err := a.misbehave("steps")
	return err
}

// Message implements contract.MessageHook.
func (a *agent) Message(context.Context, profiler.Message) (profiler.MessageChange, error) {
	rubbish, err := a.misbehave("message")
	if a.at == "message" && a.does == "veto" {
		return profiler.MessageChange{}, &contract.VetoError{Reason: "badagent lets no message pass"}
	}
	if rubbish {
		set := map[string]string{"": "", "\xff": "\xfe", "message-id": "stolen", "term": "99:thief", "error": "made up"}
		for i := range 1000 {
			set[fmt.Sprint("key-", i)] = strings.Repeat("v", 100)
		}
		return profiler.MessageChange{Set: set, Remove: []string{"message-id", "never there", ""}}, nil
	}
	return profiler.MessageChange{}, err
}

// Shutdown implements contract.Agent.
func (a *agent) Shutdown(context.Context) error {
	_, err := a.misbehave("shutdown")
	return err
}
