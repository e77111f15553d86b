package ports

import (
	"context"

	"github.com/understudy-ha/understudy/profiler"
)

// Observer sees the nested services and the branches of a component. It may be called from several goroutines, and even after an
// interrupted call of the component has returned.
type Observer interface {
	// Enter is called before the step with this Outline.ID, which then runs under the returned context. leave gets the results of a service,
	// and a failure that arose in the step. The batches are valid only during each call, and must not be changed.
	Enter(ctx context.Context, id string, in Batch) (inner context.Context, leave func(out []Batch, failure error))
}

type observerKey struct{}

// WithObserver returns a context for Service.Process or Producer.Produce.
func WithObserver(ctx context.Context, o Observer) context.Context {
	return context.WithValue(ctx, observerKey{}, o)
}

// ObserverOf returns the Observer of a context, or nil.
func ObserverOf(ctx context.Context) Observer {
	o, _ := ctx.Value(observerKey{}).(Observer)
	return o
}

// Approver is called before the nested step with an Outline.ID, possibly from several goroutines. It may change the metadata of the
// batch. After an error the step does not run, and has failed with that error.
type Approver func(id string, batch Batch) error

type approverKey struct{}

// WithApprover adds an Approver to a context that also gets an Observer.
func WithApprover(ctx context.Context, a Approver) context.Context {
	return context.WithValue(ctx, approverKey{}, a)
}

// ApproverOf returns the Approver of a context, or nil.
func ApproverOf(ctx context.Context) Approver {
	a, _ := ctx.Value(approverKey{}).(Approver)
	return a
}

// Outline is a step with the steps inside it that an Observer sees.
type Outline struct {
	Kind profiler.Kind
	// ID is unique in the workflow. Name is what agents and operators see: the ID, unless the file names the step or its root otherwise.
	ID, Name, Type string
	Line           int
	// Condition is the check of the case that begins with this step, "otherwise" for a case without one, and else "".
	Condition string
	Steps     []Outline
}
