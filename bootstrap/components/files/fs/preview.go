package fs

import (
	"context"

	"github.com/understudy-ha/understudy/plugins/component"
)

// PreviewParts implements components.PartsPreviewer.
func (p *Producer) PreviewParts(parts []*component.Message) func(context.Context, *component.Message) (map[string]string, error) {
	return p.shared.PreviewParts(parts)
}
