package components

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Schedule returns the schedule that a consumer declares, or nil.
func (f *Factory) Schedule(consumer ports.Spec) component.Schedule {
	if consumer.Node == nil { // a check continues after it has reported the missing consumer
		return nil
	}
	if schedule := f.analyzer.declared(f.Steps(consumer)).Schedule; schedule != nil {
		return schedule()
	}
	return nil
}
