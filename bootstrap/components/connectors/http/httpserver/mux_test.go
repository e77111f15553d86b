package httpserver

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// A workflow that starts or stops does not compile the paths of all others again: with 500 workflows that took ten seconds of a takeover.
func TestRouterOutlivesHandlers(t *testing.T) {
	var m Mux
	expect := func(path string, want int) {
		t.Helper()
		answer := httptest.NewRecorder()
		if m.ServeHTTP(answer, httptest.NewRequest(http.MethodPost, path, nil)); answer.Code != want {
			t.Errorf("%s: %d, want %d", path, answer.Code, want)
		}
	}
	accept := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusAccepted) })
	m.Expect([]Route{{Path: "/a"}, {Path: "/b"}})
	router := m.router.Load()
	m.Expect([]Route{{Path: "/b"}, {Path: "/a"}})
	remove := m.Handle(NewRoute("/a"), accept)
	expect("/a", http.StatusAccepted)
	expect("/b", http.StatusServiceUnavailable)
	remove()
	m.Forget([]Route{{Path: "/a"}})
	expect("/a", http.StatusServiceUnavailable)
	if m.router.Load() != router {
		t.Error("the router was made anew, though its paths are the same")
	}
	remove = m.Handle(NewRoute("/c"), accept)
	expect("/c", http.StatusAccepted)
	remove()
	expect("/c", http.StatusNotFound)
}
