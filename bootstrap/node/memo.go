package node

import (
	"context"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// memo is the replicated.Memo of one of the node's own values. Every node reads it, and only the master writes it.
type memo struct {
	memory   func() *ports.Memory
	mirrored func(ctx context.Context, name string) (text string, inSync bool)
	name     string
}

func (e *engine) memo(name string) memo { return memo{e.memory, e.mirrored, name} }

// mirrored returns a stored text from this node's mirror, or "".
func (e *engine) mirrored(ctx context.Context, name string) (text string, inSync bool) {
	if node := e.host(); node != nil {
		if found, err := node.Mirror().InFlight(ctx, ports.MemoryPrefix+name); err == nil && len(found.Entries) > 0 {
			return string(found.Entries[0].Payload), found.State.InSync
		}
	}
	return "", false
}

// copyMemos gives a standby the files of the values of components, until ctx ends.
func (e *engine) copyMemos(ctx context.Context) {
	follows := func() bool {
		role := e.host().Role()
		return role.Role == contract.RoleStandby && role.MasterID != ""
	}
	position := func(ctx context.Context) string {
		if !follows() {
			return ""
		}
		found, err := e.host().Mirror().InFlight(ctx, ports.MemoryPrefix) // no entry has this id
		if err != nil || !found.State.InSync || found.State.Position.Index == 0 {
			return ""
		}
		return fmt.Sprint(found.State.Position)
	}
	e.setup.values.CopyMemos(ctx, position, func(ctx context.Context, name string) string {
		if follows() {
			if text, inSync := e.mirrored(ctx, name); inSync && follows() {
				return text
			}
		}
		return ""
	}, func(err error) {
		e.log.Warn("this standby cannot keep its copy of a position or a token; check its disk", "error", err)
	})
}

// memory returns nil unless this node is the master.
func (e *engine) memory() *ports.Memory {
	if a := e.Adapter(); a != nil {
		return a.Memory()
	}
	return nil
}

func (m memo) LoadState(ctx context.Context) (string, error) {
	if memory := m.memory(); memory != nil {
		return memory.Recall(m.name), nil
	}
	text, _ := m.mirrored(ctx, m.name)
	return text, nil
}

func (m memo) SaveState(ctx context.Context, text string) error {
	if memory := m.memory(); memory != nil {
		_ = memory.Remember(ctx, m.name, text) // the engine logs a failure, and the next save repeats the write
	}
	return nil
}
