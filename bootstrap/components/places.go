package components

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Place is where a consumer reads, or a producer writes. It has no credentials.
type Place struct {
	Type string
	// Name is that of a queue if IsQueue is set, and otherwise the whole address. It may be empty.
	Name    string
	IsQueue bool
	// Label is the folder, table or the like, or else the server. Server is empty in the second case.
	Label, Server string
}

// The usual names of the options that select a server, and something on it.
var (
	serverOptions = []string{"url", "urls", "address", "addresses", "host", "brokers", "servers"}
	objectOptions = []string{"bucket", "prefix", "directory", "folder", "path", "paths", "queue", "stream", "subject", "table", "topic", "topics"}
)

// Places returns the place of a consumer, or that of each branch of a producer.
func (f *Factory) Places(spec ports.Spec) (places []Place) {
	if spec.Node == nil { // the check reports the missing component
		return nil
	}
	for _, leaf := range f.Steps(spec).Leaves() {
		if uses := f.queues(spec, leaf); len(uses) > 0 {
			places = append(places, Place{Name: uses[0].Name, IsQueue: true})
			continue
		}
		options := placeOptions{written: leaf.Options}
		if leaf.Definition != nil {
			options.declared = leaf.Definition.Spec.Options
		} else if native, is := f.analyzer.types.nativeType(leaf.Spec); is {
			options.declared = native.Spec.Options
		}
		p := declaredPlace(options, f.analyzer.declared(leaf), f.secrets.Redact)
		places = append(places, Place{Type: leaf.Type, Name: f.secrets.Redact(p.Name), Label: f.secrets.Redact(p.Label), Server: f.secrets.Redact(p.Server)})
	}
	return places
}

// placeOptions are the options of a component. Only registered components declare theirs.
type placeOptions struct {
	written  *yaml.Node
	declared []component.Option
}

// values returns the texts of an option, or its default. A secret option has none.
func (o placeOptions) values(name string) (texts []string) {
	var option component.Option
	if i := slices.IndexFunc(o.declared, func(other component.Option) bool { return other.Name == name }); i >= 0 {
		option = o.declared[i]
	}
	switch value := document.Value(o.written, name); {
	case option.Secret:
	case value == nil:
		texts = []string{option.Default}
	case value.Kind == yaml.SequenceNode:
		for _, item := range value.Content {
			texts = append(texts, item.Value)
		}
	default:
		texts = []string{value.Value}
	}
	return slices.DeleteFunc(texts, func(text string) bool { return text == "" })
}

// declaredPlace hides secrets before it shortens a text, because hide does not find a piece of one.
func declaredPlace(options placeOptions, declared component.Declaration, hide func(string) string) Place {
	var servers, objects []string
	for _, name := range serverOptions {
		servers = append(servers, options.values(name)...)
	}
	if len(servers) == 0 && declared.Claim != nil {
		servers = declared.Claim.Servers
	}
	for _, name := range objectOptions {
		if values := options.values(name); len(values) > 0 {
			objects = append(objects, strings.Join(values, ", "))
		}
	}
	var scheme, server string
	if len(servers) > 0 { // the others are members of the same cluster
		scheme, server = publicAddress(hide(servers[0]))
	}
	object := withoutExpressions(hide(cmp.Or(declared.Place, strings.Join(objects, " "))))
	if object == "" {
		return Place{Name: scheme + server, Label: server}
	}
	return Place{Name: strings.TrimSpace(scheme + server + " " + object), Label: object, Server: server}
}

var (
	expressions = regexp.MustCompile(`(?s)\$\{!.*\}`)
	// addressParts finds the scheme, the first host and the path of an address.
	addressParts = regexp.MustCompile(`^([\w+.-]+://)?(?:[^/?#]*@)?((?:[\pL\pN_.…*-]*|\[[\w:.%]+\])(?::\d+)?)(?:(/[^?#;,]*)|[?#;,]|$)`)
)

func withoutExpressions(text string) string { return expressions.ReplaceAllString(text, "…") }

// publicAddress returns the scheme of a URL, and its host and path. Both are empty if the login cannot be told from the host.
func publicAddress(text string) (scheme, address string) {
	parts := addressParts.FindStringSubmatch(redact.URL(withoutExpressions(text)))
	if parts == nil || parts[2] == "" || strings.Contains(parts[3], "@") && strings.Contains(parts[2], ":") {
		return "", ""
	}
	path, _, _ := strings.Cut(parts[3], "@")
	return parts[1], parts[2] + strings.TrimSuffix(path, "/")
}
