package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
	"uuid"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/history"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// historyHandler serves the history. Every node has all of it, so only a resend needs the master.
type historyHandler struct {
	*router
	patience time.Duration
	history  *history.History // nil if the node keeps none
	// copying has the ids of the messages that claimCopy has claimed.
	copying sync.Map
}

var errNoHistory = status.Error(codes.FailedPrecondition, "this node keeps no history: it has no workflows, or history.enabled is false")

// UseHistory sets the history of the node, which may be nil. It is called before any command.
func (s *historyHandler) UseHistory(h *history.History) { s.history = h }

// SearchHistory implements management.Source.
func (s *historyHandler) SearchHistory(ctx context.Context, request *historyv1.SearchHistoryRequest) (*historyv1.SearchHistoryResponse, error) {
	if s.history == nil {
		return nil, errNoHistory
	}
	search := s.history.Search
	for reader := range s.queueReaders() { // following a key costs a second search
		if timeline.InSet(request.Workflows, reader) && cmp.Or(request.Workflow, reader) == reader {
			search = s.history.SearchThroughQueues
		}
	}
	response, err := search(ctx, request)
	if err == nil && s.uplink == nil {
		s.history.AddInheritedKeys(ctx, request.KeyWorkflows, response.Messages...)
		response.Warnings = append(response.Warnings, s.addJourneys(ctx, response.Messages...)...)
	} else if err == nil {
		response.Warnings = append(response.Warnings, "a worker has only its own records; search on a node that is not a worker")
	}
	return response, historyError(err)
}

// queueReaders returns the ids of the workflows whose consumer is a queue.
func (s *historyHandler) queueReaders() map[string]bool {
	readers := map[string]bool{}
	if config := s.engine.Config(); config != nil {
		for _, channel := range config.Channels {
			for i := range channel.Workflows {
				if w := &channel.Workflows[i]; w.Consumer.Type == "queue" {
					readers[w.ID] = true
				}
			}
		}
	}
	return readers
}

// ShowHistory implements management.Source.
func (s *historyHandler) ShowHistory(ctx context.Context, request *historyv1.ShowHistoryRequest) (*historyv1.ShowHistoryResponse, error) {
	if s.history == nil {
		return nil, errNoHistory
	}
	out, payload, err := s.history.Show(ctx, request)
	if err == nil && s.uplink == nil {
		messages := append([]*historyv1.Summary{out.Message}, out.Related...)
		s.history.AddInheritedKeys(ctx, nil, messages...) // the route removes those of other channels
		out.Warnings = append(out.Warnings, s.addJourneys(ctx, messages...)...)
	}
	if err != nil || !request.Payload {
		return out, historyError(err)
	}
	if err := s.addPayloads(ctx, out, payload, request.Whole); err != nil {
		return nil, err
	}
	if !request.Whole {
		out.Copy = s.masterCopyPlan(ctx, out.Message.MessageId)
	}
	return out, nil
}

// addPayloads adds a message as it was received, and its correction, to its timeline.
func (s *historyHandler) addPayloads(ctx context.Context, out *historyv1.ShowHistoryResponse, received []byte, whole bool) error {
	if len(timeline.CorrectionsOf(out.Events).Begun) > 0 {
		kept, err := s.history.Kept(ctx, out.Message.MessageId)
		if err != nil {
			return historyError(err)
		}
		if parts, missing, err := keptParts(kept.Payload, ""); kept.Corrected && missing == "" && err == nil {
			out.Correction = &historyv1.Correction{Step: kept.Step}
			out.Correction.Parts, out.Correction.Truncated = historyParts(parts, whole)
		}
	}
	parts, missing, err := keptParts(received, out.Message.Outcome)
	if err != nil {
		return grpcError(err)
	}
	if missing != "" && out.Correction == nil {
		out.Warnings = append(out.Warnings, missing)
	}
	out.Parts, out.Truncated = historyParts(parts, whole)
	return nil
}

func historyParts(parts []failedstore.Part, whole bool) (out []*historyv1.Part, truncated bool) {
	shown, truncated := shownParts(parts, roomFor(whole))
	for _, part := range shown {
		out = append(out, &historyv1.Part{Content: part.Content, Metadata: part.Metadata, Bytes: part.Bytes})
	}
	return out, truncated
}

// keptParts returns the parts of a payload from the history, or why the history lacks their content.
func keptParts(payload []byte, outcome string) (parts []failedstore.Part, missing string, err error) {
	if payload == nil && outcome == string(ports.OutcomeRepeat) {
		return nil, "this message was skipped as a repeat, so the history has no payload of it; use the earlier message that it repeats", nil
	}
	if payload == nil {
		return nil, "the history has no payload of this message; a workflow keeps payloads only with the setting history: payloads", nil
	}
	parts, err = failedstore.Parts(payload)
	if slices.ContainsFunc(parts, func(part failedstore.Part) bool { return part.ByReference }) {
		return nil, "the history has no content of this message, because its file was streamed; to send it again, put the file into its source", nil
	}
	return parts, "", err
}

// ResendHistory implements management.Source.
func (s *historyHandler) ResendHistory(ctx context.Context, request *historyv1.ResendHistoryRequest) (*historyv1.ResendHistoryResponse, error) {
	if err := s.checkOlderMaster(ctx, request); err != nil {
		return nil, err
	}
	return runOnMaster(ctx, s.router, "history resend "+ShellWord(request.MessageId), request, s.resend)
}

// resend sends a copy of a message through its workflow, if this node is the master.
func (s *historyHandler) resend(ctx context.Context, request *historyv1.ResendHistoryRequest) (*historyv1.ResendHistoryResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	release, concurrent := s.claimCopy(request)
	defer release()
	original, plan, err := s.planCopyWith(ctx, a, request.MessageId)
	if err != nil {
		return nil, err
	}
	s.logCommand(request.Who, "history resend "+loggedID(request.MessageId))
	entry, id := s.messageChange(ctx, request.Who, commandResend, request.MessageId, ""), uuid.NewV4().String()
	entry.Messages[0].Evidence = id
	audited := s.auditMessages(ctx, entry)
	if err := cmp.Or(concurrent, copyRefusal(plan, request)); err != nil {
		audited.end(ctx, request.MessageId, adapter.Outcome{}, err)
		return nil, err
	}
	began := time.Now()
	err = a.Resend(ctx, original, id)
	audited.end(ctx, request.MessageId, doneWith(copyDetail(id, plan)), err)
	if errors.Is(err, adapter.ErrInDoubt) {
		return nil, unknownOutcome("%v", err)
	}
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	s.recordCopy(began, request.Who, request.MessageId, id)
	return &historyv1.ResendHistoryResponse{MessageId: id, Copy: plan}, nil
}

// recordCopy adds a resend to the history of a message and of its copy.
func (s *historyHandler) recordCopy(at time.Time, who, original, copied string) {
	s.recordRelatedAction(at, who, timeline.ActionResend, original, copied)
	s.recordAction(at, who, timeline.ActionResend, copied)
}

const sentAsCopy = "sent as the copy "

// copyDetail describes a copy for the audit trail.
func copyDetail(id string, plan *historyv1.CopyPlan) string {
	switch {
	case len(plan.GetMissing()) > 0:
		return sentAsCopy + id + ", which lacks a correction"
	case plan.GetCorrected():
		return sentAsCopy + id + ", with the correction"
	}
	return sentAsCopy + id
}

// EraseHistory implements management.Source. Neither the log nor the audit trail repeats the key or the id.
func (s *historyHandler) EraseHistory(ctx context.Context, request *historyv1.EraseHistoryRequest) (_ *historyv1.EraseHistoryResponse, err error) {
	if (request.Key == "") == (request.MessageId == "") {
		return nil, historyError(fmt.Errorf("%w: want either a business key or the id of a message", history.ErrInvalid))
	}
	if s.uplink != nil && !s.uplink.MayErase() {
		return nil, status.Error(codes.FailedPrecondition, "worker.token.file has no token with the role administrator; erase on a node that is not a worker")
	}
	s.logCommand(request.Who, "history erase")
	end := s.trail.Begin(ctx, change(request.Who, "history erase"))
	defer func() { end(err == nil, erasureReason(err)) }()
	warnings := []string{"a worker cannot erase values from the audit trail; repeat this on a node that is not a worker"}
	var ids []string
	if s.uplink == nil {
		s.trail.Sync(ctx) // entries that this node lacks may link the key to a message
		if ids, err = s.eraseAudit(ctx, request); err != nil {
			return nil, historyError(err)
		}
		warnings = s.trail.Sync(ctx)
	}
	if s.history == nil {
		return nil, status.Error(codes.FailedPrecondition, status.Convert(errNoHistory).Message()+"; only the audit trail was searched")
	}
	response, err := s.history.Erase(ctx, request)
	if err == nil && (!slices.ContainsFunc(response.Warnings, history.IsUnconfirmed) || s.uplink != nil) { // otherwise they name the same nodes
		response.Warnings = append(response.Warnings, warnings...)
	}
	if err == nil && slices.ContainsFunc(ids, func(id string) bool { return s.keepsReply(ctx, id) }) {
		response.Warnings = append(response.Warnings, "the mirror keeps the reply to an erased request for its repeats, until cachesync.dedupe.time has passed")
	}
	if err == nil {
		response.Warnings = slices.Concat(response.Warnings, unfinishedWarning(s.engine.Adapter(), ids), queuedWarning(s.engine.Adapter(), ids))
		response.Warnings = append(response.Warnings, listedWarning(s.engine.Adapter(), request.Key)...)
	}
	return response, historyError(err)
}

// erasureReason is reasonOf for an erasure. The refusal of a key or an id would quote what was to be erased.
func erasureReason(err error) string {
	if code := status.Code(err); code == codes.InvalidArgument || code == codes.NotFound {
		return "the key or the id was not accepted"
	}
	return reasonOf(err)
}

// unfinishedWarning names the erased messages that are still in flight. Only the master has them at hand.
func unfinishedWarning(a *adapter.Adapter, erased []string) []string {
	const named = 10
	ids := a.Unfinished(erased)
	if len(ids) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%d of the erased messages are unfinished, and are recorded again when they continue; bootstrap inflight drop "+
		"discards one: %s", len(ids), strings.Join(ids[:min(len(ids), named)], " "))}
}

// keepsReply reports whether the mirror is known to have the content of the reply to a finished message.
func (s *historyHandler) keepsReply(ctx context.Context, id string) bool {
	plugin, up := s.node.Host().Mirror().Plugin()
	keeper, keeps := plugin.(contract.ReceiptKeeper)
	if !up || !keeps {
		return false
	}
	receipt, err := keeper.Receipt(ctx, id)
	return err == nil && record.Receipt(receipt).KeepsContent()
}

func historyError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, history.ErrInvalid):
		return status.Error(codes.InvalidArgument, Text(err.Error()))
	case errors.Is(err, history.ErrNotFound):
		return status.Error(codes.NotFound, Text(err.Error()))
	}
	return status.Error(codes.Unknown, Text(err.Error()))
}

// recordAction adds the action of an operator to the history of a message. at is when the command began.
func (s *historyHandler) recordAction(at time.Time, who, action, id string) {
	s.recordRelatedAction(at, who, action, id, "")
}

func (s *historyHandler) recordRelatedAction(at time.Time, who, action, id, related string) {
	if s.history == nil {
		return
	}
	var term string
	if role := s.node.Host().Role(); !role.Term.IsZero() {
		term = role.Term.String()
	}
	s.history.Action(at, term, cmp.Or(who, "unknown"), action, id, related)
}

// HistoryPeers implements history.Cluster.
func (s *historyHandler) HistoryPeers(ctx context.Context) (alive, down []string) {
	if s.uplink != nil {
		if master := s.uplink.Master(); master != "" {
			alive = []string{master}
		}
		return alive, nil
	}
	election, up := s.node.Host().Failover()
	if !up {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, othersTimeout)
	defer cancel()
	elected, err := election.Status(ctx)
	if err != nil {
		return nil, nil
	}
	for _, p := range elected.Proto().GetPeers() {
		switch {
		case p.Witness:
		case Hears(p, int64(s.patience)):
			alive = append(alive, p.NodeId)
		default:
			down = append(down, p.NodeId)
		}
	}
	return alive, down
}

// Leads implements history.Mirror.
func (s *historyHandler) Leads() (term string, leads bool) {
	if _, err := s.workingAdapter(); err != nil || s.uplink != nil {
		return "", false
	}
	if role := s.node.Host().Role(); !role.Term.IsZero() {
		term = role.Term.String()
	}
	return term, true
}

// Counts implements history.Mirror.
func (s *historyHandler) Counts() history.Counts {
	if a, err := s.workingAdapter(); err == nil {
		return a
	}
	return nil
}

// WaitsAs implements history.Mirror.
func (s *historyHandler) WaitsAs(id string) ports.Outcome {
	a, err := s.workingAdapter()
	if err != nil {
		return ""
	}
	switch f, found := a.Flight(id); {
	case !found || !f.WaitsForOperator():
		return ""
	case f.Activity == adapter.ActivityFailed:
		return ports.OutcomeFailed
	}
	return ports.OutcomeHeld
}

// FinishedMessages implements history.Mirror.
func (s *historyHandler) FinishedMessages(ctx context.Context, ids []string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	finished, _, err := s.node.Host().Mirror().Finished(ctx, ids, contract.HeldMessages{})
	if errors.Is(err, host.ErrNoMirror) {
		return nil, nil
	}
	return finished, err
}

// ExchangeHistory implements history.Cluster.
func (s *historyHandler) ExchangeHistory(ctx context.Context, node string, request *historyv1.ExchangeRequest) (*historyv1.ExchangeResponse, error) {
	request.UploadOnly = s.uplink != nil
	// A forwarded resend fetches the latest records too. An exchange causes no further request, so this cannot loop.
	response, err := askNode[*historyv1.ExchangeResponse](context.WithValue(ctx, forwardedKey{}, nil), s.router, node, request)
	if err != nil {
		return nil, errors.New(Text(status.Convert(err).Message()))
	}
	return response, nil
}

func (s *historyHandler) exchangeHistory(ctx context.Context, request *historyv1.ExchangeRequest) (*historyv1.ExchangeResponse, error) {
	return s.history.Exchange(ctx, request)
}
