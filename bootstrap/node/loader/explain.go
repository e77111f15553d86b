package loader

import (
	"context"
	"debug/elf"
	"debug/macho"
	"debug/pe"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"github.com/hashicorp/go-plugin"

	"github.com/understudy-ha/understudy/internal/oserr"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// explain explains why a plugin could not be launched: which, where, what was seen, what to do. err is what
// go-plugin made of it, used where we know no better. The process has ended.
func (l *Library) explain(ctx context.Context, p *process, err error) error {
	what := fmt.Sprintf("plugin %s (%s): ", p.name, p.path)
	if !p.settled() {
		return fmt.Errorf("%sprepare its start, with sockets in %s: %w", what, l.sockets.path, err)
	}
	if startErr := p.startError(); startErr != nil && !errors.Is(startErr, errGivenUp) {
		return fmt.Errorf("%s%w", what, explainStart(p.path, startErr))
	}
	hello, spoke := p.output.firstLine()
	cause := context.Cause(ctx)
	switch {
	case spoke && !isHandshake(hello):
		return fmt.Errorf("%sits first line on standard output is %q and not the handshake; a plugin must print nothing there before it calls contract.Serve, and other programs cannot be used as plugins (%s)%s",
			what, cut(hello, tailWidth), p.ending(), p.output.lastLines())
	case spoke && explainHandshake(hello) != nil:
		return fmt.Errorf("%s%w", what, explainHandshake(hello))
	case errors.Is(cause, errStartTimeout) && spoke:
		return fmt.Errorf("%sit completed the handshake but did not answer within plugin.start.timeout=%s%s",
			what, l.options.StartTimeout, p.output.lastLines())
	case errors.Is(cause, errStartTimeout):
		return fmt.Errorf("%sit did not complete the handshake within plugin.start.timeout=%s; if the machine is that slow, set a longer one%s",
			what, l.options.StartTimeout, p.output.lastLines())
	case cause != nil:
		return fmt.Errorf("%sits start was cancelled: %w", what, cause)
	case !spoke && p.started() && p.killedByUs():
		return fmt.Errorf("%sit closed its standard output before the handshake%s", what, p.output.lastLines())
	case !spoke && p.started():
		return fmt.Errorf("%sit exited before the handshake: %s%s", what, p.ending(), p.output.lastLines())
	case spoke && p.started() && !p.killedByUs():
		return fmt.Errorf("%sit exited after the handshake: %s%s", what, p.ending(), p.output.lastLines())
	}
	return fmt.Errorf("%s%w%s", what, err, p.output.lastLines())
}

// ending reports how the process ended.
func (p *process) ending() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.state == nil:
		return "not started"
	case p.killed && !p.state.Exited():
		return "killed by the host"
	case p.state.String() == "signal: killed":
		return "killed, and not by this node: by another process, or by the kernel for lack of memory (see dmesg)"
	}
	return p.state.String()
}

// killedByUs reports whether a process that has ended would live without us.
func (p *process) killedByUs() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.killed && p.state != nil && !p.state.Exited()
}

func (p *process) started() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state != nil
}

func (p *process) startError() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.startErr
}

// explainStart explains why the system would not run a file.
func explainStart(path string, err error) error {
	begin := beginning(path)
	line, _, _ := strings.Cut(begin, "\n")
	interpreter, isScript := strings.CutPrefix(line, "#!")
	switch {
	case oserr.BadExecutable(err) && begin == "":
		return errors.New("the file is empty; was there room on the disk when it was copied?")
	case oserr.BadExecutable(err):
		return fmt.Errorf("this system (%s/%s) cannot run it: it is %s; build it with GOOS=%s GOARCH=%s",
			runtime.GOOS, runtime.GOARCH, format(path), runtime.GOOS, runtime.GOARCH)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("this system does not permit running it (is the folder mounted noexec?): %w", err)
	case errors.Is(err, fs.ErrNotExist) && isScript:
		return fmt.Errorf("its first line asks for %q, which does not exist", interpreter) // quoted, since it may end with a \r
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("a loader or interpreter that it needs is missing; build it with CGO_ENABLED=0: %w", err)
	case errors.Is(err, syscall.ETXTBSY):
		return fmt.Errorf("another process is writing to it; put a new version beside it and rename it: %w", err)
	case errors.Is(err, syscall.EMFILE):
		return fmt.Errorf("this node has no file descriptors left; raise their limit (ulimit -n, or LimitNOFILE= of systemd): %w", err)
	case errors.Is(err, syscall.EAGAIN):
		return fmt.Errorf("too many processes and threads; raise their limit (ulimit -u, or TasksMax= of systemd): %w", err)
	}
	return err
}

// beginning is as much of a file as names an interpreter; empty if the file is.
func beginning(path string) string {
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	head := make([]byte, 256)
	n, _ := io.ReadFull(file, head)
	return string(head[:n])
}

// format reports what kind of program a file is.
func format(path string) string {
	if f, err := elf.Open(path); err == nil {
		defer f.Close()
		return fmt.Sprintf("an ELF program for %s", strings.TrimPrefix(f.Machine.String(), "EM_"))
	}
	if f, err := macho.Open(path); err == nil {
		defer f.Close()
		return fmt.Sprintf("a macOS program for %s", strings.TrimPrefix(f.Cpu.String(), "Cpu"))
	}
	if f, err := pe.Open(path); err == nil {
		defer f.Close()
		return fmt.Sprintf("a Windows program for machine %#x", f.Machine)
	}
	return "not a program"
}

// isHandshake reports whether a line has go-plugin's form: core version, protocol version, network, address...
func isHandshake(line string) bool {
	parts := strings.Split(strings.TrimSpace(line), "|")
	if len(parts) < 4 {
		return false
	}
	for _, part := range parts[:2] {
		if _, err := strconv.Atoi(part); err != nil {
			return false
		}
	}
	return true
}

// explainHandshake reports what is wrong with a handshake; nil if nothing is.
func explainHandshake(line string) error {
	parts := strings.Split(strings.TrimSpace(line), "|")
	if parts[0] != strconv.Itoa(plugin.CoreProtocolVersion) {
		return fmt.Errorf("it speaks version %s of go-plugin's own handshake and this bootstrap version %d; rebuild the plugin with a current go-plugin",
			parts[0], plugin.CoreProtocolVersion)
	}
	version, _ := strconv.Atoi(parts[1])
	if _, known := contract.VersionedPlugins("")[version]; !known {
		newest := contract.ProtocolVersion
		older, newer := "plugin", "bootstrap"
		if version > newest {
			older, newer = newer, older
		}
		return fmt.Errorf("it speaks protocol version %d and this bootstrap %v; the %s is older than the %s: upgrade it",
			version, contract.Versions(), older, newer)
	}
	if len(parts) < 5 || parts[4] != string(plugin.ProtocolGRPC) {
		return errors.New("it speaks net/rpc; only gRPC is allowed: build it with contract.Serve")
	}
	return nil
}
