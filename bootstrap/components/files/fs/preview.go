package fs

import (
	"context"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Preview implements components.Previewer.
func (p *Producer) Preview(ctx context.Context, part *component.Message) (map[string]string, error) {
	return p.shared.Preview(ctx, part)
}
