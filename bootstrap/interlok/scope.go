package interlok

import (
	"net/url"
	"path/filepath"
	"slices"
	"strings"
)

// maxSharedUses bounds the shared components that one workflow expands, because services that use each other twice grow exponentially.
const maxSharedUses = 2000

// scope is the state of the translation of one workflow.
type scope struct {
	// shared has the adapter's shared connections and services, by their unique-id.
	sharedConnections, sharedServices map[string]*element
	// variables are the values of the references.
	variables map[string]string
	// configDir is the folder of adapter.xml.
	configDir string
	// consumer is the workflow's consumer.
	consumer *element
	// used are the elements outside the workflow on which it depends. Their findings count for it.
	used []*element
	// expanding are the shared services that are being translated, outermost first.
	expanding []*element
	uses      int
}

// use makes the findings of an element outside the workflow count for the workflow.
func (s *scope) use(e *element) {
	if e != nil && !slices.Contains(s.used, e) {
		e.read = true
		s.used = append(s.used, e)
	}
}

// lookup returns the shared component that e names, or nil after a gap.
func (s *scope) lookup(e *element, shared map[string]*element) *element {
	name := strings.TrimSpace(e.required("lookup-name").ownText())
	target := shared[strings.TrimPrefix(strings.TrimPrefix(name, "adapter:"), "comp/env/")]
	if target == nil {
		e.gap("there is no shared component %q", name)
	}
	s.use(target)
	return target
}

// withShared calls translate with the shared service that e names in its lookup-name. A missing service or a cycle is a gap.
func (s *scope) withShared(e *element, translate func(target *element) []step) []step {
	target := s.lookup(e, s.sharedServices)
	s.uses++
	switch {
	case target == nil:
		return nil
	case slices.Contains(s.expanding, target):
		e.gap("the shared service %q uses itself", target.id())
		return nil
	case s.uses > maxSharedUses:
		e.gap("the workflow uses shared services more than %d times", maxSharedUses)
		return nil
	}
	s.expanding = append(s.expanding, target)
	defer func() { s.expanding = s.expanding[:len(s.expanding)-1] }()
	return translate(target)
}

// connection returns the connection that e stands for, which may be a shared one. It is nil for none and for a null-connection.
func (s *scope) connection(e *element) *element {
	s.use(e)
	e.ignore("unique-id")
	if e.kind() == "shared-connection" {
		e = s.lookup(e, s.sharedConnections)
	}
	e.ignore("unique-id", "comments", "worker-lifecycle-first")
	if e == nil || e.kind() == "null-connection" {
		return nil
	}
	return e
}

// resolve replaces the references in a text by their values. Those of the environment stay.
func (s *scope) resolve(text string) string {
	return rewrite(text, unchanged, func(name string) string {
		if value, found := s.variables[name]; found {
			return value
		}
		return reference(name)
	})
}

// path returns the local path for the file URL or path in e, with its references. Any other URL is a gap.
func (s *scope) path(e *element) string {
	text := strings.TrimSpace(e.ownRef())
	path, local := localPath(s.resolve(text))
	if !local {
		e.gap("%s is not a local file", s.resolve(text))
		return ""
	}
	// A reference stays if it is the start of the URL, or lies in its path.
	kept, _ := localPath(text)
	resolved := s.resolve(kept)
	if name, rest, found := strings.Cut(strings.TrimPrefix(text, marker), marker); found && strings.HasPrefix(text, marker) {
		start, _ := localPath(s.resolve(reference(name)))
		kept, resolved = reference(name+"|path")+rest, start+s.resolve(rest)
		if start == reference(name) { // a variable of the environment
			return kept
		}
	}
	if resolved == path {
		return kept
	}
	return path
}

// localPath converts a file URL as Interlok writes them: file://localhost/./in and file:///./in are relative to the working directory.
func localPath(text string) (path string, local bool) {
	rest, isURL := strings.CutPrefix(text, "file:")
	if !isURL {
		return text, !strings.Contains(text, "://")
	}
	if after, found := strings.CutPrefix(rest, "//"); found {
		host, tail, _ := strings.Cut(after, "/")
		if host != "" && host != "localhost" {
			return text, false
		}
		rest = "/" + tail
	}
	if decoded, err := url.PathUnescape(rest); err == nil {
		rest = decoded
	}
	if rest == "/." || strings.HasPrefix(rest, "/./") || strings.HasPrefix(rest, "/../") || filepath.VolumeName(strings.TrimPrefix(rest, "/")) != "" {
		rest = strings.TrimPrefix(rest, "/")
	}
	return rest, true
}
