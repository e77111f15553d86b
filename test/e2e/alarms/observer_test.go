//go:build linux

package alarms_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

const pollEvery = 250 * time.Millisecond

// event is an entry of a notification.
type event struct {
	ID, Incident, Kind, Level, Workflow, Text string
	Time, Since                               time.Time
}

func (e event) String() string {
	return fmt.Sprintf("%s %s %s (%s): %s", e.Time.Local().Format(time.TimeOnly), e.Kind, e.Incident, e.Level, e.Text)
}

// poll is the health that a working master has reported between two times.
type poll struct {
	asked, answered time.Time
	reasons         []*controlv1.HealthReason
}

// observer is the webhook of a cluster, and polls its health. It is safe for concurrent use.
type observer struct {
	mu sync.Mutex // guards the rest
	// events has each id once, because delivery is at least once.
	events []event
	polls  []poll
}

func (o *observer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct{ Events []event }
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, e := range body.Events {
		if !slices.ContainsFunc(o.events, func(known event) bool { return known.ID == e.ID }) {
			o.events = append(o.events, e)
		}
	}
}

// follow polls a node until ctx ends, and records its answers while it is the working master. In between, the verdict is failing anyway.
func (o *observer) follow(ctx context.Context, control *cluster.Control) {
	defer control.Close()
	for ctx.Err() == nil {
		asked := time.Now()
		status, err := control.Status(ctx)
		leads := status.GetAlone() || cluster.Leads(status)
		if err == nil && leads && status.GetPhase() == "running" {
			o.mu.Lock()
			o.polls = append(o.polls, poll{asked: asked, answered: time.Now(), reasons: status.GetHealth().GetReasons()})
			o.mu.Unlock()
		}
		select {
		case <-ctx.Done():
		case <-time.After(pollEvery):
		}
	}
}

func (o *observer) observed() ([]event, []poll) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clip(o.events), slices.Clip(o.polls)
}

// healthy returns nil if the last poll had no reason.
func (o *observer) healthy() error {
	_, polls := o.observed()
	if len(polls) == 0 {
		return errors.New("no node works")
	}
	if reasons := polls[len(polls)-1].reasons; len(reasons) > 0 {
		return fmt.Errorf("health reports %v", reasons)
	}
	return nil
}

// notified returns the first event that matches.
func (o *observer) notified(matches func(event) bool) (event, error) {
	events, _ := o.observed()
	i := slices.IndexFunc(events, matches)
	if i < 0 {
		return event{}, errors.New("no such notification has arrived")
	}
	return events[i], nil
}

// watch returns after so many further polls.
func (o *observer) watch(t *testing.T, count int) {
	t.Helper()
	_, before := o.observed()
	eventually(t, "health has been polled", func() error {
		if _, polls := o.observed(); len(polls) < len(before)+count {
			return fmt.Errorf("%d of %d polls were answered", len(polls)-len(before), count)
		}
		return nil
	})
}
