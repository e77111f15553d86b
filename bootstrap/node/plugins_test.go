package node

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/config"
)

func TestMirrorHasTimeToReadItsStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reads := func(takes time.Duration) error {
			_, err := recovered(t.Context(), 10*time.Second, func(ctx context.Context) (int, error) {
				select {
				case <-time.After(takes):
					return 1, nil
				case <-ctx.Done():
					return 0, ctx.Err()
				}
			})
			return err
		}
		if err := reads(50 * time.Second); err != nil {
			t.Errorf("a large store: %v", err)
		}
		if err := reads(time.Hour); err == nil || !strings.Contains(err.Error(), "6 times plugin.start.timeout=10s") {
			t.Errorf("a mirror that hangs: %v", err)
		}
	})
}

func TestAnswerIsBounded(t *testing.T) {
	hangs := func(ctx context.Context) (int, error) {
		<-ctx.Done()
		return 0, errors.New("plugin failover: premain: nothing came")
	}
	if _, err := answer(t.Context(), time.Millisecond, hangs); err == nil || !strings.Contains(err.Error(), "plugin.start.timeout=1ms") {
		t.Errorf("a plugin that hangs: %v", err)
	}
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if _, err := answer(stopped, time.Hour, hangs); err == nil || strings.Contains(err.Error(), "timeout") {
		t.Errorf("a node that was told to stop: %v", err)
	}
	if got, err := answer(t.Context(), time.Hour, func(context.Context) (int, error) { return 7, nil }); got != 7 || err != nil {
		t.Errorf("an answer: %d, %v", got, err)
	}
}

// A witness runs what is named, but a mirror: it has nothing to keep there.
func TestPluginsOfAWitness(t *testing.T) {
	s := &setup{
		options: Options{Agents: []Agent{{Name: "metrics", Options: "listen=:1"}}},
		cfg:     &config.Config{Witness: true, Factories: []string{"failover", "cachesync"}, CacheSyncEnabled: config.ToggleAuto},
	}
	var got []string
	for _, p := range s.plan(true) {
		got = append(got, p.name+"="+p.options)
	}
	if strings.Join(got, " ") != "metrics=listen=:1 failover=" {
		t.Errorf("a witness runs %q", got)
	}
}
