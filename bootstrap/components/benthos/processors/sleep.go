package processors

import (
	"context"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/wait"
)

// sleeping stands in for Benthos's processor sleep, so that the wait is stated as planned.
type sleeping struct {
	logger   *service.Logger
	duration *service.InterpolatedString
	// closed ends with Close.
	closed context.Context
	close  context.CancelFunc
}

func sleepSpec() *service.ConfigSpec {
	return service.NewConfigSpec().Stable().Summary("Waits for some time for each message.").
		Field(service.NewInterpolatedStringField("duration").Description("How long to wait, such as 5s."))
}

func newSleeping(parsed *service.ParsedConfig, resources *service.Resources) (service.BatchProcessor, error) {
	duration, err := parsed.FieldInterpolatedString("duration")
	if err != nil {
		return nil, err
	}
	s := &sleeping{logger: resources.Logger(), duration: duration}
	s.closed, s.close = context.WithCancel(context.Background())
	return s, nil
}

// ProcessBatch waits for each message in turn. An invalid duration is logged and skipped, as in Benthos.
func (s *sleeping) ProcessBatch(ctx context.Context, messages service.MessageBatch) ([]service.MessageBatch, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.closed, cancel)() //nolint:contextcheck // Close ends the wait too
	durations, planWait := messages.InterpolationExecutor(s.duration), ports.CallOf(ctx).PlanWait
	for i := range messages {
		var length time.Duration
		text, err := durations.TryString(i)
		if err == nil {
			length, err = time.ParseDuration(text)
		}
		if err != nil {
			s.logger.Errorf("sleep: the duration is invalid: %v", err)
			continue
		}
		planWait(length)
		if !wait.Sleep(ctx, length) {
			return nil, ctx.Err()
		}
	}
	return []service.MessageBatch{messages}, nil
}

// Close ends the waits in progress.
func (s *sleeping) Close(context.Context) error {
	s.close()
	return nil
}
