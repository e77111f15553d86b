package benthos

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// HasRateLimit reports whether the file has a rate limit resource with this label.
func (r *Runtime) HasRateLimit(label string) bool {
	return slices.ContainsFunc(r.resources(), reference{kind: kindRateLimit, label: label}.names)
}

// RateLimit returns the access to a rate limit resource, for a component that does not run in Benthos. Its result is how long to wait
// before the next attempt.
func (r *Runtime) RateLimit(label string) (func(context.Context) (time.Duration, error), error) {
	resources := r.resources()
	i := slices.IndexFunc(resources, reference{kind: kindRateLimit, label: label}.names)
	if i < 0 {
		return nil, fmt.Errorf("rate limit resource %q was not found", label)
	}
	r.shared.mu.Lock()
	defer r.shared.mu.Unlock()
	if err := r.prepareLocked(nil); err != nil {
		return nil, err
	}
	return limitStandIn{r.shared.slotsLocked(resources[i : i+1])[resources[i].key()]}.Access, nil
}
