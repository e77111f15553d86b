package benthos

import (
	"strings"

	"github.com/gorilla/mux"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/document"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpserver"
)

// Path is a path on the shared HTTP server that a component wants.
type Path struct {
	Text string
	Line int
}

// Shape is the same for paths that fit the same requests, whatever their variables are called: {id}, {id:[0-9]{3}}.
func (p Path) Shape() string {
	var shape strings.Builder
	depth, named := 0, false
	for _, c := range p.Text {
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

// defaultPaths are what http_server components are served at if they do not say.
var defaultPaths = map[Kind]string{KindInput: "/post", KindOutput: "/get"}

// Paths returns the paths of the http_server components without an address in a resolved node. The default paths for websockets and
// streams are left out: they are the same for all components, and seldom used.
func Paths(kind Kind, node *yaml.Node) (paths []Path) {
	for key, value := range within(node) {
		if key.Value != "http_server" || value.Kind != yaml.MappingNode || hasText(value, "address") {
			continue
		}
		main := Path{Text: defaultPaths[kind], Line: key.Line}
		for option, path := range document.Pairs(value) {
			switch option.Value {
			case "path":
				main = Path{Text: path.Value, Line: path.Line}
			case "ws_path", "stream_path":
				paths = append(paths, Path{Text: path.Value, Line: path.Line})
			}
		}
		paths = append(paths, main)
	}
	return paths
}

// Listener is an address that a component listens on while it is open.
type Listener struct {
	Network, Address string
	Line             int
}

// Listeners returns the addresses of the http_server and socket_server components in a resolved node.
func Listeners(node *yaml.Node) (found []Listener) {
	for key, value := range within(node) {
		if key.Value != "http_server" && key.Value != "socket_server" {
			continue
		}
		l := Listener{Network: "tcp"}
		for option, text := range document.Pairs(value) {
			switch option.Value {
			case "address":
				l.Address, l.Line = text.Value, text.Line
			case "network":
				l.Network = text.Value
			}
		}
		if l.Network == "tls" {
			l.Network = "tcp"
		}
		if l.Address != "" && l.Network == "tcp" {
			found = append(found, l)
		}
	}
	return found
}

// Fault says what is wrong with a path, nil for nothing. Benthos would not say it, and answer 404.
func (p Path) Fault() error { return httpserver.Route(mux.NewRouter(), p.Text).GetError() }
