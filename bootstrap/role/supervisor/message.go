package supervisor

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"syscall"
	"time"
)

// order is a message from the host to the shim, one JSON object a line. Host and shim are the same binary, so the format has no version.
type order struct {
	Op string `json:"op"`
	// setup:
	Setup *setup `json:"setup,omitempty"`
	// run:
	Run *runOrder `json:"run,omitempty"`
	// renew: Until is the end of the lease, and Number is echoed in the reply. All times are nanoseconds on the boot clock.
	Until  time.Duration `json:"until,omitempty"`
	Number uint64        `json:"number,omitempty"`
	// stop: Deadline is when the processes are killed.
	Deadline time.Duration `json:"deadline,omitempty"`
	Why      string        `json:"why,omitempty"`
	// signal: the name of the signal.
	Signal string `json:"signal,omitempty"`
	// spawn: Number identifies the job, also in kill and in the events. files are its standard streams, which arrive beside the JSON.
	Spawn *spawnOrder `json:"spawn,omitempty"`
	files []int
	// limit, for the role shim: what to do when Until passes or the host exits.
	Cleanup *cleanup `json:"cleanup,omitempty"`
}

// The orders.
const (
	opSetup = "setup"
	opRun   = "run"
	opRenew = "renew"
	opStop  = "stop"
	opEnd   = "end"
	// opLimit is opRenew, but may also move the deadline back.
	opLimit  = "limit"
	opKill   = "kill"
	opSignal = "signal"
	opSpawn  = "spawn"
	// opPing is answered with evRenewed.
	opPing = "ping"
)

// setup is what does not change while the shim lives.
type setup struct {
	Kind        shimKind      `json:"kind"`
	StopSignal  string        `json:"stop_signal"`
	StopTimeout time.Duration `json:"stop_timeout"`
	Margin      time.Duration `json:"margin"`
	// GroupDir is the folder of the program's control group; empty for none.
	GroupDir string `json:"group_dir,omitempty"`
	// KeptOpen are the descriptors that stay open while any process of the program may be running: the lock and the liveness listener. The
	// program inherits them.
	KeptOpen []int `json:"held,omitempty"`
}

type runOrder struct {
	// Command has the program's full path first.
	Command []string `json:"command"`
	Dir     string   `json:"dir,omitempty"`
	Env     []string `json:"env,omitempty"`
	// Until is the initial end of the lease.
	Until time.Duration `json:"until"`
}

// spawnOrder starts a job.
type spawnOrder struct {
	// Path and Args are bytes, because they may come from a message and JSON strings cannot hold invalid UTF-8.
	Path   []byte   `json:"path"`
	Args   [][]byte `json:"args"`
	Dir    string   `json:"dir,omitempty"`
	Env    []string `json:"env,omitempty"`
	Drains bool     `json:"drains,omitempty"`
}

// event is a message from the shim to the host.
type event struct {
	Ev     string `json:"ev"`
	Number uint64 `json:"number,omitempty"`
	PID    int    `json:"pid,omitempty"`
	Text   string `json:"text,omitempty"`
	Exit   *exit  `json:"exit,omitempty"`
	// Short is set if a run was refused because the lease ends too soon.
	Short bool `json:"short,omitempty"`
	// Left is how many processes the first one left behind, Killed whether anything had to be killed.
	Left   int  `json:"left,omitempty"`
	Killed bool `json:"killed,omitempty"`
	// Errno is why a job could not be started, and Job how it has exited.
	Errno syscall.Errno `json:"errno,omitempty"`
	Job   *Exit         `json:"job,omitempty"`
}

// The events.
const (
	evReady      = "ready"
	evRenewed    = "renewed"
	evStarted    = "started"
	evNotStarted = "not-started"
	evExited     = "exited"
	evStopping   = "stopping"
	evEnded      = "ended"
	evNote       = "note"
	// evExpired: the role shim has cleaned up, because the lease was not renewed.
	evExpired = "expired"
)

// maxMessage bounds a line: arguments and environment of a program fit into it on every supported system.
const maxMessage = 4 << 20

// receive calls take for each message until the other side closes the connection, or sends a malformed line.
func receive[T any](from io.Reader, take func(T)) error {
	lines := bufio.NewScanner(from)
	lines.Buffer(make([]byte, 0, 4096), maxMessage)
	for lines.Scan() {
		var message T
		if err := json.Unmarshal(lines.Bytes(), &message); err != nil {
			return fmt.Errorf("a message between host and shim: %w", err)
		}
		take(message)
	}
	if err := lines.Err(); err != nil {
		return err
	}
	return io.EOF
}

var errTooLong = fmt.Errorf("arguments and environment of the program: %w", syscall.E2BIG)

func encode(message any) ([]byte, error) {
	data, err := json.Marshal(message)
	if err != nil {
		return nil, err
	}
	if len(data) >= maxMessage {
		return nil, errTooLong
	}
	return append(data, '\n'), nil
}
