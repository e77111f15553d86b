package audit

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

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
				out.Entries = append(out.Entries, change)
			}
		}
		return nil
	})
}

// changesOf returns the changes among the entries of a day, with their outcomes, the newest first.
func changesOf(entries []*auditv1.Entry) (changes []*auditv1.Entry) {
	outcomes := map[uint64]*auditv1.Entry{}
	for _, entry := range entries {
		if entry.Command != "" {
			changes = append(changes, entry)
		} else if outcomes[entry.OutcomeOf] == nil {
			outcomes[entry.OutcomeOf] = entry
		}
	}
	for _, change := range changes {
		for _, m := range change.Messages {
			m.Hashes = nil
		}
		end := outcomes[change.Id]
		change.Outcome, change.Result = cmp.Or(change.Outcome, end.GetOutcome(), Unknown), end.GetResult()
	}
	slices.SortFunc(changes, func(a, b *auditv1.Entry) int {
		return cmp.Or(cmp.Compare(b.UnixNano, a.UnixNano), cmp.Compare(a.Id, b.Id))
	})
	return changes
}

func mentions(change *auditv1.Entry, text string) bool {
	isKey := func(key string) bool {
		_, value, _ := strings.Cut(key, "=")
		return key == text || value == text
	}
	return strings.Contains(change.Who, text) || strings.Contains(change.Command, text) ||
		slices.ContainsFunc(change.Messages, func(m *auditv1.Subject) bool { return m.MessageId == text || slices.ContainsFunc(m.Keys, isKey) })
}
