package supervisor

import (
	"errors"
	"fmt"
	"time"
)

// WarmConfig describes a program that runs on every node. It is off without actions.
type WarmConfig struct {
	// Promote makes the program work, and Demote makes it wait again.
	Promote, Demote Action
	// Ready succeeds when the program can be promoted. Demoted is optional, and succeeds when a demotion is complete.
	Ready, Demoted Action
	// Position is optional, and prints how far the program's copy of the data has advanced.
	Position       Action
	PromoteTimeout time.Duration
	// ProbeInterval is the pause between two runs of Ready while the program is ready, and ProbeTimeout bounds each run.
	ProbeInterval, ProbeTimeout time.Duration
}

// Enabled reports whether any action is set.
func (c WarmConfig) Enabled() bool {
	return len(c.Promote)+len(c.Demote)+len(c.Ready)+len(c.Demoted)+len(c.Position) > 0
}

// Actions returns the actions by their property keys.
func (c WarmConfig) Actions() map[string]Action {
	return map[string]Action{
		"workload.promote": c.Promote, "workload.demote": c.Demote, "workload.ready": c.Ready, "workload.demoted": c.Demoted, "workload.position": c.Position,
	}
}

// validateWarm reports the errors in c.Warm, each with its property key.
func (c Config) validateWarm() error {
	if !c.Warm.Enabled() {
		return nil
	}
	var errs []error
	actions := c.Warm.Actions()
	for _, key := range []string{"workload.promote", "workload.demote", "workload.ready", "workload.demoted", "workload.position"} {
		action := actions[key]
		switch err := action.validate(); {
		case err != nil:
			errs = append(errs, fmt.Errorf("%s: %w", key, err))
		case len(action) == 0 && key != "workload.demoted" && key != "workload.position":
			errs = append(errs, fmt.Errorf("%s: is not set; a warm program needs workload.promote, workload.demote and workload.ready", key))
		case action.signal() != "" && key != "workload.promote" && key != "workload.demote":
			errs = append(errs, fmt.Errorf("%s: a signal has no result; want a command or a URL", key))
		}
	}
	if name := c.Warm.Demote.signal(); name != "" && name != sigkill && name != c.StopSignal && len(c.Warm.Demoted) == 0 {
		errs = append(errs, fmt.Errorf("workload.demote: a program cannot confirm %s; set workload.demoted to a command or URL that succeeds when it has stopped working", name))
	}
	if c.Restart != RestartAlways {
		errs = append(errs, errors.New("workload.restart: a warm program is always restarted; remove the property"))
	}
	return errors.Join(errs...)
}

// sigkill as the demote action kills all processes of the program.
const sigkill = "SIGKILL"
