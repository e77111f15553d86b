package loader_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/node/loader"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// watched runs a supervisor over a real plugin.
type watched struct {
	supervisor *loader.Supervisor
	downs, ups chan string
}

func watch(t *testing.T, library *loader.Library, name string) *watched {
	t.Helper()
	w := &watched{downs: make(chan string, 10), ups: make(chan string, 10)}
	w.supervisor = library.Supervise(launch(t, library, name), loader.DefaultRestart(), loader.Hooks{
		Down: func(err error) { w.downs <- err.Error() },
		Up: func(_ context.Context, p *loader.Plugin) error {
			w.ups <- p.Name
			return nil
		},
	})
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- w.supervisor.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return w
}

// put puts the file of another kind of plugin into the place of one, as an upgrade does: beside it, and renamed.
func put(t *testing.T, dir, name, kind string) {
	t.Helper()
	other := filepath.Join(lib(t, kind), kind)
	if err := os.Rename(other, filepath.Join(dir, name)); err != nil {
		t.Fatal(err)
	}
}

func TestRestartReplacesAPlugin(t *testing.T) {
	library := open(t, loader.Options{Dir: lib(t, "agent"), Checksums: loader.Off})
	w := watch(t, library, "agent")
	first := w.supervisor.State().Running
	if err := w.supervisor.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	state := w.supervisor.State()
	if state.Running == nil || state.Running.PID == first.PID || state.Restarts != 1 || state.LastError != nil {
		t.Errorf("%+v", state)
	}
	if down, up := <-w.downs, <-w.ups; down != "restarted by an operator" || up != "agent" {
		t.Errorf("down %q, up %q", down, up)
	}
	<-first.Exited()
	if err := first.ExitError(); err != nil {
		t.Errorf("the first one: %v", err)
	}
	if _, err := agent(t, state.Running).Premain(t.Context(), premain()); err != nil {
		t.Errorf("the second one: %v", err)
	}
}

// A file that cannot run leaves the plugin alone that does.
func TestRestartWithABadFile(t *testing.T) {
	dir := lib(t, "agent")
	sums := filepath.Join(dir, "SHA256SUMS")
	list := func(names ...string) {
		t.Helper()
		if err := os.WriteFile(sums, []byte(sumOf(t, dir, names...)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	list("agent")
	w := watch(t, open(t, loader.Options{Dir: dir}), "agent")
	first := w.supervisor.State().Running
	refused := func(want string) {
		t.Helper()
		err := w.supervisor.Restart(t.Context())
		if err == nil || !strings.Contains(err.Error(), want) || !strings.HasSuffix(err.Error(), "\nthe running plugin continues") {
			t.Errorf("want %q in %v", want, err)
		}
		if state := w.supervisor.State(); state.Running != first || state.Restarts != 0 {
			t.Errorf("after %q: %+v", want, state)
		}
	}
	script := filepath.Join(dir, ".new")
	if err := os.WriteFile(script, []byte("#!/bin/sh\necho no such thing >&2\nexit 3\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(script, filepath.Join(dir, "agent")); err != nil {
		t.Fatal(err)
	}
	refused("has the SHA-256 ")
	list("agent")
	refused("exited before the handshake: exit status 3")
	put(t, dir, "agent", "agent")
	list("agent")
	if err := w.supervisor.Restart(t.Context()); err != nil {
		t.Error(err)
	}
}

// A plugin of another kind, which lies there by mistake, would cost a node its election.
func TestRestartWithAnotherKind(t *testing.T) {
	dir, other := lib(t, "good"), lib(t, "agent")
	w := watch(t, open(t, loader.Options{Dir: dir, Checksums: loader.Off}), "good")
	first := w.supervisor.State().Running
	script := filepath.Join(dir, ".new")
	if err := os.WriteFile(script, []byte("#!/bin/sh\nexec "+filepath.Join(other, "agent")+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(script, filepath.Join(dir, "good")); err != nil {
		t.Fatal(err)
	}
	if err := w.supervisor.Restart(t.Context()); !errors.Is(err, contract.ErrNotServed) || !strings.HasSuffix(err.Error(), "\nthe running plugin continues") {
		t.Errorf("%v", err)
	}
	if now := w.supervisor.State().Running; now != first {
		t.Errorf("now there is %+v", now)
	}
}

// Restart does not wait for the back-off, and brings back what was given up.
func TestRestartStartsWhatIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broken := true
		s := &stage{refuse: func(int) error {
			if broken {
				return errors.New("broken")
			}
			return nil
		}}
		givenUp := make(chan error, 1)
		supervisor := loader.NewSupervisor(s.next(), loader.DefaultRestart(), loader.Hooks{
			Down: func(error) {}, Up: func(context.Context, *loader.Plugin) error { return nil },
			GivenUp: func(err error) { givenUp <- err },
		}, s.launch)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- supervisor.Run(ctx) }()
		s.die()
		if err := <-givenUp; !strings.Contains(err.Error(), "given up after 5 starts within 1m0s; the last error: broken") || !supervisor.State().GivenUp {
			t.Errorf("%v, %+v", err, supervisor.State())
		}
		began := time.Now()
		if err := supervisor.Restart(t.Context()); err == nil || err.Error() != "broken" {
			t.Errorf("it is broken still: %v", err)
		}
		broken = false
		if err := supervisor.Restart(t.Context()); err != nil {
			t.Error(err)
		}
		state := supervisor.State()
		if state.Running == nil || state.GivenUp || state.Restarts != 1 || time.Since(began) != 0 {
			t.Errorf("after %s: %+v", time.Since(began), state)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		s.die()
		if err := supervisor.Restart(t.Context()); err == nil || !strings.Contains(err.Error(), "no longer supervised") {
			t.Errorf("after the end: %v", err)
		}
	})
}

// A new process that cannot be used is no reason to stay without one: it is tried again.
func TestRestartThatCannotBeUsed(t *testing.T) {
	library := open(t, loader.Options{Dir: lib(t, "agent"), Checksums: loader.Off})
	ups := make(chan struct{}, 10)
	fail := true
	supervisor := library.Supervise(launch(t, library, "agent"), loader.DefaultRestart(), loader.Hooks{
		Down: func(error) {},
		Up: func(context.Context, *loader.Plugin) error {
			if fail {
				fail = false
				return errors.New("the port is taken")
			}
			ups <- struct{}{}
			return nil
		},
	})
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- supervisor.Run(ctx) }()
	if err := supervisor.Restart(t.Context()); err == nil || !strings.Contains(err.Error(), "started, but it cannot be used: the port is taken") {
		t.Errorf("%v", err)
	}
	<-ups
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if state := supervisor.State(); state.Running == nil || state.LastError == nil {
		t.Errorf("%+v", state)
	}
}
