package httpclient

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
	"github.com/understudy-ha/understudy/plugins/component"
)

func TestRefusedPollsShowInHealth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := component.Env{Path: "a/c/w/in", Process: &component.Scope{}}
		o := outage{problems: problem.For(env)}
		refused, noPage := &statusError{status: http.StatusBadRequest}, &statusError{status: http.StatusNotFound}
		for i, step := range []struct {
			err     error
			reasons int
		}{{refused, 0}, {refused, 1}, {nil, 0}, {noPage, 0}, {noPage, 0}, {refused, 0}} {
			o.note(step.err)
			if got := problem.Board(env.Process).Reasons(); len(got) != step.reasons {
				t.Errorf("step %d: %v", i, got)
			}
			time.Sleep(outageAfter)
		}
	})
}
