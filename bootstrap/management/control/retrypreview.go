package control

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// previewTime is how long a list makes previews. Each reads a payload, and a standby waits only failedListTimeout.
const previewTime = time.Second

// planChanged is the result for a message whose retry would differ from its preview.
const planChanged = "left out, because its retry would no longer do what was shown; look at its plan again"

// planOf returns the plan of a retry without a choice.
func planOf(ctx context.Context, a *adapter.Adapter, id string) *controlv1.RetryPlan {
	plan, err := a.PlanRetry(ctx, id, recovery.Choice{})
	if err != nil {
		plan.Refusal = err
	}
	return planProto(id, &controlv1.RetryChoice{}, plan)
}

// planDigest identifies what an operator sees of a plan.
func planDigest(plan *controlv1.RetryPlan) string {
	text := fmt.Appendf(nil, "%q %q", plan.Step, plan.Refusal)
	for _, w := range plan.Writes {
		text = fmt.Appendf(text, " %q %q %q", w.Step, w.Effect, w.Reason)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:8])
}

// addPreviews sets FailedMessage.Retry, the newest message first. It leaves the messages for which there is no time to the next page.
// page has the same messages as the list.
func (s *failedHandler) addPreviews(ctx context.Context, list *controlv1.ListFailedResponse, page []*adapter.FailedMessage) {
	a, err := s.workingAdapter()
	if err != nil {
		return
	}
	began := time.Now()
	var ids []string
	for i, m := range slices.Backward(list.Messages) {
		m.Retry = &controlv1.RetryPreview{Plan: planOf(ctx, a, m.MessageId)}
		m.Retry.Digest = planDigest(m.Retry.Plan)
		if warning := page[i].AmendmentWarning(); warning != "" {
			m.Retry.Warnings = []string{warning}
		}
		ids = append(ids, m.MessageId)
		if i > 0 && (len(ids) == maxWithKeys || time.Since(began) >= previewTime) {
			list.Messages, list.LeftOut = list.Messages[i:], list.LeftOut+uint64(i)
			list.NextPage = pageEnd{m.FailedUnixNano, m.MessageId}.String()
			break
		}
	}
	ctx, cancel := context.WithTimeout(ctx, overtakenTimeout)
	defer cancel()
	unconfirmed, overtaken := s.unconfirmed(ctx, ids...), s.records.overtaken(ctx, ids...)
	for _, m := range list.Messages {
		m.Retry.Plan.Refusal = cmp.Or(m.Retry.Plan.Refusal, unconfirmed[m.MessageId])
		if warning := overtaken[m.MessageId]; warning != "" {
			m.Retry.Warnings = append(m.Retry.Warnings, warning)
		}
	}
}

// leftOut returns why messages of a batch must not be retried: they are outdated, or their plan is not that of their preview.
func (s *failedHandler) leftOut(ctx context.Context, a *adapter.Adapter, request *controlv1.RetryFailedBatchRequest) map[string]string {
	reasons := map[string]string{}
	for _, id := range request.MessageIds {
		shown, hasPreview := request.Previews[id]
		if !hasPreview {
			continue
		}
		if plan := planOf(ctx, a, id); plan.Refusal != "" {
			reasons[id] = plan.Refusal
		} else if planDigest(plan) != shown {
			reasons[id] = planChanged
		}
	}
	for id, refusal := range s.unconfirmed(ctx, request.MessageIds...) {
		reasons[id] = "left out, because " + refusal
	}
	return reasons
}
