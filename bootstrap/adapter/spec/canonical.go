package spec

import (
	"fmt"
	"strings"

	"gopkg.in/yaml.v3"
)

// Canonical returns the same text for equivalent YAML nodes, regardless of their lines, styles and comments.
func Canonical(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	var out strings.Builder
	writeCanonical(&out, n)
	return out.String()
}

func writeCanonical(out *strings.Builder, n *yaml.Node) {
	fmt.Fprintf(out, "%d %q %q [", n.Kind, n.ShortTag(), n.Value)
	for _, c := range n.Content {
		writeCanonical(out, c)
	}
	out.WriteByte(']')
}
