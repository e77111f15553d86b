package management

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type refusalTrail struct {
	unimplemented
	last string
}

func (a *refusalTrail) AuditRefusal(_ context.Context, who, command, reason string) {
	a.last = command + " by " + who + ": " + reason
}

func TestRefusedDeploymentsAreAudited(t *testing.T) {
	options, trail := withRoles(t), &refusalTrail{}
	options.Deploy = false
	mux := newRoutes(options, trail, slog.New(slog.DiscardHandler)).mux
	synctest.Test(t, func(t *testing.T) {
		expect := func(user string, code int, want string) {
			t.Helper()
			trail.last = ""
			request, response := httptest.NewRequestWithContext(t.Context(), http.MethodPost, deployPath, http.NoBody), httptest.NewRecorder()
			request.Header.Set("Authorization", "Bearer "+user+secret)
			mux.ServeHTTP(response, request)
			if response.Code != code || !strings.Contains(trail.last, want) || want == "" && trail.last != "" {
				t.Errorf("%s: got %d and the entry %q, want %d and %q", user, response.Code, trail.last, code, want)
			}
		}
		expect("viewer", http.StatusForbidden, "requires the role administrator")
		expect("viewer", http.StatusForbidden, "")
		expect("administrator", http.StatusForbidden, "set management.deploy=true")
		time.Sleep(refusalInterval)
		expect("viewer", http.StatusForbidden, "deploy by viewer")
		expect("nobody", http.StatusUnauthorized, "")
	})
}
