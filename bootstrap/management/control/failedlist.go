package control

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/internal/redact"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

const (
	// maxListedError limits the bytes of an error in a list. bootstrap failed show prints the whole error.
	maxListedError = 1024
	// maxWithKeys is how many messages are looked up in the history at once.
	maxWithKeys = 1000
	// failedListTimeout is how long a standby waits for the master's list before it answers with its own.
	failedListTimeout = 8 * time.Second
)

// ListFailed implements management.Source.
func (s *failedHandler) ListFailed(ctx context.Context, request *controlv1.ListFailedRequest) (*controlv1.ListFailedResponse, error) {
	if _, err := s.engine.FailedStore(); err != nil {
		return nil, err
	}
	if isForwarded(ctx) {
		return s.listFailed(ctx, request)
	}
	var list *controlv1.ListFailedResponse
	var unanswered error
	if master := s.otherMaster(); request.OfMaster && master != "" {
		list, unanswered = s.failedOfMaster(ctx, master, request)
	}
	if list == nil {
		var err error
		if list, err = s.listFailed(ctx, request); err != nil {
			return nil, err
		}
	}
	if request.WithKeys && len(list.Messages) <= maxWithKeys {
		s.addKeys(ctx, list.Messages, request.KeyWorkflows)
	}
	if unanswered != nil {
		list.Faults = append(list.Faults, Text(unanswered.Error()))
	}
	if request.OfMaster {
		list.Faults = append(list.Faults, s.stranded.strandedWarnings(ctx)...)
	} else if warning := s.stranded.StrandedWarning(); warning != "" {
		list.Faults = append(list.Faults, warning)
	}
	return list, nil
}

// failedOfMaster returns the master's list, or why there is none.
func (s *failedHandler) failedOfMaster(ctx context.Context, master string, request *controlv1.ListFailedRequest) (*controlv1.ListFailedResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, failedListTimeout)
	defer cancel()
	list, err := askNode[*controlv1.ListFailedResponse](ctx, s.router, master, request)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the list of the master, %s, is missing: %s", master, status.Convert(err).Message())
	case !list.GetMaster() && list.GetMasterId() != master: // with its own id it is starting or draining
		return nil, fmt.Errorf("the list of %s is missing, because that node is no longer the master", master)
	}
	return list, nil
}

// listFailed returns the failed messages of this node.
func (s *failedHandler) listFailed(ctx context.Context, request *controlv1.ListFailedRequest) (*controlv1.ListFailedResponse, error) {
	store, err := s.engine.FailedStore()
	if err != nil {
		return nil, err
	}
	master := s.node.Host().Phase() == host.PhaseRunning
	all, unreadable := s.failedMessages(ctx, store)
	byKey, unsearched := s.failedWithKey(ctx, request.Match)
	if request.Words && byKey != nil && unsearched == nil {
		unsearched = s.addFailedWithWords(ctx, byKey, all, request.Match)
	}
	if byKey != nil && unsearched == nil {
		unsearched = s.addFailedWithInheritedKey(ctx, byKey, all, request)
	}
	out, page, err := selectFailed(all, request, byKey)
	if err != nil {
		return nil, err
	}
	out.NodeId, out.Store, out.Master = s.nodeID, store.Dir(), master
	if !master {
		out.MasterId = s.masterID()
	}
	for _, m := range page {
		p := failedProto(*m)
		folder, _ := store.Folder(m.MessageID)
		p.Error, p.Folder = redact.Shorten(p.Error, maxListedError), folder
		out.Messages = append(out.Messages, p)
	}
	if request.WithPreviews {
		s.addPreviews(ctx, out, page, cmp.Or(request.PreviewChoice, &controlv1.RetryChoice{}))
	}
	s.records.addOutdated(ctx, out.Messages[max(0, len(out.Messages)-maxWithKeys):]...)
	if unreadable != nil {
		out.Faults = strings.Split(unreadable.Error(), "\n")
	}
	if unsearched != nil {
		out.Faults = append(out.Faults, Text("business keys were not searched: "+unsearched.Error()))
	}
	return out, nil
}

// addKeys adds the business keys of messages, and the file of those that are not in the store. Keys are inherited from a set of workflows.
func (s *failedHandler) addKeys(ctx context.Context, messages []*controlv1.FailedMessage, from *historyv1.WorkflowSet) {
	ids := make([]string, len(messages))
	for i, m := range messages {
		ids[i] = m.MessageId
	}
	summaries := s.records.history.Summaries(ctx, ids)
	s.records.history.AddInheritedKeys(ctx, from, slices.Collect(maps.Values(summaries))...)
	for _, m := range messages {
		m.Keys, m.Source = summaries[m.MessageId].GetKeys(), cmp.Or(m.Source, summaries[m.MessageId].GetFile())
	}
}

// failedWithKey returns the ids of the waiting messages that have a business key with this value.
func (s *failedHandler) failedWithKey(ctx context.Context, value string) (map[string]bool, error) {
	if value == "" || s.records.history == nil {
		return nil, nil
	}
	ids := map[string]bool{}
	for _, outcome := range []string{MessageFailed, MessageHeld} {
		for cursor, more := "", true; more; more = cursor != "" {
			found, err := s.records.history.Search(ctx, &historyv1.SearchHistoryRequest{Text: value, Outcome: outcome, Limit: maxWithKeys, Cursor: cursor})
			if err != nil {
				return ids, err
			}
			for _, m := range found.Messages {
				ids[m.MessageId] = true
			}
			cursor = found.Cursor
		}
	}
	return ids, nil
}

// addFailedWithWords adds the ids of the messages that have a text as words of a business key.
func (s *failedHandler) addFailedWithWords(ctx context.Context, to map[string]bool, all []adapter.FailedMessage, text string) error {
	ids := make([]string, len(all))
	for i := range all {
		ids[i] = all[i].MessageID
	}
	found, err := s.records.history.WithKeyWords(ctx, ids, text)
	for _, id := range found {
		to[id] = true
	}
	return err
}

// addFailedWithInheritedKey adds the ids of the messages that had the text of a request as a business key before a queue.
func (s *failedHandler) addFailedWithInheritedKey(ctx context.Context, to map[string]bool, all []adapter.FailedMessage, request *controlv1.ListFailedRequest) error {
	var ids []string
	readers := s.records.queueReaders()
	for i := range all {
		m := &all[i]
		isListed := timeline.InSet(request.Workflows, m.Workflow) && cmp.Or(request.Workflow, m.Workflow) == m.Workflow
		if isListed && (readers[m.Workflow] || queues.NameOf(m.MessageID) != "") {
			ids = append(ids, m.MessageID)
		}
	}
	query := &historyv1.SearchHistoryRequest{Text: request.Match, KeyWorkflows: request.KeyWorkflows}
	if request.Words {
		query.Match = timeline.MatchWords
	}
	found, err := s.records.history.WithInheritedKey(ctx, ids, query)
	for _, id := range found {
		to[id] = true
	}
	return err
}

// failedMessages queries the adapter, or the store if no adapter has been built.
func (s *failedHandler) failedMessages(ctx context.Context, store *failedstore.Store) ([]adapter.FailedMessage, error) {
	if a := s.engine.Adapter(); a != nil {
		return a.FailedMessages(ctx)
	}
	index, err := store.Index(ctx)
	out := make([]adapter.FailedMessage, len(index.Messages))
	for i, f := range index.Messages {
		out[i].Failed = f
	}
	return out, err
}
