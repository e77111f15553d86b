package supervisor_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
)

// jobRig is a Jobs in term 7.
type jobRig struct {
	*supervisor.Jobs
	lose context.CancelFunc
}

func newJobRig(t testing.TB, l supervisor.Lease) jobRig {
	t.Helper()
	opt := options(t, "", "", slog.New(slog.DiscardHandler))
	opt.Lease = 3 * time.Second
	held, lose := context.WithCancel(t.Context())
	r := jobRig{supervisor.NewJobs(opt), lose}
	t.Cleanup(func() {
		if err := r.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := r.Start(t.Context(), supervisor.Mastership{Term: 7, TermNode: "node-1", Lease: l, Context: held}); err != nil {
		t.Fatal(err)
	}
	return r
}

// script is a running shell script. Its output ends when the script and all its descendants are gone.
type script struct {
	supervisor.Process
	stdin  *os.File
	output *bufio.Reader
}

func launch(t testing.TB, launcher supervisor.Launcher, job supervisor.Job) (script, error) {
	t.Helper()
	in, stdin, inErr := os.Pipe()
	output, out, outErr := os.Pipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return script{}, err
	}
	defer in.Close()
	defer out.Close()
	t.Cleanup(func() { _, _ = stdin.Close(), output.Close() })
	_ = output.SetReadDeadline(time.Now().Add(patience))
	job.Stdin, job.Stdout, job.Stderr = in, out, out
	p, err := launcher.Launch(t.Context(), job)
	return script{p, stdin, bufio.NewReader(output)}, err
}

func shell(text string, args ...string) supervisor.Job {
	return supervisor.Job{Name: "sh", Args: append([]string{"-c", text, "sh"}, args...)}
}

// launchUp starts a script, and returns it with the first line of its output.
func launchUp(t *testing.T, launcher supervisor.Launcher, job supervisor.Job) (script, string) {
	t.Helper()
	s, err := launch(t, launcher, job)
	if err != nil {
		t.Fatal(err)
	}
	line, err := s.output.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return s, strings.TrimSpace(line)
}

func (s script) rest(t testing.TB) string {
	t.Helper()
	rest, err := io.ReadAll(s.output)
	if err != nil {
		t.Errorf("a process of the job is left: %v", err)
	}
	return string(rest)
}

// withDaemon ignores SIGTERM, leaves a process in another session, and prints the process id of the shim.
const withDaemon = `trap "" TERM; (setsid sleep 1000 &); echo $PPID; exec sleep 1000`

func TestJobsRunConcurrentlyWithTheirOwnStreams(t *testing.T) {
	t.Parallel()
	r := newJobRig(t, nil)
	var running sync.WaitGroup
	for i := range 20 {
		running.Go(func() {
			arg := "\xff " + strconv.Itoa(i) // not UTF-8
			s, err := launch(t, r, shell(`printf '%s:%s %s' $UNDERSTUDY_TERM $UNDERSTUDY_TERM_NODE "$1"; exit $2`, arg, strconv.Itoa(i)))
			if err != nil {
				t.Error(err)
				return
			}
			exit, err := s.Wait()
			if got := s.rest(t); err != nil || exit.Code != i || got != "7:node-1 "+arg {
				t.Errorf("job %d: %v, %v, output %q", i, exit, err, got)
			}
		})
	}
	running.Wait()
}

func TestJobsFailAsWithoutAShim(t *testing.T) {
	t.Parallel()
	for _, launcher := range []supervisor.Launcher{newJobRig(t, nil), supervisor.Direct{}} {
		for want, job := range map[error]supervisor.Job{
			fs.ErrNotExist: {Name: "/no/such/program"},
			syscall.EINVAL: shell("\x00"),
			syscall.E2BIG:  shell(strings.Repeat("x", 5<<20)),
		} {
			if _, err := launch(t, launcher, job); !errors.Is(err, want) {
				t.Errorf("%T: %v, want %v", launcher, err, want)
			}
		}
		s, _ := launchUp(t, launcher, shell("sleep 1000 & echo up; wait"))
		s.Kill()
		if exit, err := s.Wait(); err != nil || exit.String() != "signal: killed" {
			t.Errorf("%T: %v, %v", launcher, exit, err)
		}
		s.rest(t)
	}
}

func TestJobsEnd(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(r jobRig, shim int) error{
		"stop":        func(r jobRig, _ int) error { return r.Stop(context.Background()) },
		"role lost":   func(r jobRig, _ int) error { r.lose(); return nil },
		"shim killed": func(_ jobRig, shim int) error { return syscall.Kill(shim, syscall.SIGKILL) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newJobRig(t, nil)
			s, line := launchUp(t, r, shell(withDaemon))
			shim, err := strconv.Atoi(line)
			if err == nil {
				err = end(r, shim)
			}
			if err != nil {
				t.Fatal(err)
			}
			s.rest(t)
			if _, err := s.Wait(); err == nil {
				t.Error("the kill looks like an exit of the job")
			}
			if name == "shim killed" {
				next, _ := launchUp(t, r, shell("echo a new shim; cat"))
				s.Kill() // must not reach the jobs of the new shim
				_ = next.stdin.Close()
				if exit, err := next.Wait(); err != nil || exit.Code != 0 {
					t.Errorf("the next job: %v, %v", exit, err)
				}
			} else if _, err := launch(t, r, shell("true")); err == nil {
				t.Error("a job was started after the term")
			}
		})
	}
}

func TestJobsEndWithTheLease(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for a lease")
	}
	t.Parallel()
	for _, frozenShim := range []bool{false, true} {
		t.Run("frozen shim "+strconv.FormatBool(frozenShim), func(t *testing.T) {
			t.Parallel()
			l := newLease(3 * time.Second)
			stopRenewing := l.keepRenewing(3 * time.Second)
			r := newJobRig(t, l)
			s, line := launchUp(t, r, shell(withDaemon))
			stopRenewing()
			shim, _ := strconv.Atoi(line)
			if frozenShim && shim > 0 {
				_ = syscall.Kill(shim, syscall.SIGSTOP)
			}
			s.rest(t)
			if shim > 0 {
				_ = syscall.Kill(shim, syscall.SIGCONT)
			}
			l.renew(time.Hour)
			if exit, err := s.Wait(); err == nil && exit.Signal == "" {
				t.Errorf("the job ended with %v", exit)
			}
			launchUp(t, r, shell("echo the lease is back"))
		})
	}
}

func TestStopWaitsForAJobThatDrains(t *testing.T) {
	t.Parallel()
	r := newJobRig(t, nil)
	file := filepath.Join(t.TempDir(), "out")
	job := shell(`echo up; sleep 0.2; cat > "$1"`, file)
	job.Drains = true
	s, _ := launchUp(t, r, job)
	_, err := s.stdin.WriteString("acknowledged")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := errors.Join(err, s.stdin.Close(), r.Stop(ctx)); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(file); string(got) != "acknowledged" {
		t.Errorf("the job wrote %q, %v", got, err)
	}
}

// BenchmarkJob compares the cost of one short job with and without the shim.
func BenchmarkJob(b *testing.B) {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		b.Fatal(err)
	}
	defer null.Close()
	for _, name := range []string{"direct", "shim"} {
		b.Run(name, func(b *testing.B) {
			var launcher supervisor.Launcher = supervisor.Direct{}
			if name == "shim" {
				launcher = newJobRig(b, nil)
			}
			for b.Loop() {
				p, err := launcher.Launch(b.Context(), supervisor.Job{Name: "true", Stdin: null, Stdout: null, Stderr: null})
				if err == nil {
					_, err = p.Wait()
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
