package node

import (
	"context"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/bootstrap/health"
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
	const code = "damaged"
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
				Code: code, Level: health.Degraded, Text: fmt.Sprintf("the disk of %s has damaged failed messages (%d)", e.nodeID, damaged),
				Remedy: "Check the disk. The log names each folder: correct its files, copy them from a backup, or drop the message.",
			}}
		}
		problems.Set(code, reasons)
	}
}

// mirroredCopy implements failedstore.Copies.
func (e *engine) mirroredCopy(ctx context.Context, id string) (ports.Failed, error) {
	ctx, cancel := context.WithTimeout(ctx, comparisonTimeout)
	defer cancel()
	f, err := adapter.MirroredCopy(id, func(id string) (*contract.Entry, error) {
		list, err := e.host().Mirror().InFlight(ctx, id)
		if len(list.Entries) == 0 {
			return nil, err
		}
		return &list.Entries[0].Entry, nil
	})
	if err == nil {
		f.Payload, err = message.Codec{}.WithoutCredentials(f.Payload)
		f.Payload = worker.Seal(message.Codec{}, &f)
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
