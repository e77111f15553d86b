package contract

import (
	"context"
	"encoding/json"
	"os"
	"time"

	"github.com/understudy-ha/understudy/internal/shimlock"
)

// EnvLinger holds a Linger as JSON. A host sets it for a plugin that it does not kill at once when it crashes.
const EnvLinger = "UNDERSTUDY_LINGER"

// Linger allows an election plugin to outlive its host, so that it can resign for it.
type Linger struct {
	// HostPID is the process id of the host, which must be the plugin's parent.
	HostPID int `json:"host_pid"`
	// DataDir contains the locks that the node's programs hold.
	DataDir string `json:"data_dir"`
	// Timeout is how long the plugin may run after the host's exit.
	Timeout time.Duration `json:"timeout_nanos"`
}

// Survivor is a Failover that can resign for a host that has crashed.
type Survivor interface {
	// HostExited is called at most once, after the kernel has confirmed that the host process and all programs of the node have exited. It
	// gives up the node's term, if there is one, and returns when the resignation has been sent. The process exits afterwards.
	HostExited(ctx context.Context) error
}

// lingerFromEnvironment returns the host's permission to linger; ok is false without one. A plugin behind a wrapper script has none,
// because it could not confirm the exit of a process that is not its parent.
func lingerFromEnvironment() (l Linger, ok bool) {
	err := json.Unmarshal([]byte(os.Getenv(EnvLinger)), &l)
	return l, err == nil && l.DataDir != "" && l.HostPID == os.Getppid()
}

// resign is called when the host has exited. It waits until the host's programs have exited too, and then lets the election resign. After
// an error the lease expires as usual.
func (l Linger) resign(election Survivor) error {
	ctx, cancel := context.WithTimeout(context.Background(), l.Timeout)
	defer cancel()
	if err := shimlock.Await(ctx, l.DataDir); err != nil {
		return err
	}
	return election.HostExited(ctx)
}
