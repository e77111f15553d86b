package components

import (
	"errors"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/track"
)

// Tracker implements ports.Factory.
func (f *Factory) Tracker(consumer ports.Spec) (ports.Tracker, error) {
	tracker, faults := track.New(f.source(consumer.File), consumer, f.secrets.Hide)
	return tracker, f.secrets.Error(errors.Join(faults...))
}

// checkTrack reports what is wrong with the business keys of a consumer's workflow.
func (f *Factory) checkTrack(consumer ports.Spec) []error {
	if consumer.Track == nil {
		return nil
	}
	_, faults := track.New(f.source(consumer.File), consumer, f.secrets.Hide)
	return faults
}
