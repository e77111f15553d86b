package bridge

import (
	"context"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/budget"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The public formats are the engine's. This does not compile if only one side gets a new one.
var _ = [1]struct{}{}[component.FormatNewest-component.Format(ports.NewestForms)]

// host answers a component from the values that the engine puts into contexts.
type host struct {
	in *Instance
	// call is the context of the current call. opened is that of Open for a consumer, and call for others. Only their values are used.
	call, opened context.Context
	memory       *budget.Budget
}

func (p port) withHost(ctx context.Context) context.Context {
	return component.WithHost(ctx, &host{in: p.in, call: ctx, opened: ctx})
}

func (h *host) Leads() error {
	if err := ports.StillLeads(h.call); err != nil {
		return &alsoError{err, component.ErrNotLeading}
	}
	return nil
}

func (h *host) Stopping() context.Context { return ports.Stopping(h.call) }

func (h *host) Draining() bool { return ports.IsLast(h.call) }

func (h *host) Reserve(ctx context.Context, bytes int64) (component.Reservation, error) {
	return h.memory.Reserve(ctx, bytes)
}

func (h *host) Format() component.Format { return component.Format(ports.FormsIn(h.opened)()) }

func (h *host) InFlight(id string) bool {
	return ports.HistoryIn(h.opened).Undelivered(h.in.messageID(id))
}

// Awaits implements component.Awaiter.
func (h *host) Awaits(id string) bool {
	awaiter, is := ports.HistoryIn(h.opened).(component.Awaiter)
	return is && awaiter.Awaits(h.in.messageID(id))
}

func (h *host) Finished(ctx context.Context, id string) (bool, error) {
	return ports.HistoryIn(h.opened).Finished(ctx, h.in.messageID(id)) //nolint:contextcheck // opened only holds the history
}

func (h *host) Takeover() component.Takeover {
	vacancy := ports.VacancyIn(h.opened)
	return component.Takeover{Since: vacancy.Since, Mirrored: vacancy.Mirrored}
}

func (h *host) LoadState(context.Context) (string, error) {
	if memory := ports.MemoryIn(h.opened); memory != nil { //nolint:contextcheck // opened only holds the memory
		return memory.Recall(h.in.env.Path), nil
	}
	return "", nil
}

func (h *host) SaveState(ctx context.Context, state string) error {
	if memory := ports.MemoryIn(h.opened); memory != nil { //nolint:contextcheck // opened only holds the memory
		return memory.Remember(ctx, h.in.env.Path, state)
	}
	return nil
}
