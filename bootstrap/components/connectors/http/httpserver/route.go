package httpserver

import (
	"cmp"
	"slices"
	"strings"

	"github.com/gorilla/mux"
)

// Route is the requests that a component wants. In its path, /orders/{id} has a variable, /all/ takes everything below it, and /all/*
// takes /all as well.
type Route struct {
	Path string
	// verbs is sorted and separated by spaces; "" means every method.
	verbs string
}

// NewRoute returns the route for some methods, or for all if there are none.
func NewRoute(path string, verbs ...string) Route {
	return Route{path, strings.Join(slices.Compact(slices.Sorted(slices.Values(verbs))), " ")}
}

// restVariable is the variable that stands for the * at the end of a path. It does not become metadata.
const restVariable = "*"

// add adds the path of a route to a router.
func (r Route) add(router *mux.Router) *mux.Route {
	switch prefix, wild := strings.CutSuffix(r.Path, "/*"); {
	case wild && prefix == "":
		return router.PathPrefix("/")
	case wild:
		return router.Path(prefix + "{" + restVariable + ":(?s:/.*)?}")
	case strings.HasSuffix(r.Path, "/"):
		return router.PathPrefix(r.Path)
	}
	return router.Path(r.Path)
}

// Validate returns what is wrong with the path.
func (r Route) Validate() error { return r.add(mux.NewRouter()).GetError() }

func (r Route) takes(method string) bool {
	return r.verbs == "" || slices.Contains(strings.Fields(r.verbs), method)
}

// SharesMethod returns whether a method is one of both routes, and that method unless both take all.
func (r Route) SharesMethod(other Route) (method string, shares bool) {
	for _, verb := range strings.Fields(r.verbs + " " + other.verbs) {
		if r.takes(verb) && other.takes(verb) {
			return verb, true
		}
	}
	return "", r.verbs == "" && other.verbs == ""
}

// Shape is the same for paths that compete for the same requests, whatever their variables are called: {id}, {id:[0-9]{3}}.
func (r Route) Shape() string {
	var shape strings.Builder
	depth, named := 0, false
	for _, c := range r.plain() {
		switch c {
		case '{':
			depth++
			named = depth == 1 // deeper ones are of a pattern
		case '}':
			depth--
			named = false
		case ':':
			named = false
		}
		if !named || c == '{' {
			shape.WriteRune(c)
		}
	}
	return shape.String()
}

// plain returns the path without a * at its end.
func (r Route) plain() string {
	if strings.HasSuffix(r.Path, "/*") {
		return strings.TrimSuffix(r.Path, "*")
	}
	return r.Path
}

// narrower orders routes so that the first that fits a request is the right one: paths without variables, paths with variables,
// and then the prefixes, the longest first.
func narrower(a, b Route) int {
	width := func(path string) int {
		switch {
		case strings.HasSuffix(path, "/"):
			return 2
		case strings.Contains(path, "{"):
			return 1
		}
		return 0
	}
	x, y := a.plain(), b.plain()
	return cmp.Or(cmp.Compare(width(x), width(y)), cmp.Compare(len(y), len(x)), cmp.Compare(a.Path, b.Path), cmp.Compare(b.verbs, a.verbs))
}
