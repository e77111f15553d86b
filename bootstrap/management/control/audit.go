package control

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/audit"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/bootstrap/management"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/internal/stabletext"
	auditv1 "github.com/understudy-ha/understudy/proto/gen/understudy/audit/v1"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// Every command that changes something calls audit, on the node that makes the change and before it does so.

// AuditFolder has the audit trail. It is in the data folder.
const AuditFolder = "audit"

func (s *Service) newTrail(cfg *config.Config) *audit.Trail {
	return audit.New(audit.Options{
		Dir: filepath.Join(cfg.DataDir, AuditFolder), Node: s.nodeID, MaxAge: cfg.AuditMaxAge, Log: s.log, UploadOnly: len(cfg.Worker.URLs) > 0,
		Peers: func(ctx context.Context) []string {
			alive, _ := s.HistoryPeers(ctx)
			return alive
		},
		Ask: func(ctx context.Context, node string, request *auditv1.ExchangeAuditRequest) (*auditv1.ExchangeAuditResponse, error) {
			// A forwarded change is copied too. An exchange causes no further request, so this cannot loop.
			response, err := askNode[*auditv1.ExchangeAuditResponse](context.WithValue(ctx, forwardedKey{}, nil), s.router, node, request)
			if err != nil {
				return nil, errors.New(Text(status.Convert(err).Message()))
			}
			return response, nil
		},
	})
}

// RunAudit maintains the audit trail until ctx ends.
func (s *Service) RunAudit(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { s.completeAudit(ctx) })
	s.trail.Run(ctx)
}

// ListAudit implements management.Source.
func (s *Service) ListAudit(ctx context.Context, request *auditv1.ListAuditRequest) (*auditv1.ListAuditResponse, error) {
	return s.trail.List(ctx, request)
}

func (s *Service) exchangeAudit(ctx context.Context, request *auditv1.ExchangeAuditRequest) (*auditv1.ExchangeAuditResponse, error) {
	return s.trail.Exchange(ctx, request)
}

// RestartPlugin implements management.Source.
func (s *Service) RestartPlugin(ctx context.Context, request *controlv1.RestartPluginRequest) (_ *controlv1.RestartPluginResponse, err error) {
	defer s.audit(ctx, change(request.Who, "plugins restart "+ShellWord(request.Name)))(&err)
	return s.node.RestartPlugin(ctx, request)
}

var _ management.RefusalAuditor = (*Service)(nil)

// AuditRefusal implements management.RefusalAuditor.
func (s *router) AuditRefusal(ctx context.Context, who, command, reason string) {
	end := s.trail.Begin(ctx, change(who, command))
	end(false, auditText("refused: "+reason))
}

// audit records a change that is about to be made. end records its outcome; it takes a pointer so that it can be deferred.
func (s *router) audit(ctx context.Context, entry *auditv1.Entry) (end func(*error)) {
	ended := s.trail.Begin(ctx, entry)
	return func(err *error) { ended(*err == nil, reasonOf(*err)) }
}

// change describes a change. Erasure does not cover command, so that must contain nothing from a message.
func change(who, command string, messages ...*auditv1.Subject) *auditv1.Entry {
	return &auditv1.Entry{Who: cmp.Or(auditText(who), "an unnamed operator"), Command: auditText(command), Messages: messages}
}

// auditText bounds a text from a request, so that the entry of the largest batch can be sent to other nodes.
func auditText(text string) string { return Text(redact.Shorten(text, 500)) }

// auditID returns a message id as the trail has it. One that had to be changed gets its hash, so that it differs from all others.
func auditID(id string) string {
	if text := auditText(id); text != id {
		return fmt.Sprintf("%s %016x", text, ports.ErasureHash(id))
	}
	return id
}

// messageChange describes a change of one message.
func (s *historyHandler) messageChange(ctx context.Context, who, command, id, reason string) *auditv1.Entry {
	entry := change(who, command, s.subjects(ctx, id)...)
	entry.Reason = auditText(reason)
	return entry
}

// subjects describes messages with their business keys, so that an erasure finds an entry when neither the message nor its history is
// left. The keys of a waiting message itself are only hashed, because they may already have been erased.
func (s *historyHandler) subjects(ctx context.Context, ids ...string) []*auditv1.Subject {
	subjects := s.recordedSubjects(ctx, ids...)
	if a := s.engine.Adapter(); a != nil {
		tracks := false
		for c := range s.engine.Config().Specs {
			tracks = tracks || c.Track != nil
		}
		for i, id := range ids {
			if len(ids) > 1 && (len(subjects[i].Keys) > 0 || !tracks) {
				continue // a batch reads no more messages than necessary
			}
			if m, err := a.FailedMessage(ctx, id); err == nil {
				subjects[i].Hashes = a.KeyHashes(m.Failed)
			}
		}
	}
	return subjects
}

// recordedSubjects describes messages as far as the history has them.
func (s *historyHandler) recordedSubjects(ctx context.Context, ids ...string) []*auditv1.Subject {
	summaries, subjects := s.history.WholeSummaries(ctx, ids), make([]*auditv1.Subject, len(ids))
	s.history.AddInheritedKeys(ctx, nil, slices.Collect(maps.Values(summaries))...)
	for i, id := range ids {
		subject := &auditv1.Subject{MessageId: auditID(id), ParentId: auditID(summaries[id].GetOriginalId())}
		if part, is := record.ParsePartID(id); is {
			subject.ParentId = auditID(part.Parent)
		}
		for _, key := range summaries[id].GetKeys() {
			for _, value := range key.Values {
				subject.Keys = append(subject.Keys, key.Name+"="+value)
			}
		}
		subjects[i] = subject
	}
	return subjects
}

// editChange describes an edit of a failed message that has this payload so far.
func (s *failedHandler) editChange(ctx context.Context, request *controlv1.EditFailedRequest, payload []byte) *auditv1.Entry {
	entry := s.records.messageChange(ctx, request.Who, commandEdit, request.MessageId, "")
	if parts, _ := failedstore.Parts(payload); int64(request.Part) < int64(len(parts)) { // otherwise the edit fails
		entry.Edits = []*auditv1.Edit{audit.Difference(request.Part, parts[request.Part].Content, request.Content)}
		parts[request.Part].Content = request.Content
		entry.Id, entry.Messages[0].Evidence = editID(request.MessageId, parts), editEvidence(int(request.Part), request.Content)
	}
	return entry
}

// AuditFileEdit records that the files of a failed message have been edited, unless that edit is already in the trail.
func (s *failedHandler) AuditFileEdit(ctx context.Context, f *ports.Failed) {
	parts, _ := failedstore.Parts(f.Payload) // the store has just encoded it
	s.trail.Detected(ctx, editID(f.MessageID, parts), func() *auditv1.Entry {
		entry := change(timeline.FileEditor, commandEdit, s.records.recordedSubjects(ctx, f.MessageID)...)
		if a := s.engine.Adapter(); a != nil {
			entry.Messages[0].Hashes = a.KeyHashes(f)
		}
		contents := make([][]byte, len(parts))
		for i, part := range parts {
			contents[i] = part.Content
		}
		entry.Edits = audit.Contents(contents)
		return entry
	})
}

// editID identifies an edit by its result. The engine reports the edits of EditFailed too, and reports each edit again in later terms.
func editID(messageID string, parts []failedstore.Part) uint64 {
	hash := sha256.New()
	for _, part := range parts {
		hash.Write(stabletext.Appendf(nil, "%q %x %q\n", messageID, sha256.Sum256(part.Content), part.Metadata))
	}
	return binary.BigEndian.Uint64(hash.Sum(nil))
}

// eraseAudit erases the values of messages from this node's audit trail, and returns their ids. It comes before the erasure of the
// history, which has the ids of the messages with a key.
func (s *historyHandler) eraseAudit(ctx context.Context, request *historyv1.EraseHistoryRequest) (ids []string, err error) {
	names := []string{cmp.Or(request.Key, auditID(request.MessageId))}
	if s.history == nil {
		return nil, s.trail.Erase(ctx, names...)
	}
	search := &historyv1.SearchHistoryRequest{ParentId: request.MessageId, Limit: 1000}
	if request.Key != "" {
		search.Keys = []string{request.Key}
	} else {
		ids = []string{request.MessageId}
	}
	for {
		found, err := s.history.Search(ctx, search)
		if err != nil {
			return nil, err
		}
		for _, m := range found.Messages {
			ids, names = append(ids, m.MessageId), append(names, auditID(m.MessageId))
		}
		if search.Cursor = found.Cursor; found.Cursor == "" {
			break
		}
	}
	heirs, err := s.history.Descendants(ctx, ids) // their entries have inherited keys
	if err != nil {
		return nil, err
	}
	for _, id := range heirs {
		names = append(names, auditID(id))
	}
	return ids, s.trail.Erase(ctx, names...)
}
