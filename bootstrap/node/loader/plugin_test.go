package loader_test

import (
	"context"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/node/loader"
	"github.com/understudy-ha/understudy/plugins/contract"
)

func TestDeathIsTold(t *testing.T) {
	library := open(t, loader.Options{Dir: lib(t, "actor"), Checksums: loader.Off})
	for what, want := range map[string]string{
		"exit": "exit status 7\nits last output on standard error:\n    no licence", "panic": "panic: no way out",
	} {
		p := launch(t, library, "actor")
		if err := p.ExitError(); err != nil {
			t.Errorf("it runs, and yet: %v", err)
		}
		err := act(t.Context(), t, p, what)
		if !errors.Is(err, contract.ErrGone) || !strings.Contains(err.Error(), "plugin actor") {
			t.Errorf("the call in which it died: %v", err)
		}
		if explained := p.Explain(err); !errors.Is(explained, contract.ErrGone) || !strings.Contains(explained.Error(), want) {
			t.Errorf("%s: explained as %v, want %q in it", what, explained, want)
		}
		<-p.Exited()
		if err := p.ExitError(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: exit error %v, want %q in it", what, err, want)
		}
		if err := p.Stop(t.Context()); err != nil {
			t.Errorf("stop of a dead plugin: %v", err)
		}
	}
}

func TestLogsArrive(t *testing.T) {
	log := newJournal()
	p := launch(t, open(t, loader.Options{Dir: lib(t, "actor"), Checksums: loader.Off, Logger: log.logger()}), "actor")
	if err := act(t.Context(), t, p, "print"); err != nil {
		t.Fatal(err)
	}
	log.await(t, `msg="a stray print"`, "stream=stdout", "plugin=actor")
	log.await(t, `msg="and one to stderr"`, "stream=stderr")
	log.await(t, `msg="past go-plugin"`, "stream=stdout")
	log.await(t, "level=WARN", "msg=hot", "time=2026-11-05T10:00:00", "degrees=81", "plugin=actor")
	// A line that would end a host that leaves the reading to go-plugin.
	log.await(t, `@message`, "stream=stderr")
	if err := act(t.Context(), t, p, "nothing"); err != nil {
		t.Errorf("after all that: %v", err)
	}
}

// Of a flood the log has the beginning, how much is missing, and what is important all the same.
func TestFloodIsBounded(t *testing.T) {
	log := newJournal()
	p := launch(t, open(t, loader.Options{Dir: lib(t, "actor"), Checksums: loader.Off, Logger: log.logger()}), "actor")
	if err := act(t.Context(), t, p, "flood"); err != nil {
		t.Fatal(err)
	}
	log.await(t, "level=WARN", `msg="too much water"`)
	if err := p.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	log.await(t, "level=WARN", "lines were left out", "plugin=actor")
	written, leftOut := strings.Count(log.String(), "of the flood"), 0
	for _, found := range regexp.MustCompile(`left out" .*lines=(\d+)`).FindAllStringSubmatch(log.String(), -1) {
		n, err := strconv.Atoi(found[1])
		if err != nil {
			t.Fatal(err)
		}
		leftOut += n
	}
	if written < 1000 || leftOut < 1000 || written+leftOut != floodLines {
		t.Errorf("%d lines were written and %d left out, of %d", written, leftOut, floodLines)
	}
}

func TestEnvironmentIsSmall(t *testing.T) {
	t.Setenv("DATABASE_PASSWORD", "secret")
	t.Setenv("GOMEMLIMIT", "1GiB")
	p := launch(t, open(t, loader.Options{Dir: lib(t, "actor"), Checksums: loader.Off}), "actor")
	var veto *contract.VetoError
	if err := act(t.Context(), t, p, "environment"); !errors.As(err, &veto) {
		t.Fatal(err)
	}
	if strings.Contains(veto.Reason, "secret") || !strings.Contains(veto.Reason, "GOMEMLIMIT=1GiB") {
		t.Errorf("the plugin's environment is:\n%s", veto.Reason)
	}
}

func TestStopKillsWhatDoesNotEnd(t *testing.T) {
	p := launch(t, open(t, loader.Options{Dir: lib(t, "stubborn"), Checksums: loader.Off}), "stubborn")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := p.Stop(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("stop: %v", err)
	}
	<-p.Exited()
	if err := p.ExitError(); err != nil {
		t.Errorf("stopped, and yet: %v", err)
	}
}

func TestCloseEndsEverything(t *testing.T) {
	library := open(t, loader.Options{Dir: lib(t, "good", "agent"), Checksums: loader.Off})
	plugins := []*loader.Plugin{launch(t, library, "good"), launch(t, library, "agent")}
	if err := library.Close(); err != nil {
		t.Fatal(err)
	}
	for _, p := range plugins {
		<-p.Exited()
	}
	if _, err := library.Launch(t.Context(), "good"); err == nil {
		t.Error("launched from a closed library")
	}
}
