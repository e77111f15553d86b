package payload

import (
	"maps"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// MetadataUse is the metadata that some steps read or pass on. It is nil if they use none.
type MetadataUse struct {
	all bool
	// names are in lower case.
	names map[string]bool
}

// With returns the use of these steps and another one.
func (u *MetadataUse) With(step ports.Inspection) *MetadataUse {
	switch {
	case step.ForwardsMetadata || step.Names[ports.AnyMetadata]:
		return &MetadataUse{all: true}
	case !step.Names[ports.SomeMetadata]:
		return u
	case u == nil:
		return &MetadataUse{names: step.Names}
	}
	names := maps.Clone(step.Names)
	maps.Copy(names, u.names)
	return &MetadataUse{all: u.all, names: names}
}

func (u *MetadataUse) includes(key string) bool {
	return u != nil && (u.all || u.names[strings.ToLower(key)])
}
