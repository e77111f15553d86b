package trial

import "github.com/understudy-ha/understudy/bootstrap/components/runtime/track"

// orderValue returns the value of order-by of a message that has passed no service. It is "" if the workflow has no such setting.
func (t *Trial) orderValue(in *Input) (string, error) {
	if t.workflow.Consumer.OrderBy == nil || in.After != "" {
		return "", nil
	}
	tracker, err := t.factory.Tracker(t.workflow.Consumer)
	if own, is := tracker.(*track.Tracker); is && err == nil {
		return own.OrderText(in.batches())
	}
	return "", err
}
