package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// Every failed message is verified after a start and then every verifyInterval, at most verifiedPerSecond of them each second.
const (
	verifyInterval    = time.Hour
	verifiedPerSecond = 100
)

// verifyFailed looks for damage in the store of failed messages until ctx ends, and reports what cannot be repaired.
func (e *engine) verifyFailed(ctx context.Context, problems *health.Board) {
	var due []string
	var began time.Time
	for wait.Sleep(ctx, time.Second) {
		e.mu.Lock()
		store := e.failed
		e.mu.Unlock()
		switch {
		case store == nil:
			continue
		case len(due) > 0:
		case time.Since(began) > verifyInterval:
			_, _ = store.Index(ctx) // it reads what Open has left; Verify reports the damage
			due, began = store.Names(), time.Now()
		default:
			due = store.Damaged() // the mirror may have a copy by now
		}
		n := min(len(due), verifiedPerSecond)
		for _, name := range due[:n] {
			store.Verify(ctx, name)
		}
		due = due[n:]
		var reasons []health.Reason
		if damaged := len(store.Damaged()); damaged > 0 {
			reasons = []health.Reason{{
				Code: health.FailedDamaged, Level: health.Degraded, Text: fmt.Sprintf("the disk of %s has damaged failed messages (%d)", e.nodeID, damaged),
				Remedy: "Check the disk. The log names each message, and `bootstrap failed show` its folder: correct its files, " +
					"copy them from a backup, or drop the message.",
			}}
		}
		problems.Set(health.FailedDamaged.String(), reasons)
	}
}

// reconcileFailed runs the reconciler, from when the store is opened until end is called.
func (e *engine) reconcileFailed(ctx context.Context) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for e.reconciler.Load() == nil {
			if !wait.Sleep(ctx, time.Second/4) {
				return
			}
		}
		e.reconciler.Load().Run(ctx)
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// Stranded implements control.Engine.
func (e *engine) Stranded() *adapter.Stranded {
	if c := e.reconciler.Load(); c != nil {
		return c.Stranded()
	}
	return nil
}

func (e *engine) auditEdit(ctx context.Context, f *ports.Failed) { e.commands.AuditFileEdit(ctx, f) }

// comparisonTimeout is how long the mirror may take to answer.
const comparisonTimeout = 5 * time.Second

// replica implements ports.Replica. On a node without a mirror only Entry fails, so every message of a standby is stranded.
type replica struct{ engine *engine }

func (r replica) Finished(ctx context.Context, ids []string, before contract.HeldMessages) ([]string, contract.HeldMessages, error) {
	ctx, cancel := context.WithTimeout(ctx, comparisonTimeout)
	defer cancel()
	ids = slices.DeleteFunc(ids, func(id string) bool { return !utf8.ValidString(id) })
	finished, held, err := r.engine.host().Mirror().Finished(ctx, ids, before)
	if errors.Is(err, host.ErrNoMirror) {
		err = nil
	}
	return finished, held, err
}

func (r replica) list(ctx context.Context, id string) (contract.EntryList, error) {
	ctx, cancel := context.WithTimeout(ctx, comparisonTimeout)
	defer cancel()
	return r.engine.host().Mirror().InFlight(ctx, id)
}

func (r replica) Entry(ctx context.Context, id string) (*contract.Entry, error) {
	list, err := r.list(ctx, id)
	if len(list.Entries) == 0 {
		return nil, err
	}
	return &list.Entries[0].Entry, nil
}

func (r replica) Following(ctx context.Context) (contract.Term, bool) {
	role := r.engine.host().Role()
	if role.Role == contract.RoleMaster || role.MasterID == "" {
		return contract.Term{}, false
	}
	list, err := r.list(ctx, ports.SurvivedMemo) // any id returns the state
	return list.State.Position.Term, list.State.InSync || errors.Is(err, host.ErrNoMirror)
}

func (r replica) Offer(ctx context.Context, f ports.Failed) error {
	return r.engine.commands.OfferFailed(ctx, f, true)
}

// mirroredCopy implements failedstore.Copies.
func (e *engine) mirroredCopy(ctx context.Context, id string) (ports.Failed, error) {
	f, err := e.reconciler.Load().Mirrored(ctx, id)
	if err == nil {
		f.Payload, err = payload.Seal(message.Codec{}, f)
	}
	return f, err
}

// withCredentials completes a stored payload from the mirror. If that fails, so does the step that reads a missing credential.
func (e *engine) withCredentials(ctx context.Context, id string, payload []byte) []byte {
	return message.Codec{}.WithCredentials(payload, func() []byte {
		if list, _ := e.host().Mirror().InFlight(ctx, id); len(list.Entries) > 0 {
			return list.Entries[0].Payload
		}
		return nil
	})
}
