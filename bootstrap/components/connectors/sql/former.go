package sql

import (
	"context"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/formerkey"
)

// formerKey is how understudy_done has a part that was written before component.FormatKeys.
type formerKey struct {
	formerkey.Key
	id string
}

// adoptFormer gives each part its former key if the table has that. The part is then a repeat like any other.
func (d *doneTable) adoptFormer(ctx context.Context, l *link, parts []*part) error {
	parts = slices.DeleteFunc(slices.Clone(parts), func(p *part) bool { return p.former.Text == "" })
	earlier := make([]*part, len(parts))
	for i, p := range parts {
		earlier[i] = &part{key: p.former.id}
	}
	if err := d.recall(ctx, l, earlier); err != nil {
		return err
	}
	for i, p := range parts {
		if earlier[i].known {
			p.key = p.former.id
			p.former.Found()
		}
	}
	return nil
}
