package loader_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/node/loader"
)

// stage launches fake plugins and notes what the supervisor does with them.
type stage struct {
	die      func()
	launches int
	// refuse is the error of a launch, by its number from 1; useless that of Up.
	refuse, useless func(launch int) error
	downs           []error
	ups             int
	// givenUp is Hooks.GivenUp.
	givenUp func(error)
}

func (s *stage) launch(context.Context) (*loader.Plugin, error) {
	s.launches++
	if s.refuse != nil {
		if err := s.refuse(s.launches); err != nil {
			return nil, err
		}
	}
	return s.next(), nil
}

func (s *stage) next() *loader.Plugin {
	p, die := loader.FakePlugin("fake")
	s.die = die
	return p
}

func (s *stage) supervisor() *loader.Supervisor {
	return loader.NewSupervisor(s.next(), loader.DefaultRestart(), loader.Hooks{
		GivenUp: s.givenUp,
		Down:    func(err error) { s.downs = append(s.downs, err) },
		Up: func(context.Context, *loader.Plugin) error {
			s.ups++
			if s.useless != nil {
				if err := s.useless(s.launches); err != nil {
					s.die()
					return err
				}
			}
			return nil
		},
	}, s.launch)
}

func TestSupervisorStartsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stage{refuse: func(n int) error {
			if n == 1 {
				return errors.New("not yet")
			}
			return nil
		}}
		supervisor := s.supervisor()
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- supervisor.Run(ctx) }()
		s.die()
		synctest.Wait()
		if len(s.downs) != 1 || !strings.Contains(s.downs[0].Error(), "exited unexpectedly") || supervisor.State().Running != nil {
			t.Errorf("right after the death: down %v, state %+v", s.downs, supervisor.State())
		}
		time.Sleep(time.Second)
		synctest.Wait()
		state := supervisor.State()
		if s.launches != 2 || s.ups != 1 || state.Running == nil || state.Restarts != 1 || !strings.Contains(state.LastError.Error(), "not yet") {
			t.Errorf("a second later: %d launches, %d up, state %+v", s.launches, s.ups, state)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		s.die()
	})
}

func TestSupervisorGivesUp(t *testing.T) {
	broken := errors.New("broken")
	for name, s := range map[string]*stage{
		"cannot be launched": {refuse: func(int) error { return broken }},
		"cannot be used":     {useless: func(int) error { return broken }},
	} {
		synctest.Test(t, func(t *testing.T) {
			supervisor := s.supervisor()
			s.die()
			err := supervisor.Run(t.Context())
			if !errors.Is(err, broken) || s.launches != 5 || !supervisor.State().GivenUp {
				t.Errorf("%s: %v after %d launches", name, err, s.launches)
			}
		})
	}
}

// What was wrong for a while, say a port that somebody else had, may be right later.
func TestSupervisorTriesAgainAfterARest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stage{refuse: func(launch int) error {
			if launch <= 12 {
				return errors.New("the port is taken")
			}
			return nil
		}}
		var times []time.Duration
		began := time.Now()
		s.givenUp = func(error) { times = append(times, time.Since(began).Round(time.Minute)) }
		supervisor := s.supervisor()
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- supervisor.Run(ctx) }()
		s.die()
		time.Sleep(4 * time.Minute)
		if state := supervisor.State(); !state.GivenUp {
			t.Errorf("%+v", state)
		}
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		if state := supervisor.State(); state.GivenUp || state.Running == nil || s.launches != 13 {
			t.Errorf("%d launches, %+v", s.launches, state)
		}
		if !slices.Equal(times, []time.Duration{0, 5 * time.Minute}) {
			t.Errorf("given up after %v", times)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		s.die()
	})
}

// Now and then is not too often.
func TestSupervisorForgivesWhatIsLongAgo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stage{}
		supervisor := s.supervisor()
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- supervisor.Run(ctx) }()
		for range 20 {
			s.die()
			time.Sleep(time.Minute)
			synctest.Wait()
		}
		if s.launches != 20 {
			t.Errorf("%d launches, want 20", s.launches)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		s.die()
	})
}

func TestSupervisorLeavesAStoppedPluginAlone(t *testing.T) {
	library := open(t, loader.Options{Dir: lib(t, "agent"), Checksums: loader.Off})
	p := launch(t, library, "agent")
	supervisor := library.Supervise(p, loader.DefaultRestart(), loader.Hooks{
		Down: func(err error) { t.Errorf("down: %v", err) },
	})
	ended := make(chan error)
	go func() { ended <- supervisor.Run(t.Context()) }()
	if err := p.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestSupervisorOfAProcess(t *testing.T) {
	library := open(t, loader.Options{Dir: lib(t, "actor"), Checksums: loader.Off})
	first, up := launch(t, library, "actor"), make(chan *loader.Plugin)
	supervisor := library.Supervise(first, loader.DefaultRestart(), loader.Hooks{
		Down: func(error) {},
		Up: func(_ context.Context, p *loader.Plugin) error {
			up <- p
			return nil
		},
	})
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- supervisor.Run(ctx) }()
	if act(t.Context(), t, first, "exit") == nil {
		t.Error("it did not exit")
	}
	second := <-up
	if err := act(t.Context(), t, second, "nothing"); err != nil {
		t.Errorf("the second one: %v", err)
	}
	second.Kill("it has not answered for 10s")
	if third := <-up; third == second {
		t.Error("the one that was killed came up again")
	}
	if err := second.ExitError(); err == nil || !strings.Contains(err.Error(), "was killed: it has not answered for 10s") {
		t.Errorf("it was killed, and says %v", err)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
