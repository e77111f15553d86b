package httpmeta

import "net/http"

// Names says under which names headers become metadata.
type Names struct {
	prefix string
	// spelled has the names of a header that take the place of its canonical one.
	spelled map[string][]string
}

// NewNames returns names that begin with a prefix. Header names have no case and metadata names do, so a header that is among the
// spellings gets each of its spellings there.
func NewNames(prefix string, spellings []string) Names {
	n := Names{prefix, map[string][]string{}}
	for _, spelling := range spellings {
		canonical := http.CanonicalHeaderKey(spelling)
		n.spelled[canonical] = append(n.spelled[canonical], prefix+spelling)
	}
	return n
}

// Of returns the metadata names for the canonical name of a header.
func (n Names) Of(header string) []string {
	if names := n.spelled[header]; names != nil {
		return names
	}
	return []string{n.prefix + header}
}
