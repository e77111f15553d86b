package node

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/adapter/compatibility"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Receivers store keys, and component.FormatKeys changes them. So a cluster that is upgraded from a release up to 0.3.0 keeps the format
// before that, until its adapter file has the level "0.4" or a later one.

// keyFormName names the keyForm's file in the data folder, and its text in the mirror.
const keyFormName = "key-form"

// The states of a keyForm after the empty one.
const keysKept, keysCurrent = "kept", "current"

var keyStates = []string{"", keysKept, keysCurrent}

// keyForm records which keys the cluster makes. It only advances through keyStates, so nodes agree in whatever order they exchange it.
type keyForm struct {
	stored replicated.Value
	// inherited is set if the keys have ever been kept. Other clusters need not record the state.
	inherited atomic.Bool

	mu    sync.Mutex
	state string // guarded by mu
}

func (k *keyForm) load(path string, set *replicated.Set) error {
	k.stored = replicated.Value{File: path, Set: set, Line: true, Encode: k.Get, Merge: func(state string, _ replicated.Source) error {
		if !slices.Contains(keyStates, state) {
			return fmt.Errorf("%.20q is neither %s nor %s; copy the file from another node", state, keysKept, keysCurrent)
		}
		k.inherited.CompareAndSwap(false, state != "")
		k.Offer(state)
		return nil
	}}
	return k.stored.LoadFile()
}

// Get implements monitor.Inherited.
func (k *keyForm) Get() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.state
}

// Offer implements monitor.Inherited.
func (k *keyForm) Offer(state string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if slices.Index(keyStates, state) > slices.Index(keyStates, k.state) {
		k.state = state
	}
	k.inherited.CompareAndSwap(false, state == keysKept)
}

// format returns the format for new messages, given the newest that all nodes support, and the master's level.
func (k *keyForm) format(supported ports.FormatVersion, level compatibility.Level) ports.FormatVersion {
	if supported < component.FormatKeys || k.keeps(level) {
		return min(supported, component.FormatRows)
	}
	k.Offer(keysCurrent)
	return supported
}

func (k *keyForm) keeps(level compatibility.Level) bool {
	return k.Get() == keysKept && level.Legacy().FormerKeys
}

// notes describes what a level means for a cluster that still has the former keys.
func (k *keyForm) notes(level compatibility.Level) []string {
	switch {
	case k.keeps(level):
		return []string{fmt.Sprintf("this upgraded cluster keeps the keys of 0.3.0, which its receivers have stored; with adapter.compatibility %q, "+
			"a reused id and an edited message get keys of their own", compatibility.Newest)}
	case k.Get() == keysKept:
		return []string{fmt.Sprintf("level %q gives new messages another form of keys, permanently: HTTP, JetStream and AMQP receivers cannot recognise "+
			"the repeat of an earlier message that the mirror has forgotten", level)}
	}
	return nil
}
