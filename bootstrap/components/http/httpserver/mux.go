package httpserver

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/gorilla/mux"
)

// Mux is an HTTP multiplexer for inputs and outputs without an address of their own, with paths as Benthos has them: /orders/{id}
// has a variable, which becomes metadata, and /all/ is for everything below it, too. It is safe for concurrent use.
type Mux struct {
	mu       sync.RWMutex
	handlers map[string][]*handler // by path, the newest last; guarded by mu
	expected map[string]bool       // guarded by mu
	// routed are the paths that router has: those that are expected or have a handler. Guarded by mu.
	routed map[string]bool
	// router is made anew when these paths change, because a router in use cannot be changed. That compiles every path, so the router
	// has no handlers in it: they change whenever a workflow starts or stops.
	router atomic.Pointer[mux.Router]
}

// handler serves a path.
type handler struct{ http.Handler }

// Handle registers a handler for a path, in place of an older one, which serves again when this one is removed.
func (m *Mux) Handle(path string, serve http.Handler) (remove func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.handlers == nil {
		m.handlers = map[string][]*handler{}
	}
	added := &handler{serve}
	m.handlers[path] = append(m.handlers[path], added)
	m.updateLocked(path)
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.handlers[path] = slices.DeleteFunc(m.handlers[path], func(h *handler) bool { return h == added })
		m.updateLocked(path)
	}
}

// Expect says which paths there are, in place of those of the call before. While a path has no handler, because its workflow is
// stopped, begins anew or has not begun, the answer is that it will be back: a sender takes a 404 for the end, and forgets
// the message, and a wider path would take what is not its own.
func (m *Mux) Expect(paths []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	expected := make(map[string]bool, len(paths))
	for _, path := range paths {
		expected[path] = true
	}
	if !maps.Equal(expected, m.expected) {
		m.expected = expected
		m.routeLocked()
	}
}

func notNow(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Retry-After", "1")
	http.Error(w, "no workflow takes messages here at the moment; try again", http.StatusServiceUnavailable)
}

// Forget takes the paths of a component away that is closed.
func (m *Mux) Forget(paths []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, path := range paths {
		delete(m.handlers, path)
		m.updateLocked(path)
	}
}

// updateLocked makes the router anew if it lacks a path that is wanted, or has a path that is not.
func (m *Mux) updateLocked(path string) {
	if wanted := m.expected[path] || len(m.handlers[path]) > 0; wanted != m.routed[path] {
		m.routeLocked()
	}
}

func (m *Mux) routeLocked() {
	m.routed = map[string]bool{}
	maps.Copy(m.routed, m.expected)
	for path, registered := range m.handlers {
		if len(registered) > 0 {
			m.routed[path] = true
		}
	}
	router := mux.NewRouter()
	for _, path := range slices.SortedFunc(maps.Keys(m.routed), narrower) {
		Route(router, path).HandlerFunc(func(w http.ResponseWriter, r *http.Request) { m.handlerOf(path).ServeHTTP(w, r) })
	}
	m.router.Store(router)
}

// handlerOf returns the newest handler of a routed path.
func (m *Mux) handlerOf(path string) http.Handler {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if registered := m.handlers[path]; len(registered) > 0 {
		return registered[len(registered)-1]
	}
	return http.HandlerFunc(notNow)
}

// narrower orders paths so that the first that fits a request is the right one: paths without variables, paths with variables,
// and then the prefixes, the longest first.
func narrower(a, b string) int {
	width := func(path string) int {
		switch {
		case strings.HasSuffix(path, "/"):
			return 2
		case strings.Contains(path, "{"):
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(width(a), width(b)), cmp.Compare(len(b), len(a)), cmp.Compare(a, b))
}

// ServeHTTP calls the handler of the request's path.
func (m *Mux) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if router := m.router.Load(); router != nil {
		router.ServeHTTP(w, request)
		return
	}
	http.NotFound(w, request)
}
