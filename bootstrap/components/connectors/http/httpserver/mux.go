package httpserver

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/gorilla/mux"
)

// Mux gives each request on one address to the component whose Route it fits. The path decides first, and then the method among the
// routes of that shape. It is safe for concurrent use.
type Mux struct {
	mu       sync.RWMutex
	handlers map[Route][]*handler // the newest last; guarded by mu
	expected map[Route]bool       // guarded by mu
	// routed are the routes that router has: those that are expected or have a handler. Guarded by mu.
	routed map[Route]bool
	// router is rebuilt when the routes change, because a router in use is immutable. Rebuilding compiles every path, so the handlers,
	// which change whenever a workflow starts or stops, are kept outside it.
	router atomic.Pointer[mux.Router]
}

// handler serves a route.
type handler struct{ http.Handler }

// Handle registers a handler for a route, in place of an older one, which serves again when this one is removed. The handler also gets
// the methods that no route of its shape has, and refuses them.
func (m *Mux) Handle(route Route, serve http.Handler) (remove func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.handlers == nil {
		m.handlers = map[Route][]*handler{}
	}
	added := &handler{serve}
	m.handlers[route] = append(m.handlers[route], added)
	m.updateLocked(route)
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.handlers[route] = slices.DeleteFunc(m.handlers[route], func(h *handler) bool { return h == added })
		m.updateLocked(route)
	}
}

// Expect replaces the set of expected routes. While a route has no handler, because its workflow is stopped or starting, its requests get a
// 503. A 404 would make a sender discard the message, and a wider path must not receive it.
func (m *Mux) Expect(routes []Route) {
	m.mu.Lock()
	defer m.mu.Unlock()
	expected := make(map[Route]bool, len(routes))
	for _, route := range routes {
		expected[route] = true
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

// Forget removes the handlers of a component that is closed.
func (m *Mux) Forget(routes []Route) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, route := range routes {
		delete(m.handlers, route)
		m.updateLocked(route)
	}
}

// updateLocked rebuilds the router if its routes differ from the wanted ones.
func (m *Mux) updateLocked(route Route) {
	if wanted := m.expected[route] || len(m.handlers[route]) > 0; wanted != m.routed[route] {
		m.routeLocked()
	}
}

// compiled is a route in a router.
type compiled struct {
	Route
	matcher *mux.Route
}

func (m *Mux) routeLocked() {
	m.routed = map[Route]bool{}
	maps.Copy(m.routed, m.expected)
	for route, registered := range m.handlers {
		if len(registered) > 0 {
			m.routed[route] = true
		}
	}
	router, byShape := mux.NewRouter(), map[string][]compiled{}
	for _, route := range slices.SortedFunc(maps.Keys(m.routed), narrower) {
		shape := route.Shape()
		matcher := route.add(router).HandlerFunc(func(w http.ResponseWriter, r *http.Request) { m.dispatch(byShape[shape], w, r) })
		byShape[shape] = append(byShape[shape], compiled{route, matcher})
	}
	m.router.Store(router)
}

type allowedKey struct{}

// allowedMethods returns the methods of all routes that share the path of a request; own if there is one route.
func allowedMethods(request *http.Request, own []string) []string {
	if all, is := request.Context().Value(allowedKey{}).([]string); is {
		return all
	}
	return own
}

// dispatch chooses among the routes of one shape: that for the method, else that for the method which a CORS preflight asks about, else
// the first.
func (m *Mux) dispatch(routes []compiled, w http.ResponseWriter, request *http.Request) {
	chosen := routes[0].Route
	if len(routes) > 1 {
		var (
			allowed   []string
			variables map[string]string
			best      = -1
		)
		for _, route := range routes {
			var match mux.RouteMatch
			if !route.matcher.Match(request, &match) {
				continue
			}
			allowed = append(allowed, strings.Fields(route.verbs)...)
			rank := 0
			if route.takes(request.Method) {
				rank = 2
			} else if route.takes(request.Header.Get("Access-Control-Request-Method")) {
				rank = 1
			}
			if rank > best {
				chosen, variables, best = route.Route, match.Vars, rank
			}
		}
		slices.Sort(allowed)
		request = mux.SetURLVars(request.WithContext(context.WithValue(request.Context(), allowedKey{}, slices.Compact(allowed))), variables)
	}
	m.handlerOf(chosen).ServeHTTP(w, request)
}

// handlerOf returns the newest handler of a route.
func (m *Mux) handlerOf(route Route) http.Handler {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if registered := m.handlers[route]; len(registered) > 0 {
		return registered[len(registered)-1]
	}
	return http.HandlerFunc(notNow)
}

// ServeHTTP calls the handler of the request's route.
func (m *Mux) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if router := m.router.Load(); router != nil {
		router.ServeHTTP(w, request)
		return
	}
	http.NotFound(w, request)
}
