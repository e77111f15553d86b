package supervisor_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
)

// warmScript is promoted by SIGUSR1 and demoted by SIGUSR2. The files ready and active in its folder show its state.
const warmScript = `rm -f active; trap 'cp "$UNDERSTUDY_TERM_FILE" active; echo promoted' USR1; trap 'rm -f active' USR2; trap 'rm ready; exit' TERM
echo $$ > ready; while :; do sleep 0.02; done`

type warmRig struct {
	*supervisor.Warm
	log     *journal
	dir     string
	unready atomic.Value
	lose    context.CancelFunc
}

func sh(text string) supervisor.Action { return supervisor.Action{"sh", "-c", text} }

// newWarmRig starts warmScript, and waits until it is ready.
func newWarmRig(t *testing.T, edit func(*supervisor.Config)) *warmRig {
	t.Helper()
	r := &warmRig{log: &journal{}, dir: t.TempDir()}
	tag := newTag(t)
	opt := options(t, "", tag, slog.New(slog.NewTextHandler(r.log, nil)))
	opt.Config.Command, opt.Config.Dir, opt.Config.Env = sh(warmScript), r.dir, []string{tagEnv + "=" + tag}
	opt.Config.Warm = supervisor.WarmConfig{
		Promote: supervisor.Action{"SIGUSR1"}, Demote: supervisor.Action{"SIGUSR2"}, Demoted: sh("test ! -e active"),
		Ready: sh(`test "$(cat ready)" = $UNDERSTUDY_PID`), PromoteTimeout: patience, ProbeInterval: 20 * time.Millisecond, ProbeTimeout: patience,
	}
	if edit != nil {
		edit(&opt.Config)
	}
	if err := opt.Config.Validate(); err != nil {
		t.Fatal(err)
	}
	r.Warm = supervisor.NewWarm(opt, func(reason string) { r.unready.Store(reason) })
	if err := r.Init(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Close(context.Background()); err != nil {
			t.Error(err)
		}
		mustBeGone(t, tag)
		if t.Failed() {
			t.Logf("log:\n%s", r.log)
		}
	})
	r.log.await(t, "ready for promotion", 1)
	return r
}

func (r *warmRig) promote(t *testing.T, l supervisor.Lease) error {
	t.Helper()
	var held context.Context
	held, r.lose = context.WithCancel(t.Context())
	t.Cleanup(r.lose)
	return errors.Join(r.Init(t.Context()), r.Start(t.Context(), supervisor.Mastership{Term: 7, TermNode: "node-1", Lease: l, Context: held}))
}

func (r *warmRig) active() string {
	text, _ := os.ReadFile(filepath.Join(r.dir, "active"))
	return string(text)
}

func exists(pid int) bool { return syscall.Kill(pid, 0) == nil }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestWarmProgramServesSeveralTerms(t *testing.T) {
	t.Parallel()
	r := newWarmRig(t, nil)
	pid := r.Status().PID
	for term := 1; term <= 2; term++ {
		check(t, r.promote(t, newLease(time.Hour)))
		r.log.await(t, "msg=promoted", term)
		if got := r.active(); got != "7:node-1\n" {
			t.Errorf("the term file had %q", got)
		}
		check(t, r.Stop(t.Context()))
		if s := r.Status(); r.active() != "" || s.PID != pid || s.State != supervisor.StateReady {
			t.Errorf("after the demotion: active %q, %+v", r.active(), s)
		}
	}
	check(t, os.Remove(filepath.Join(r.dir, "ready")))
	r.log.await(t, "no longer ready", 1)
	if reason := r.unready.Load().(string); !strings.Contains(reason, "workload.ready") {
		t.Errorf("the node cannot lead because %q", reason)
	}
	if err := r.promote(t, newLease(time.Hour)); err == nil {
		t.Error("a program that is not ready was promoted")
	}
}

func TestWarmURLs(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var requests []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		requests = append(requests, r.Method+" "+r.URL.Path+" "+r.Header.Get("Term"))
		if r.URL.Path == "/demote" {
			http.Redirect(w, r, "/login", http.StatusFound)
		}
	}))
	t.Cleanup(server.Close)
	r := newWarmRig(t, func(c *supervisor.Config) {
		c.Warm.Promote, c.Warm.Demote, c.Warm.Demoted = supervisor.Action{server.URL + "/promote"}, supervisor.Action{"GET", server.URL + "/demote"}, nil
	})
	pid := r.Status().PID
	check(t, errors.Join(r.promote(t, nil), r.Stop(t.Context())))
	mu.Lock()
	defer mu.Unlock()
	if want := []string{"POST /promote 7:node-1", "GET /demote 7:node-1"}; !slices.Equal(requests, want) || exists(pid) {
		t.Errorf("requests %q, want %q; the program has survived a redirect: %v", requests, want, exists(pid))
	}
}

func TestWarmProgramInAnUnknownStateIsKilled(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*supervisor.WarmConfig){
		"promote fails":      func(c *supervisor.WarmConfig) { c.Promote = sh("exit 1") },
		"promote hangs":      func(c *supervisor.WarmConfig) { c.Promote, c.PromoteTimeout = sh("sleep 1000"), 50*time.Millisecond },
		"demote fails":       func(c *supervisor.WarmConfig) { c.Demote = sh("exit 1") },
		"demote hangs":       func(c *supervisor.WarmConfig) { c.Demote = sh("sleep 1000") },
		"demote unconfirmed": func(c *supervisor.WarmConfig) { c.Demoted = sh("exit 1") },
		"demote is a kill":   func(c *supervisor.WarmConfig) { c.Demote, c.Demoted = supervisor.Action{"SIGKILL"}, nil },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newWarmRig(t, func(c *supervisor.Config) { c.StopTimeout = 100 * time.Millisecond; edit(&c.Warm) })
			pid := r.Status().PID
			if err := r.promote(t, newLease(time.Hour)); (err != nil) != strings.HasPrefix(name, "promote") {
				t.Fatalf("promotion: %v", err)
			}
			r.lose()
			check(t, r.Stop(t.Context()))
			if exists(pid) {
				t.Error("the program is running after the term")
			}
			r.log.await(t, "ready for promotion", 2)
		})
	}
}

// TestWarmActionsEndWithTheProgram: the promote command leaves a process that is no descendant of the shim.
func TestWarmActionsEndWithTheProgram(t *testing.T) {
	t.Parallel()
	tag := newTag(t)
	r := newWarmRig(t, func(c *supervisor.Config) {
		c.Warm.Promote = sh(tagEnv + "=" + tag + "-action setsid sh -c 'touch begun; exec sleep 1000' >/dev/null 2>&1 & until test -e begun; do sleep 0.01; done")
		c.Warm.Demote, c.Warm.Demoted = supervisor.Action{"SIGKILL"}, nil
	})
	check(t, r.promote(t, newLease(time.Hour)))
	check(t, r.Stop(t.Context()))
	mustBeGone(t, tag+"-action")
}

func TestWarmProgramExitsWhilePromoted(t *testing.T) {
	t.Parallel()
	r := newWarmRig(t, nil)
	check(t, r.promote(t, newLease(time.Hour)))
	check(t, syscall.Kill(r.Status().PID, syscall.SIGKILL))
	if err := <-r.Failed(); !strings.Contains(err.Error(), "SIGKILL") {
		t.Errorf("the role is given up because %v", err)
	}
	check(t, r.Stop(t.Context()))
	r.log.await(t, "ready for promotion", 2)

	// Without an election it is restarted, and promoted again.
	check(t, r.promote(t, nil))
	check(t, syscall.Kill(r.Status().PID, syscall.SIGKILL))
	r.log.await(t, "has been promoted", 3)
}

func TestWarmProgramFollowsTheLease(t *testing.T) {
	t.Parallel()
	// A lease that lasts less than the stop timeout is about to end.
	r := newWarmRig(t, func(c *supervisor.Config) { c.StopTimeout = time.Minute })
	pid, l := r.Status().PID, newLease(time.Hour)
	check(t, r.promote(t, l))
	r.log.await(t, "msg=promoted", 1)
	l.renew(patience)
	r.log.await(t, "has been demoted", 1)
	l.renew(time.Hour)
	r.log.await(t, "msg=promoted", 2)
	if got := r.Status().PID; got != pid {
		t.Errorf("the program was restarted: pid %d, then %d", pid, got)
	}
}

func TestWarmConfigErrors(t *testing.T) {
	for want, edit := range map[string]func(*supervisor.Config){
		"workload.ready: is not set":         func(c *supervisor.Config) { c.Warm.Ready = nil },
		"workload.ready: a signal has no":    func(c *supervisor.Config) { c.Warm.Ready = supervisor.Action{"SIGUSR1"} },
		"cannot confirm SIGUSR2":             func(c *supervisor.Config) { c.Warm.Demote = supervisor.Action{"SIGUSR2"} },
		`"SIGNONE" is not a signal`:          func(c *supervisor.Config) { c.Warm.Promote = supervisor.Action{"SIGNONE"} },
		"workload.demote: is not a valid":    func(c *supervisor.Config) { c.Warm.Demote = supervisor.Action{"PUT", "http://"} },
		"a warm program is always restarted": func(c *supervisor.Config) { c.Restart = supervisor.RestartNever },
	} {
		c := usualConfig()
		c.Warm = supervisor.WarmConfig{Promote: sh(""), Demote: sh(""), Ready: sh("")}
		edit(&c)
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
