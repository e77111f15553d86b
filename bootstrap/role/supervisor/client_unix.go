//go:build unix

package supervisor

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/bootstrap/internal/timerslack"
)

// shimProcess is the host's end of a shim.
type shimProcess struct {
	pid  int
	mark string
	// lock is the path of the lock that the program inherits.
	lock    string
	cgroup  cgroup
	process *os.Process
	control *net.UnixConn
	// events is closed when the shim has closed the connection.
	events chan event
	// ended is closed when the shim has been reaped, and abandoned when its events are no longer read.
	ended, abandoned chan struct{}
	abandonOnce      sync.Once
	reading          sync.WaitGroup
	// writing serialises writes to control.
	writing sync.Mutex
	// destroying guards destroyed, which is set when the shim and all its processes are gone.
	destroying sync.Mutex
	destroyed  bool
}

// How the processes of a program are identified.
const (
	byCgroup  = "control group and descent"
	byDescent = "descent"
)

func (s *shimProcess) contained() string {
	if s.cgroup.usable() {
		return byCgroup
	}
	return byDescent
}

const (
	// readyTimeout limits the start of a shim.
	readyTimeout = 10 * time.Second
	// orderTimeout is how long an order may wait for space in the socket's buffer, which holds hundreds of orders.
	orderTimeout = 100 * time.Millisecond
)

// launchShim starts a shim and waits until it is ready.
func launchShim(ctx context.Context, opt Options, kind shimKind, lock *os.File, logLine lineLogger) (_ *shimProcess, err error) {
	var theirs []*os.File // the shim's ends, which are closed here in any case
	defer func() { closeAll(theirs) }()
	ours, control, err := socketPair()
	if err != nil {
		return nil, err
	}
	theirs = append(theirs, control)
	s := &shimProcess{
		mark: newMark(kind, opt.DataDir), lock: openPath(lock), control: ours, events: make(chan event), ended: make(chan struct{}), abandoned: make(chan struct{}),
	}
	output, outputTheirs, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	errs, errsTheirs, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, ours.Close(), output.Close(), outputTheirs.Close())
	}
	theirs = append(theirs, outputTheirs)
	files := []*os.File{control, outputTheirs}
	with := setup{
		Kind: kind, StopSignal: opt.Config.StopSignal, StopTimeout: opt.Config.StopTimeout, Margin: kind.margin(opt.Lease),
	}
	hold := func(f *os.File) {
		files = append(files, f)
		with.KeptOpen = append(with.KeptOpen, controlFile+len(files)-1)
	}
	hold(lock)
	abandon := func(err error) (*shimProcess, error) {
		s.cgroup.remove()
		return nil, errors.Join(err, ours.Close(), output.Close(), errs.Close(), errsTheirs.Close())
	}
	if opt.Liveness != nil {
		listener, err := opt.Liveness()
		if err != nil {
			return abandon(fmt.Errorf("duplicate the liveness socket: %w", err))
		}
		if listener != nil {
			theirs = append(theirs, listener)
			hold(listener)
		}
	}
	if kind.runsProgram() && !opt.Config.NoCgroup {
		if s.cgroup, err = makeCgroup(cgroupName(s.mark)); err != nil {
			opt.Log.Debug("there is no control group for the program: its processes are found only by their ancestry", "reason", err)
		}
		with.GroupDir = s.cgroup.dir
	}
	if s.process, err = fork(opt, s.mark, append([]*os.File{errsTheirs}, files...)); err != nil {
		return abandon(err)
	}
	// Close these before the handshake can fail: the readers see EOF only when every copy of the shim's ends is closed.
	closeAll(append(theirs, errsTheirs))
	theirs = nil
	s.pid = s.process.Pid
	s.startReaders(output, errs, logLine, opt.Log)
	return s, s.handshake(ctx, with)
}

// fork starts a shim process. files become its descriptors from 2 (standard error) upwards.
func fork(opt Options, mark string, files []*os.File) (*os.Process, error) {
	command, err := opt.Shim()
	if err != nil {
		return nil, err
	}
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer null.Close()
	attr := &syscall.ProcAttr{
		Env: append(os.Environ(), shimName+"="+mark),
		// A new session shields the shim from signals sent to the host's process group or by a terminal. There is no parent-death signal,
		// because the shim must outlive the host.
		Sys: &syscall.SysProcAttr{Setsid: true},
	}
	for _, f := range append([]*os.File{null, null}, files...) {
		fd, err := number(f)
		if err != nil {
			return nil, err
		}
		attr.Files = append(attr.Files, fd)
	}
	argv := slices.Concat(command, []string{"of", opt.NodeID})
	var pid int
	err = timerslack.AsInherited(func() (err error) {
		pid, err = syscall.ForkExec(command[0], argv, attr)
		return err
	})
	runtime.KeepAlive(files)
	if err != nil {
		return nil, &os.PathError{Op: "start", Path: command[0], Err: err}
	}
	return os.FindProcess(pid) // a child's process id is not reused until it is reaped
}

// number returns the descriptor of f. File.Fd would switch the file and all its duplicates to blocking mode; Accept on the liveness socket
// would then occupy a thread and could not be interrupted.
func number(f *os.File) (fd uintptr, err error) {
	conn, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	err = conn.Control(func(n uintptr) { fd = n })
	return fd, err
}

// startReaders starts the goroutines that read from the shim and reap it.
func (s *shimProcess) startReaders(output, errs *os.File, logLine lineLogger, log *slog.Logger) {
	s.reading.Go(func() {
		defer close(s.events)
		_ = receive(s.control, func(e event) {
			select {
			case s.events <- e:
			case <-s.abandoned:
			}
		})
	})
	s.reading.Go(func() {
		defer output.Close()
		readLines(output, logLine)
	})
	s.reading.Go(func() {
		defer errs.Close()
		lines := bufio.NewScanner(errs)
		for lines.Scan() {
			log.Warn("the shim says", "text", lines.Text())
		}
	})
	s.reading.Go(func() {
		_, _ = s.process.Wait() // the exit status adds nothing
		close(s.ended)
	})
}

// handshake sends the setup, and waits until the shim is ready.
func (s *shimProcess) handshake(ctx context.Context, with setup) error {
	err := s.order(order{Op: opSetup, Setup: &with})
	if err != nil {
		err = fmt.Errorf("it takes no orders: %w", err)
	} else {
		timeout := time.NewTimer(readyTimeout)
		defer timeout.Stop()
		select {
		case e, ok := <-s.events:
			if ok && e.Ev == evReady {
				return nil
			}
			err = errors.New("it ended at once")
		case <-timeout.C:
			err = fmt.Errorf("it is not ready after %s", readyTimeout)
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	return errors.Join(err, s.destroy())
}

func (s *shimProcess) alive() bool {
	select {
	case <-s.ended:
		return false
	default:
		return true
	}
}

// order sends an order. It times out quickly if the shim is not reading.
func (s *shimProcess) order(o order) error {
	data, err := encode(o)
	if err != nil {
		return err
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	// Retry if nothing was written: if this process was frozen, the deadline may have passed before the write began.
	for again := true; ; again = false {
		if err := s.control.SetWriteDeadline(time.Now().Add(orderTimeout)); err != nil {
			return err
		}
		n, err := s.control.Write(data)
		if !again || n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
}

// send is order for a shim that may be busy: it waits up to shimTimeout. The shim receives duplicates of files.
func (s *shimProcess) send(o order, files ...*os.File) error {
	data, err := encode(o)
	if err != nil {
		return err
	}
	var rights []byte
	if len(files) > 0 {
		fds := make([]int, len(files))
		for i, f := range files {
			fds[i] = int(f.Fd())
		}
		rights = unix.UnixRights(fds...)
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.control.SetWriteDeadline(time.Now().Add(shimTimeout)); err != nil {
		return err
	}
	n, _, err := s.control.WriteMsgUnix(data, rights, nil)
	runtime.KeepAlive(files)
	if err == nil && n < len(data) {
		_, err = s.control.Write(data[n:])
	}
	return err
}

// end stops a shim whose program is not running.
func (s *shimProcess) end(ctx context.Context) error {
	if s.order(order{Op: opEnd}) == nil {
		select {
		case <-s.ended:
		case <-ctx.Done():
		}
	}
	return s.destroy()
}

// endProgram kills the program's processes but not the shim, and returns how many it found.
func (s *shimProcess) endProgram(patience time.Duration) int {
	program := trace{name: markName, mark: s.mark, lock: s.lock}
	left := len(marked(program))
	if left > 0 {
		_ = killMarked(program, s.cgroup, patience) // Processes stuck in the kernel are handled at the end of the term.
	}
	return left
}

// destroyTimeout is how long killed processes may take to exit.
const destroyTimeout = 5 * time.Second

// destroy kills the shim and all its processes. It may be called after the shim has exited, and more than once. An error names the
// processes that have survived.
func (s *shimProcess) destroy() error {
	s.destroying.Lock()
	defer s.destroying.Unlock()
	if s.destroyed {
		return nil // the processes that hold the lock now belong to a later shim
	}
	s.abandonOnce.Do(func() { close(s.abandoned) })
	_ = s.process.Kill()
	<-s.ended
	_ = s.control.Close()
	err := killMarked(trace{name: markName, mark: s.mark, lock: s.lock}, s.cgroup, destroyTimeout)
	s.cgroup.remove()
	s.reading.Wait()
	s.destroyed = err == nil
	return err
}

// socketPair returns our end of a new connection, and the file of the other.
func socketPair() (*net.UnixConn, *os.File, error) {
	// A process that inherited our end would hide the exit of the host from the shim.
	syscall.ForkLock.RLock()
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	ours, theirs := os.NewFile(uintptr(fds[0]), "shim"), os.NewFile(uintptr(fds[1]), "shim")
	defer ours.Close()
	conn, err := net.FileConn(ours) // a duplicate
	if err != nil {
		return nil, nil, errors.Join(err, theirs.Close())
	}
	return conn.(*net.UnixConn), theirs, nil
}

// These environment variables identify the processes of a program, and the shim itself. Their value is a mark.
const (
	markName = "UNDERSTUDY_COMMAND_ID"
	shimName = "UNDERSTUDY_SHIM_ID"
)

// trace identifies the processes of a shim.
type trace struct {
	// A process matches if its initial environment has the variable name, with a value that begins with mark.
	name, mark string
	// lock is the path of the lock that a program inherits; empty for none. It identifies servers that overwrite their environment to set a
	// process title.
	lock string
}

// newMark returns a value that no other shim has. Its prefix is the same for all shims of one kind and data folder.
func newMark(kind shimKind, dataDir string) string { return markPrefix(kind, dataDir) + rand.Text() }

// markPrefix identifies a data folder by device and inode, because the same path may name different folders in other processes.
func markPrefix(kind shimKind, dataDir string) string {
	prefix := ""
	if !kind.runsProgram() {
		prefix = string(kind) + "."
	}
	var st unix.Stat_t
	if err := unix.Stat(dataDir, &st); err != nil {
		return prefix + "unknown." // it was there a moment ago
	}
	return fmt.Sprintf("%s%x-%x.", prefix, st.Dev, st.Ino)
}

func cgroupName(mark string) string { return "understudy-" + mark }
