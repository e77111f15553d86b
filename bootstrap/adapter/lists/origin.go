package lists

import (
	"context"
	"fmt"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
)

// The metadata with the kind of a change, and with its Origin.
const (
	MetaKind   = "change"
	MetaOrigin = "understudy-change"
)

// Origin leads from a message behind a queue back to the key that it changes. Several lists may share a queue, and have equal keys.
type Origin struct {
	Workflow string
	Kind     baseline.Kind
	// IsJSON and Key are those of the baseline.Item.
	IsJSON bool
	Key    string
}

func (o Origin) String() string {
	return fmt.Sprintf("%s/%s/%t/%s", o.Workflow, o.Kind, o.IsJSON, o.Key)
}

// ParseOrigin is the inverse of Origin.String. It returns the zero value for any other text.
func ParseOrigin(text string) Origin {
	fields := strings.SplitN(text, "/", 4)
	if len(fields) < 4 {
		return Origin{}
	}
	return Origin{Workflow: fields[0], Kind: baseline.Kind(fields[1]), IsJSON: fields[2] == "true", Key: fields[3]}
}

// Abandon makes the key of a change unsure, and saves that. After an error, the next Save or Maintain of its State does.
// It settles nothing, because during a takeover the engine does not know yet what is in flight.
func (s *Set) Abandon(ctx context.Context, o Origin) error {
	state := s.Of(o.Workflow)
	state.Use(func(j *baseline.Journal) { j.Abandon(baseline.Item{Key: o.Key, IsJSON: o.IsJSON}, o.Kind) })
	return state.inTurn(ctx, func() error {
		state.Use(func(j *baseline.Journal) { state.unwritten = append(state.unwritten, j.Flush()...) })
		return state.write(ctx)
	})
}
