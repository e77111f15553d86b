package jetstream

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/fencing"
	"github.com/understudy-ha/understudy/plugins/component"
)

// ErrFenced is returned for a produce of a term that is older than the newest one that the stream has seen.
var ErrFenced = fmt.Errorf("%w, which has written to this stream", component.ErrFenced)

// codeSequencePending is the error code of a replicated stream that is just deciding about another message with the same
// condition.
const codeSequencePending jetstream.ErrorCode = 10164

// headerTerms has the fencing.Terms, in the form of the query of a URL.
const headerTerms = "Understudy-Terms"

// fence lets only the newest term that a stream has seen publish to it.
//
// The last message of the fence's subject is the newest term. A master puts its own there, on the condition that the last message is still
// the one it has read (Nats-Expected-Last-Subject-Sequence), and then publishes each message on the condition that its own term is still
// the last one there (and Nats-Expected-Last-Subject-Sequence-Subject). The server checks the condition as it stores the message, so an old
// master cannot freeze between the check and the write. This is what NATS's key-value buckets call a compare with the revision.
//
// The terms of all clusters are in a header of that message, whose content is their common term; see package fencing. When another cluster
// replaces the message, a master finds its own term in the new one, and continues with that.
//
// A stream with limits may have removed the newest term. So a node that has put a term there asks whether it still leads before it relies
// on that: an older master that wakes up finds the fence empty, and is stopped by its own gate.
//
// A replicated stream decides about one message with the same condition at a time, so messages go one by one.
type fence struct {
	subject string

	mu sync.Mutex // locked during a publish
	// term is the term that this producer put there last, at sequence; "" before the first. sequence is 0 once that has been replaced.
	// Guarded by mu.
	term     string
	sequence uint64
	// put is when that was, newest the newest sequence of the stream since then, and written how many bytes went there from here.
	// Guarded by mu.
	put     time.Time
	newest  uint64
	written int64
}

func newFence(subject string) *fence { return &fence{subject: subject} }

// evicts names the limits by which a stream removes its oldest messages, "" for none.
func evicts(found *jetstream.StreamConfig) string {
	var limits []string
	if found.MaxAge > 0 {
		limits = append(limits, fmt.Sprint("max_age ", found.MaxAge))
	}
	if found.MaxMsgs > 0 && found.Discard == jetstream.DiscardOld {
		limits = append(limits, fmt.Sprint("max_msgs ", found.MaxMsgs))
	}
	if found.MaxBytes > 0 && found.Discard == jetstream.DiscardOld {
		limits = append(limits, fmt.Sprint("max_bytes ", found.MaxBytes))
	}
	return strings.Join(limits, ", ")
}

// ages reports whether the term's message is approaching a retention limit of the stream, so that the term must be published again.
func (f *fence) ages(found *jetstream.StreamConfig) bool {
	old := found.Discard == jetstream.DiscardOld
	return found.MaxAge > 0 && time.Since(f.put) >= found.MaxAge/2 ||
		old && found.MaxMsgs > 0 && f.newest-f.sequence >= uint64(max(found.MaxMsgs/2, 1)) ||
		old && found.MaxBytes > 0 && f.written >= found.MaxBytes/4
}

// attempts is how often the newest term is looked at for one publish.
const attempts = 5

// publish publishes a message, fenced if there is a fence and the message has a term: nodes without an election have none.
func (f *fence) publish(
	ctx context.Context, js jetstream.JetStream, stream jetstream.Stream, msg *nats.Msg, term string,
) (*jetstream.PubAck, error) {
	options := []jetstream.PublishOpt{jetstream.WithExpectStream(stream.CachedInfo().Config.Name), jetstream.WithRetryAttempts(0)}
	if f.subject == "" || term == "" {
		return js.PublishMsg(ctx, msg, options...)
	}
	if msg.Subject == f.subject {
		return nil, unfit("subject %s is that of the fence", msg.Subject)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for try := 1; ; try++ {
		if f.sequence != 0 && f.ages(&stream.CachedInfo().Config) {
			f.term = ""
		}
		if err := f.enter(ctx, js, stream, term); err != nil {
			return nil, fmt.Errorf("fence %s: %w", f.subject, err)
		}
		ack, err := js.PublishMsg(ctx, msg, append(options, jetstream.WithExpectLastSequenceForSubject(f.sequence, f.subject))...)
		if err == nil {
			f.newest, f.written = max(f.newest, ack.Sequence), f.written+int64(msg.Size())
			return ack, nil
		}
		if !wrongSequence(err) {
			return nil, err
		}
		f.sequence = 0
		if try == attempts {
			return nil, fmt.Errorf("fence %s changes again and again: %w", f.subject, err)
		}
	}
}

// enter puts a term on the fence, unless a newer one is there.
func (f *fence) enter(ctx context.Context, js jetstream.JetStream, stream jetstream.Stream, text string) error {
	if f.term == text && f.sequence != 0 {
		return nil
	}
	mine, err := component.ParseTerm(text)
	if err != nil {
		return unfit("%v", err)
	}
	cluster := fencing.ClusterOf(ctx)
	for try := 1; ; try++ {
		sequence, terms, err := f.last(ctx, stream)
		switch found := terms.Newest(cluster); {
		case err != nil:
			return err
		case found == mine && (f.term == text || evicts(&stream.CachedInfo().Config) == ""):
			if err := component.HostFrom(ctx).Leads(); err != nil {
				return err // this node may have put its term there after the stream had removed a newer one
			}
			f.term, f.sequence, f.newest = text, sequence, max(f.newest, sequence)
			return nil
		case mine.Less(found):
			return &component.FencedError{By: found,
				Err: fmt.Errorf("%w: its term is %s, that of this produce %s", ErrFenced, found, mine)}
		}
		terms[cluster] = mine
		ack, err := js.PublishMsg(ctx, f.message(terms), jetstream.WithRetryAttempts(0), jetstream.WithExpectLastSequencePerSubject(sequence),
			jetstream.WithExpectStream(stream.CachedInfo().Config.Name))
		if err == nil {
			if err := component.HostFrom(ctx).Leads(); err != nil {
				return err // a newer master finds an older term, and replaces it
			}
			f.term, f.sequence, f.newest, f.put, f.written = text, ack.Sequence, ack.Sequence, time.Now(), 0
			return nil
		}
		// Another write came first, maybe our own, whose answer was lost.
		if !wrongSequence(err) || try == attempts {
			return fmt.Errorf("put term %s there: %w", text, err)
		}
	}
}

func (f *fence) message(terms fencing.Terms) *nats.Msg {
	common, all := terms.Newest(fencing.Unnamed).String(), url.Values{}
	for cluster, term := range terms {
		all.Set(string(cluster), term.String())
	}
	return &nats.Msg{Subject: f.subject, Data: []byte(common), Header: nats.Header{HeaderTerm: {common}, headerTerms: {all.Encode()}}}
}

// last returns the sequence of the fence's last message, or 0, and its terms.
func (f *fence) last(ctx context.Context, stream jetstream.Stream) (uint64, fencing.Terms, error) {
	msg, err := stream.GetLastMsgForSubject(ctx, f.subject)
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return 0, fencing.Terms{}, nil
	}
	if err != nil {
		return 0, nil, err
	}
	found, err := component.ParseTerm(string(msg.Data))
	if err != nil {
		return 0, nil, unfit("it contains no term (%v): use a subject that nothing else writes to", err)
	}
	terms := fencing.Terms{}
	all, _ := url.ParseQuery(msg.Header.Get(headerTerms)) // only message writes it
	for cluster := range all {
		terms[fencing.Cluster(cluster)], _ = component.ParseTerm(all.Get(cluster))
	}
	terms.AddCommon(found)
	return msg.Sequence, terms, nil
}

func wrongSequence(err error) bool {
	var answer *jetstream.APIError
	return errors.As(err, &answer) && answer.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequence
}

// covered reports whether one of the patterns takes a subject.
func covered(subject string, patterns []string) bool {
	for _, pattern := range patterns {
		if matches(strings.Split(subject, "."), strings.Split(pattern, ".")) {
			return true
		}
	}
	return false
}

func matches(subject, pattern []string) bool {
	for i, token := range pattern {
		switch {
		case token == ">":
			return len(subject) > i
		case i >= len(subject), token != "*" && token != subject[i]:
			return false
		}
	}
	return len(subject) == len(pattern)
}
