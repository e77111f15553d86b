package components

import (
	"context"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
)

// rateLimited is a consumer outside of Benthos that can use a rate limit resource.
type rateLimited interface {
	// RateLimit returns the label of the resource, or "".
	RateLimit() string
	LimitRate(access func(context.Context) (time.Duration, error))
}

// checkRateLimit reports a rate limit that the file lacks. instance may be nil.
func (a *analyzer) checkRateLimit(s *steptree.Step, instance *bridge.Instance) []error {
	if instance == nil {
		return nil
	}
	limited, is := instance.Component.(rateLimited)
	if !is || limited.RateLimit() == "" || a.runtime.HasRateLimit(limited.RateLimit()) {
		return nil
	}
	return []error{s.Fault(instance.Config.Line("rate_limit"), "rate_limit: %q is not a label in the rate_limit_resources of the adapter", limited.RateLimit())}
}

// limitRate connects a consumer with its rate limit, if it names one.
func (a *analyzer) limitRate(instance *bridge.Instance) error {
	limited, is := instance.Component.(rateLimited)
	if !is || limited.RateLimit() == "" {
		return nil
	}
	access, err := a.runtime.RateLimit(limited.RateLimit())
	if err == nil {
		limited.LimitRate(access)
	}
	return err
}
