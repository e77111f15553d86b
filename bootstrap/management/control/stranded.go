package control

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// A failed message is stranded if a standby's disk has it and the mirror does not, for example after all nodes were restarted with the mirror
// in memory. The standby offers such a message to the master, which adopts it: from then on it is listed, counted and retried like any other.
// The standby keeps its copy until the mirror proves that the message is finished. What the master cannot adopt is reported as a warning.

const (
	// offerTimeout limits the transfer of one message.
	offerTimeout = 30 * time.Second
	// offerRetryInterval is the pause after an offer has failed.
	offerRetryInterval = 10 * time.Second
	// maxNamedMessages is how many ids a warning lists.
	maxNamedMessages = 20
)

// strandedHandler transfers failed messages to the master.
type strandedHandler struct {
	*router
	offers    offers
	adoptions adoptions
}

// offers is the standby's side of the transfer.
type offers struct {
	// warning describes the messages that the master lacks; nil or empty if there are none.
	warning atomic.Pointer[string]

	// Only OfferFailed uses the following fields. They are reset in each term.
	term contract.Term
	// accepted are the messages that the master has confirmed, although the mirror may lack them.
	accepted map[string]bool
	// lastError is why the last offer failed. No message is offered before retryAt.
	lastError error
	retryAt   time.Time
}

// adoptions is the master's side of the transfer.
type adoptions struct {
	// adopting serializes the offers of all standbys.
	adopting sync.Mutex
	// ids has a key for each adopted message.
	ids sync.Map
}

// StrandedWarning describes the failed messages on this node's disk that the master lacks. It is empty if there are none.
func (s *strandedHandler) StrandedWarning() string {
	if warning := s.offers.warning.Load(); warning != nil {
		return *warning
	}
	return ""
}

// OfferFailed offers stranded messages to the master. compare removes the finished messages from this node's store, and returns those
// that the mirror does not hold for an operator. OfferFailed is called periodically, and the calls must not overlap.
func (s *strandedHandler) OfferFailed(ctx context.Context, compare func(context.Context) []string) {
	ids, master := compare(ctx), s.otherMaster()
	var warning string
	if len(ids) > 0 && master != "" {
		if left, err := s.offer(ctx, master, ids, compare); len(left) > 0 {
			warning = s.describeStranded(left, err)
		}
	}
	if before := s.offers.warning.Swap(&warning); warning != "" && (before == nil || *before != warning) && ctx.Err() == nil {
		s.log.Warn(warning)
	}
}

// offer returns the messages that remain stranded, and why.
func (s *strandedHandler) offer(ctx context.Context, master string, ids []string, compare func(context.Context) []string) (left []string, err error) {
	listing, cancel := context.WithTimeout(ctx, mirrorListTimeout)
	defer cancel()
	table, err := s.node.Host().Mirror().InFlight(listing, "")
	switch {
	case errors.Is(err, host.ErrNoMirror):
		return ids, err
	case err != nil, !table.State.InSync:
		return nil, nil // only a mirror in sync shows what the master lacks, and the status reports a mirror that is not
	}
	o := &s.offers
	if term := table.State.Position.Term; term != o.term || o.accepted == nil {
		o.term, o.accepted, o.retryAt = term, map[string]bool{}, time.Time{}
	}
	mirrored := map[string]bool{}
	for i := range table.Entries {
		mirrored[table.Entries[i].MessageID] = true
	}
	paused := time.Now().Before(o.retryAt)
	// The comparison is repeated after the listing, so that it removes every message that is absent from the table because it is finished.
	for _, id := range compare(ctx) {
		if mirrored[id] || o.accepted[id] {
			continue
		}
		if !paused {
			err := s.offerOne(ctx, master, id)
			if err == nil {
				o.accepted[id] = true
				continue
			}
			if status.Code(err) == codes.FailedPrecondition { // the master is starting or draining
				return nil, nil
			}
			o.lastError, o.retryAt = err, time.Now().Add(offerRetryInterval)
			paused = status.Code(err) != codes.Aborted // any other error applies to all messages
		}
		left = append(left, id)
	}
	return left, o.lastError
}

// offerOne sends one message to the master. An error that concerns only this message has the code Aborted.
func (s *strandedHandler) offerOne(ctx context.Context, master, id string) error {
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	store, err := s.engine.FailedStore()
	if err != nil {
		return err
	}
	f, err := store.Get(ctx, id)
	switch {
	case errors.Is(err, ports.ErrNoSuchFailed): // an operator has deleted its folder
		return nil
	case err != nil:
		return status.Error(codes.Aborted, err.Error())
	case len(f.Payload) > contract.MaxPayload:
		return status.Errorf(codes.Aborted, "a message has %d bytes, and the mirror takes at most %d", len(f.Payload), contract.MaxPayload)
	}
	_, err = askNode[*controlv1.AdoptFailedResponse](ctx, s.router, master, &controlv1.AdoptFailedRequest{
		Message: failedProto(adapter.FailedMessage{Failed: &f}), Payload: f.Payload, Receipt: []byte(f.Receipt),
	})
	return err
}

func (s *strandedHandler) describeStranded(ids []string, cause error) string {
	slices.Sort(ids)
	named := strings.Join(ids[:min(len(ids), maxNamedMessages)], ", ")
	if len(ids) > maxNamedMessages {
		named += ", ..."
	}
	return Text(fmt.Sprintf("node %s has %d failed messages that the master lacks (%s), and cannot transfer them: %s; to retry or drop them, "+
		"run bootstrap handover %s first", s.nodeID, len(ids), named, status.Convert(cause).Message(), ShellWord(s.nodeID)))
}

// adoptFailed serves the offer of a standby. It succeeds if this master has the message afterwards, or if the message is done.
func (s *strandedHandler) adoptFailed(ctx context.Context, request *controlv1.AdoptFailedRequest) (*controlv1.AdoptFailedResponse, error) {
	if request.FromAllNodes {
		return s.adoptFromAllNodes(ctx, request)
	}
	s.adoptions.adopting.Lock()
	defer s.adoptions.adopting.Unlock()
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	m := request.GetMessage()
	if m.GetMessageId() == "" || ports.IsMark(m.MessageId) {
		return nil, status.Error(codes.Aborted, "the offered message has no valid id")
	}
	if _, inFlight := a.Flight(m.MessageId); inFlight {
		return &controlv1.AdoptFailedResponse{}, nil
	}
	if _, err := a.FailedMessage(ctx, m.MessageId); err == nil {
		return &controlv1.AdoptFailedResponse{}, nil
	}
	adopted, err := s.node.Host().AdoptFailed(ctx, offered(request))
	switch {
	case errors.Is(err, adapter.ErrNotRunning):
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	case err != nil:
		return nil, status.Error(codes.Aborted, err.Error())
	case adopted:
		s.adoptions.ids.Store(m.MessageId, true)
		s.log.Warn("a failed message from the disk of another node was adopted", "message-id", m.MessageId, "workflow", m.Workflow)
	}
	return &controlv1.AdoptFailedResponse{}, nil
}

// offered returns the message of a request.
func offered(request *controlv1.AdoptFailedRequest) ports.Failed {
	m := request.Message
	return ports.Failed{
		MessageID: m.MessageId, Channel: m.Channel, Workflow: m.Workflow, Step: m.Step, ErrorStep: m.ErrorStep, Error: m.Error, Attempts: int(m.Attempts),
		Received: fromUnixNano(m.ReceivedUnixNano), Failed: fromUnixNano(m.FailedUnixNano), Payload: request.Payload, Receipt: string(request.Receipt),
	}
}

// warning warns about the adopted messages in a list. It is empty if there are none.
func (a *adoptions) warning(list []adapter.FailedMessage) string {
	adopted := map[string]bool{}
	for id := range a.ids.Range {
		adopted[id.(string)] = true
	}
	var ids []string
	for i := range list {
		if len(adopted) > 0 && adopted[list[i].MessageID] {
			ids = append(ids, list[i].MessageID)
		}
	}
	if len(ids) == 0 {
		return ""
	}
	return fmt.Sprintf("%d of them, %s for one, were only on the disk of another node: a master may have finished them while that node was down, so "+
		"ask their receivers before you retry them", len(ids), ids[0])
}

// strandedWarnings returns the warnings of all nodes about stranded messages.
func (s *strandedHandler) strandedWarnings(ctx context.Context) (warnings []string) {
	own := s.node.OwnStatus(ctx)
	warnings = append(warnings, own.StrandedFailed)
	for _, other := range s.othersStatus(ctx, own) {
		warnings = append(warnings, other.GetStatus().GetStrandedFailed())
	}
	return slices.DeleteFunc(warnings, func(warning string) bool { return warning == "" })
}

// HandOver gives the master a message that has failed in a workflow with nodes: all. It implements adapter.HandOver.
func (s *strandedHandler) HandOver(ctx context.Context, f ports.Failed) error {
	if len(f.Payload) > contract.MaxPayload {
		return fmt.Errorf("it has %d bytes, and at most %d can be sent to the master", len(f.Payload), contract.MaxPayload)
	}
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	_, err := toMaster(ctx, s.router, &controlv1.AdoptFailedRequest{
		FromAllNodes: true, Payload: f.Payload, Receipt: []byte(f.Receipt),
		Message: &controlv1.FailedMessage{
			MessageId: f.MessageID, Channel: f.Channel, Workflow: f.Workflow, ErrorStep: f.ErrorStep, Error: Text(f.Error), Attempts: uint32(f.Attempts),
			ReceivedUnixNano: unixNano(f.Received), FailedUnixNano: unixNano(f.Failed),
		},
	}, s.adoptFromAllNodes)
	if err != nil {
		return errors.New("hand it to the master: " + status.Convert(err).Message())
	}
	return nil
}

func (s *strandedHandler) adoptFromAllNodes(ctx context.Context, request *controlv1.AdoptFailedRequest) (*controlv1.AdoptFailedResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	if id := request.GetMessage().GetMessageId(); id == "" || ports.IsMark(id) {
		return nil, status.Error(codes.Aborted, "the message has no valid id")
	}
	if err := a.Adopt(ctx, offered(request)); err != nil {
		return nil, status.Error(codes.Aborted, Text(err.Error()))
	}
	return &controlv1.AdoptFailedResponse{}, nil
}
