package changes

import (
	"context"
	"fmt"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/lists"
	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Sampler is a consumer that can read whole lists.
type Sampler interface {
	// SampleList returns the list in a local file or, if file is "", that of the source. It needs no Open, and changes nothing.
	SampleList(file string) (*List, error)
}

// Try returns the first changes that a list would cause after an earlier one, which may be nil. It saves nothing.
func (s *Settings) Try(ctx context.Context, earlier, list *List, most int) (messages []*component.Delivery, note string, err error) {
	trial, state := *s, lists.New(noEngine{}).Of(s.Workflow)
	trial.SpoolDir = ""
	if earlier != nil {
		if _, _, err := trial.deliverAll(ctx, state, earlier, 0); err != nil {
			return nil, "", fmt.Errorf("--before: %w", err)
		}
	}
	messages, report, err := trial.deliverAll(ctx, state, list, most)
	if err != nil {
		return nil, "", fmt.Errorf("nothing would be sent: %w", err)
	}
	notes := []string{fmt.Sprintf("the list has %d keys: %d added, %d changed, %d removed", report.Keys, report.Added, report.Changed, report.Removed)}
	if text := report.Problem(); text != "" {
		notes = append(notes, text)
	}
	if earlier == nil {
		notes = append(notes, "without --before FILE every item is added")
	} else if !s.MaxRemoved.Sends {
		notes = append(notes, "without max-removed no removals are sent")
	}
	return messages, strings.Join(notes, "; "), nil
}

func (s *Settings) deliverAll(ctx context.Context, state *lists.State, list *List, most int) (first []*component.Delivery, _ baseline.Report, _ error) {
	c, err := s.compare(ctx, state, list)
	defer c.close()
	for err == nil {
		var b *batch
		if b, err = c.offer(); b == nil {
			break
		}
		for i := range min(len(b.changes), most-len(first)) {
			d := b.delivery(i)
			delete(d.Parts[0].Metadata, lists.MetaOrigin) // only the engine reads it
			first = append(first, d)
		}
		state.Release(nil)
	}
	return first, c.report, err
}

// noEngine stores nothing, and takes each change as delivered.
type noEngine struct{}

func (noEngine) Identities() map[string]baseline.Identity  { return nil }
func (noEngine) Put(context.Context, string, []byte) error { return nil }
func (noEngine) Delete(context.Context, []string) error    { return nil }
func (noEngine) Waiting(string) []string                   { return nil }
func (noEngine) InFlight(string) bool                      { return false }

func (noEngine) Replace(context.Context, lists.Replacement) lists.Failure { return lists.NotFailed }

func (noEngine) Outcome(context.Context, string) (baseline.Outcome, error) {
	return baseline.Delivered, nil
}
