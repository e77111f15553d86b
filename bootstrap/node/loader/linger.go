package loader

import (
	"encoding/json"
	"os"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// Linger names the plugins that outlive a crashed host for a limited time, so that they can resign for it. All other plugins are killed
// with the host. On Windows, and without /bin/sh to enforce the limit, no plugin lingers.
type Linger struct {
	Plugins []string
	// DataDir and Timeout are those of contract.Linger.
	DataDir string
	Timeout time.Duration
	// Lock is the result of LockLinger. A lingering plugin inherits it, so the next host can wait for that plugin to exit.
	Lock *os.File
}

// of returns l if the named plugin may linger, else nil.
func (l *Linger) of(name string) *Linger {
	if l.Lock == nil || !slices.Contains(l.Plugins, name) {
		return nil
	}
	return l
}

// unlock closes this process's copy of the lock.
func (l *Linger) unlock() {
	_ = l.Lock.Close() // Nothing was written. A nil or closed file only returns an error.
}

// KillAfter is when a lingering plugin is killed, counted from the host's exit. It is a whole number of seconds.
func (l *Linger) KillAfter() time.Duration { return l.Timeout.Truncate(time.Second) + time.Second }

// environment is the entry that allows a plugin to linger.
func (l *Linger) environment() (string, error) {
	value, err := json.Marshal(contract.Linger{HostPID: os.Getpid(), DataDir: l.DataDir, Timeout: l.Timeout})
	return contract.EnvLinger + "=" + string(value), err
}
