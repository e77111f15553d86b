package audit

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/internal/logid"
	auditv1 "github.com/understudy-ha/understudy/proto/gen/understudy/audit/v1"
)

const defaultLimit, maxLimit = 50, 1000

// List returns the newest changes of the cluster that match a request.
func (t *Trail) List(ctx context.Context, request *auditv1.ListAuditRequest) (*auditv1.ListAuditResponse, error) {
	out := &auditv1.ListAuditResponse{Warnings: t.Sync(ctx)}
	if t.options.UploadOnly {
		out.Warnings = append(out.Warnings, "a worker hands its entries over to the master; ask a node that is not a worker")
	}
	limit := min(cmp.Or(int(request.Limit), defaultLimit), maxLimit)
	since, until := request.SinceUnixNano, cmp.Or(request.UntilUnixNano, math.MaxInt64)
	return out, t.use(ctx, func(s *store) error {
		for _, date := range slices.Backward(slices.Sorted(maps.Keys(s.days))) {
			if date < dateOf(since) || date > dateOf(until) {
				continue
			}
			entries, _, err := s.read(date)
			if err != nil {
				return err
			}
			for _, change := range changesOf(entries) {
				if change.UnixNano < since || change.UnixNano >= until || !mentions(change, request.Text) {
					continue
				}
				if n := len(out.Entries); n >= limit && change.UnixNano < out.Entries[n-1].UnixNano { // a page cannot end within one instant
					out.NextUntil = time.Unix(0, out.Entries[n-1].UnixNano).UTC().Format(time.RFC3339Nano)
					return nil
				}
				sortMessages(change, request.Text)
				out.Entries = append(out.Entries, change)
			}
		}
		return nil
	})
}

func mentions(change *auditv1.Entry, text string) bool {
	return strings.Contains(change.Who, text) || strings.Contains(change.Command, text) ||
		slices.ContainsFunc(change.Messages, func(m *auditv1.Subject) bool { return isNamed(m, text) })
}

// isNamed reports whether a text is the id, its digest or a business key of a message.
func isNamed(m *auditv1.Subject, text string) bool {
	return m.MessageId == text || logid.IsDigestOf(text, m.MessageId) || slices.ContainsFunc(m.Keys, func(key string) bool {
		_, value, _ := strings.Cut(key, "=")
		return key == text || value == text
	})
}

// sortMessages begins with the messages that a search names, and then those that have failed, because a reader sees only the first few.
func sortMessages(change *auditv1.Entry, text string) {
	rank := func(m *auditv1.Subject) int {
		switch {
		case text != "" && isNamed(m, text):
			return 0
		case isDone(m) || m.Outcome == NotStarted:
			return 2
		}
		return 1
	}
	slices.SortStableFunc(change.Messages, func(a, b *auditv1.Subject) int { return rank(a) - rank(b) })
}
