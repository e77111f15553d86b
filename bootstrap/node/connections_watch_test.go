package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/plugins/component"
)

func TestConnectionWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		results := map[string]error{
			"refused": errors.New("login of partner7 refused"), "unreachable": &net.OpError{Op: "dial", Err: errors.New("refused")},
			"untested": component.ErrNoConnectionTest,
		}
		tests := map[string]int{}
		var reported []health.Reason
		w := &connectionWatch{
			nodeID: "node-2", interval: 10 * time.Minute, log: slog.New(slog.DiscardHandler),
			test:   func(_ context.Context, c *Connection) { c.Err = results[c.Path]; tests[c.Path]++ },
			report: func(reasons []health.Reason) { reported = reasons },
		}
		connections := []Connection{{Path: "good"}, {Path: "refused"}, {Path: "unreachable"}, {Path: "untested"}}
		w.replace(connections)
		begun := time.Now()
		for ; time.Since(begun) < 15*time.Minute; time.Sleep(watchStep) {
			w.testDue(t.Context())
		}
		if got, want := fmt.Sprint(tests), "map[good:2 refused:2 unreachable:15 untested:2]"; got != want {
			t.Errorf("in 15 minutes the tests ran %s times, want %s", got, want)
		}
		if len(reported) != 2 || !reported[0].Since.Equal(begun) || strings.Contains(fmt.Sprint(reported), "partner7") {
			t.Errorf("want two reasons since the first test, without their errors; got %v", reported)
		}

		delete(results, "refused")
		if w.replace(connections[:2]); len(reported) != 1 {
			t.Errorf("after a reload that removes a component, want the other's reason; got %v", reported)
		}
		if w.testDue(t.Context()); len(reported) != 0 {
			t.Errorf("after the correction, got %v", reported)
		}
	})
}
