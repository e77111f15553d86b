package control

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/audit"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/bootstrap/management"
	"github.com/understudy-ha/understudy/internal/redact"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// MaxRetryBatch is how many messages one call of RetryFailedBatch may name.
const MaxRetryBatch = management.MaxRetryBatch

// RetryFailedBatch implements management.Source.
func (s *failedHandler) RetryFailedBatch(ctx context.Context, request *controlv1.RetryFailedBatchRequest) (*controlv1.RetryFailedBatchResponse, error) {
	if n := len(request.MessageIds); n == 0 || n > MaxRetryBatch {
		return nil, status.Errorf(codes.InvalidArgument, "the request names %d messages; want 1 to %d", n, MaxRetryBatch)
	}
	distinct := proto.CloneOf(request)
	distinct.MessageIds = withoutRepeats(request.MessageIds)
	response, err := runOnMaster(ctx, s.router, "failed retry --all", distinct, s.retryFailedBatch)
	if response != nil {
		response.Results = resultsFor(request.MessageIds, response.Results)
	}
	return response, err
}

// withoutRepeats keeps the first of equal ids.
func withoutRepeats(ids []string) (distinct []string) {
	seen := map[string]bool{}
	for _, id := range ids {
		if !seen[id] {
			seen[id], distinct = true, append(distinct, id)
		}
	}
	return distinct
}

// resultsFor returns a result for each of the first ids, also for one that is named again: clients match them by their positions.
func resultsFor(ids []string, results []*controlv1.RetryFailedResult) (ordered []*controlv1.RetryFailedResult) {
	byID := map[string]*controlv1.RetryFailedResult{}
	for _, r := range results {
		byID[r.MessageId] = r
	}
	for _, id := range ids {
		if byID[id] == nil {
			break
		}
		ordered = append(ordered, byID[id])
	}
	return ordered
}

// retryFailedBatch retries the first messages of a request, if this node is the master. Outdated messages and those that checkPlans refuses
// get their refusals as results.
func (s *failedHandler) retryFailedBatch(ctx context.Context, request *controlv1.RetryFailedBatchRequest) (*controlv1.RetryFailedBatchResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	ids, refusals := checkPlans(ctx, a, request)
	for id, refusal := range s.unconfirmed(ctx, ids...) {
		refusals[id] = "left out, because " + refusal
	}
	flags := ChoiceFlags(request.Choice)
	s.logCommand(request.Who, fmt.Sprintf("failed retry%s %s (the first of up to %d)", flags, loggedID(ids[0]), len(ids)))
	entry := change(request.Who, commandRetry+" --all"+flags, s.records.subjects(ctx, ids...)...)
	entry.Continues, _ = strconv.ParseUint(request.ActionId, 16, 64) // without a valid id, the batch gets its own entry
	audited := s.auditMessages(ctx, entry)

	current := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return refusals[id] != "" })
	retried, err := s.retrySome(ctx, a, current, request, audited)
	out := &controlv1.RetryFailedBatchResponse{ActionId: strconv.FormatUint(audited.change.Token(), 16)}
	results := make([]audit.Result, len(ids))
	for i, id := range ids {
		var r adapter.BatchOutcome
		switch {
		case refusals[id] != "":
			r.Refused = errors.New(refusals[id])
		case len(retried) == 0:
			results[i] = audit.Result{Index: i, Outcome: audit.NotStarted, Detail: reasonOf(err)}
			continue
		default:
			r, retried = retried[0], retried[1:]
		}
		results[i] = resultOf(i, r.Outcome, r.Refused)
		if len(out.Results) == i { // the response ends before the first message that was not started
			out.Results = append(out.Results, batchResult(id, r))
		}
	}
	audited.endAll(ctx, ids, results)
	if err != nil {
		return nil, err
	}
	return out, nil
}

// retrySome returns the outcomes of the first of some messages of a request.
func (s *failedHandler) retrySome(ctx context.Context, a *adapter.Adapter, ids []string, request *controlv1.RetryFailedBatchRequest,
	audited *messageAudit,
) ([]adapter.BatchOutcome, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	store, err := s.engine.FailedStore()
	if err != nil {
		return nil, err
	}
	endGroup := store.GroupRemovals()
	defer func() {
		if err := endGroup(); err != nil {
			s.log.Error("the removal of retried messages from the failed-message store could not be completed", "error", redact.WithoutValues(err))
		}
	}()
	versions := map[string]string{}
	for _, id := range ids {
		versions[id] = request.Versions[id]
	}
	supervision, began := audited.supervision(s.records.checkOf(ctx, a, versions, request.Choice)), time.Now()
	outcomes := a.RetrySupervised(ctx, ids, time.Duration(request.TimeoutNanos), choiceOf(request.Choice), supervision)
	if errors.Is(outcomes[0].Refused, adapter.ErrNotRunning) {
		return nil, failedError(outcomes[0].Refused)
	}
	overtaken := s.records.overtaken(ctx, ids[:len(outcomes)]...) // afterwards, because messages of the batch may overtake each other
	for i := range outcomes {
		if r := &outcomes[i]; r.Refused == nil {
			r.Error = adapter.WithWarning(r.Error, overtaken[ids[i]])
			s.records.recordAction(began, request.Who, timeline.ActionRetry, ids[i])
		}
	}
	return outcomes, nil
}

func batchResult(id string, r adapter.BatchOutcome) *controlv1.RetryFailedResult {
	if r.Refused != nil {
		r.Error = r.Refused.Error()
	}
	return &controlv1.RetryFailedResult{MessageId: id, Outcome: string(r.State), Error: Text(redact.Shorten(r.Error, maxShownError))}
}
