package nested

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Placeholder is the type of the processor that stands for a registered service. Its value is the index of the site.
const Placeholder = "understudy_service"

// Register adds the placeholder to an environment.
func Register(environment *service.Environment) error {
	return environment.RegisterBatchProcessor(Placeholder, service.NewConfigSpec().Field(service.NewIntField("")),
		func(parsed *service.ParsedConfig, _ *service.Resources) (service.BatchProcessor, error) {
			site, err := parsed.FieldInt()
			return placeholder(site), err
		})
}

type placeholder int

// ProcessBatch implements service.BatchProcessor.
func (p placeholder) ProcessBatch(ctx context.Context, given service.MessageBatch) ([]service.MessageBatch, error) {
	c, found := ctx.Value(callKey{}).(*call)
	if !found {
		return nil, errors.New("a registered service was called outside of its step")
	}
	made, err := c.run(ctx, int(p), given)
	if err != nil {
		return nil, c.failure(err)
	}
	if len(made) == 0 {
		return nil, nil
	}
	return []service.MessageBatch{made}, nil
}

// Close implements service.BatchProcessor. The Step closes the service.
func (placeholder) Close(context.Context) error { return nil }

type callKey struct{}

// call is the state of one Step.Process.
type call struct {
	step *Step
	// parts is the number of parts in the step's input.
	parts int
	abort context.CancelCauseFunc

	mu      sync.Mutex
	visited map[visit]bool // guarded by mu
}

// visit is the arrival of an input part at a site.
type visit struct {
	site, index int
	// message distinguishes the pieces of a part; see ForPiece.
	message string
}

func (c *call) run(ctx context.Context, site int, given service.MessageBatch) (made service.MessageBatch, err error) {
	defer func() { // parallel and workflow call from goroutines in which the engine cannot recover
		if r := recover(); r != nil {
			made, err = nil, &component.ContentError{Err: fmt.Errorf("panicked: %v", r)}
		}
	}()
	c.step.inUse.RLock()
	defer c.step.inUse.RUnlock()
	if err := ctx.Err(); err != nil || len(given) == 0 {
		return nil, err
	}
	target, indexes := c.step.services[site], make([]int, len(given))
	for i, m := range given {
		indexes[i] = message.Origin(m, c.parts)
	}
	if !target.Pure() {
		if !c.firstVisit(site, indexes, ports.CallOf(ctx).Attempt.MessageID) {
			return nil, &component.ContentError{Err: fmt.Errorf("%s: the part was split or added inside this step, so it has no key of its own; "+
				"make the processor that does so a separate service before this one", target.Path())}
		}
		if err := ports.CallOf(ctx).Leads(); err != nil { // the processors before it may have taken long
			return nil, err
		}
	}
	return target.Run(ctx, given, indexes, c.parts, c.failure)
}

// firstVisit records the arrival of parts at a site, and reports whether each is a different input part that has not been there yet.
func (c *call) firstVisit(site int, indexes []int, messageID string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.visited == nil {
		c.visited = map[visit]bool{}
	}
	first := true
	for _, index := range indexes {
		first = first && index >= 0 && !c.visited[visit{site, index, messageID}]
		c.visited[visit{site, index, messageID}] = true
	}
	return first
}

// failure converts the error of a service so that it keeps its class on its way through the processors around it.
func (c *call) failure(err error) error {
	if err = c.step.hide(err); endsTerm(err) {
		c.abort(err)
	}
	if component.IsContent(err) {
		return err
	}
	return &message.ExternalError{Err: err}
}
