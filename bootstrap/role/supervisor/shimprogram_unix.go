//go:build unix

package supervisor

import (
	"fmt"
	"os"
	"syscall"
	"time"
)

// outputTimeout is how long the exiting shim waits for the host to read the last output.
const outputTimeout = 200 * time.Millisecond

func serveProgram(s *shim) error {
	stop, err := stopSignal(s.setup.StopSignal)
	if err != nil {
		return err
	}
	// Non-blocking, so that the runtime waits for it without a thread.
	if err := syscall.SetNonblock(outputFile, true); err != nil {
		return err
	}
	outlet, done, written := newOutlet(), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(written)
		outlet.write(os.NewFile(outputFile, "output"), done)
	}()
	var keptOpen []uintptr
	for _, fd := range s.setup.KeptOpen {
		keptOpen = append(keptOpen, uintptr(fd))
	}
	p := &programRunner{
		shim: s, guard: guard{stopTimeout: s.setup.StopTimeout, margin: s.setup.Margin, warm: s.setup.Kind == warmShim},
		group: newGroup(cgroup{dir: s.setup.GroupDir}, keptOpen, stop, outlet),
	}
	if err := p.loop(); err != nil {
		return err
	}
	s.release()
	p.group.cgroup.remove()
	s.alarm.close()
	go func() {
		p.group.output.Wait()
		close(done)
	}()
	select {
	case <-written:
	case <-time.After(outputTimeout):
	}
	return nil
}

// killActions kills the action commands of a warm program, and the processes that they have started. They descend from the host, which may
// have crashed or be frozen, so only their environment identifies them.
func (p *programRunner) killActions() {
	if err := killMarked(trace{name: markName, mark: p.mark}, cgroup{}, destroyTimeout); err != nil {
		fmt.Fprintln(os.Stderr, err) // the host logs it
	}
}
