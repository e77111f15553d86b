package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/nats/connection"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

// The headers of a message of the stream. Its body is a record or a part of one.
const (
	termHeader     = "Understudy-Term"
	restartsHeader = "Understudy-Restarts" // only if there were any
	partHeader     = "Understudy-Part"     // first, middle or last, if the record has several
)

// frameLimit bounds the body of a message in bytes, also where the servers would take larger ones: a large message holds up others.
const frameLimit = 512 << 10

// headerRoom is what the headers of a message take of the servers' max_payload.
const headerRoom = 2 << 10

// server is the stream on NATS JetStream.
type server struct {
	config config
	log    *slog.Logger
	conn   *connection.Conn
	// answering counts the answers to other nodes that are being made.
	answering sync.WaitGroup

	mu sync.Mutex // guards the fields below
	// replicas is how many servers keep the stream, room how many bytes it may have, and maxMessage how many each message; 0 if that is not
	// limited. They are known once the stream was found.
	replicas   int
	room       int64
	maxMessage int
	// accountRoom is the last result of quota.
	accountRoom int64
}

// connect begins to connect. That no server answers is no error.
func connect(c config, client string, log *slog.Logger) (stream, error) {
	return newServer(c, client, log)
}

func newServer(c config, client string, log *slog.Logger) (*server, error) {
	conn, err := c.connection.Connect(client, c.beat, log, func(err error) {
		log.Warn("the mirror has lost its connection to NATS, trying again", "error", err)
	})
	if err != nil {
		return nil, err
	}
	return &server{config: c, log: log, conn: conn}, nil
}

// The codes of errors of the servers for which the user can do something.
const (
	// replicasNotSupported: a server that stands alone is asked for more than one replica.
	replicasNotSupported = 10074
	// maxBytesRequired: the account wants a limit for each stream.
	maxBytesRequired = 10113
)

// find returns the stream with its present state, and makes it if it is not there.
func (s *server) find(ctx context.Context) (jetstream.Stream, error) {
	name := s.config.stream
	found, err := s.conn.JetStream().Stream(ctx, name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		found, err = s.conn.JetStream().CreateStream(ctx, jetstream.StreamConfig{
			Name: name, Subjects: []string{s.config.subject}, Description: "messages in flight of a cluster of Understudy",
			Storage: jetstream.FileStorage, Replicas: s.config.replicas, Discard: jetstream.DiscardNew,
		})
		if errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) { // another node was quicker
			found, err = s.conn.JetStream().Stream(ctx, name)
		}
	}
	if err != nil {
		return nil, s.explain(err)
	}
	config := found.CachedInfo().Config
	if err := checkStream(config); err != nil {
		return nil, err
	}
	room := max(0, config.MaxBytes)
	if quota := s.quota(ctx, found.CachedInfo()); quota > 0 && (room == 0 || quota < room) {
		room = quota
	}
	s.mu.Lock()
	known := s.replicas
	s.replicas, s.room, s.maxMessage = config.Replicas, room, max(0, int(config.MaxMsgSize))
	s.mu.Unlock()
	if known == 0 && config.Replicas < s.config.replicas {
		s.log.Warn("the mirror's stream has fewer replicas than nats.replicas says; nats stream edit "+name+" --replicas changes that",
			"stream", name, "replicas", config.Replicas, "wanted", s.config.replicas)
	}
	return found, nil
}

// explain adds to an error of the servers what to do about it.
func (s *server) explain(err error) error {
	var refusal *jetstream.APIError
	if !errors.As(err, &refusal) {
		return err
	}
	switch refusal.ErrorCode {
	case replicasNotSupported:
		return fmt.Errorf("%w: this server is not in a cluster; set nats.replicas=1 if the loss of one server may stop the work", err)
	case maxBytesRequired:
		return fmt.Errorf("%w: make it with nats stream add %s --subjects=%s --storage=file --replicas=%d --discard=new --max-bytes=10GB --defaults",
			err, s.config.stream, s.config.subject, s.config.replicas)
	}
	return err
}

// checkStream refuses a stream that an administrator has made, if it drops messages by itself.
func checkStream(c jetstream.StreamConfig) error {
	switch {
	case c.Retention != jetstream.LimitsPolicy:
		return fmt.Errorf("its retention is %v, so that messages in flight would be lost; delete it, and it is recreated", c.Retention)
	case c.MaxAge > 0 || c.MaxMsgsPerSubject > 0 || (c.MaxMsgs > 0 || c.MaxBytes > 0) && c.Discard != jetstream.DiscardNew:
		return errors.New("it drops old messages automatically, so that messages in flight would be lost; delete it, and it is recreated, or take its limits away")
	}
	return nil
}

// end implements stream.
func (s *server) end(ctx context.Context) (place end, err error) {
	err = s.conn.Do(ctx, func(ctx context.Context) error {
		found, err := s.find(ctx)
		if err != nil {
			return fmt.Errorf("stream %s: %w", s.config.stream, err)
		}
		info := found.CachedInfo()
		place = end{
			Place: streamlog.Place{First: info.State.FirstSeq, Sequence: info.State.LastSeq}, created: info.Created,
			bytes: int64(info.State.Bytes),
		}
		last, err := found.GetLastMsgForSubject(ctx, s.config.subject)
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("stream %s: read its last message: %w", s.config.stream, err)
		}
		place.Sequence, place.Term = last.Sequence, parseTerm(last.Header.Get(termHeader))
		place.Restarts, _ = strconv.ParseUint(last.Header.Get(restartsHeader), 10, 64)
		return nil
	})
	return place, err
}

// parseTerm reads what cluster.Term.String has written. It is zero for a message of another program.
func parseTerm(text string) cluster.Term {
	number, node, _ := strings.Cut(text, ":")
	n, err := strconv.ParseUint(number, 10, 64)
	if err != nil || node == "" {
		return cluster.Term{}
	}
	return cluster.Term{Number: n, Node: node}
}

func (s *server) message(f *streamlog.Frame) *nats.Msg {
	header := nats.Header{
		jetstream.ExpectedLastSeqHeader: {strconv.FormatUint(f.After, 10)}, jetstream.ExpectedStreamHeader: {s.config.stream},
		termHeader: {f.Term.String()},
	}
	if f.Restarts > 0 {
		header[restartsHeader] = []string{strconv.FormatUint(f.Restarts, 10)}
	}
	switch {
	case f.Rest && f.More:
		header[partHeader] = []string{"middle"}
	case f.Rest:
		header[partHeader] = []string{"last"}
	case f.More:
		header[partHeader] = []string{"first"}
	}
	return &nats.Msg{Subject: s.config.subject, Header: header, Data: f.Body}
}

// store implements stream.
func (s *server) store(ctx context.Context, f *streamlog.Frame) error {
	return s.conn.Do(ctx, func(ctx context.Context) error {
		ack, err := s.conn.JetStream().PublishMsg(ctx, s.message(f), jetstream.WithRetryAttempts(0))
		var refusal *jetstream.APIError
		switch {
		case errors.As(err, &refusal) && isFull(refusal):
			return fmt.Errorf("%w: %w", errFull, err)
		case err != nil:
			return err
		case ack.Sequence != f.Sequence():
			return fmt.Errorf("message %d was stored as %d", f.Sequence(), ack.Sequence)
		}
		return nil
	})
}

// isFull reports whether the servers have no room for more.
func isFull(e *jetstream.APIError) bool {
	switch e.ErrorCode {
	case 10002, 10023, 10028, 10047: // the account, the server, its memory, its disk
		return true
	case 10077: // the stream; the error has no other mark
		return strings.Contains(e.Description, "maximum")
	}
	return false
}

// quiet is how long the servers may say nothing to a reader, not even that there is nothing.
const quiet = 2 * time.Second

// read implements stream.
func (s *server) read(ctx context.Context, after uint64, seen func(uint64, *streamlog.Frame)) error {
	return s.conn.Do(ctx, func(ctx context.Context) error { return s.consume(ctx, after, seen) })
}

func (s *server) consume(ctx context.Context, after uint64, seen func(uint64, *streamlog.Frame)) error {
	consumer, err := s.conn.JetStream().CreateConsumer(ctx, s.config.stream, jetstream.ConsumerConfig{
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: after + 1, AckPolicy: jetstream.AckNonePolicy,
		MemoryStorage: true, Replicas: 1, InactiveThreshold: time.Minute,
	})
	if err != nil {
		return err
	}
	defer func() {
		leaving, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = s.conn.JetStream().DeleteConsumer(leaving, s.config.stream, consumer.CachedInfo().Name) // It goes by itself, too.
	}()
	messages, err := consumer.Messages(jetstream.PullMaxMessages(100), jetstream.PullExpiry(10*time.Second), jetstream.PullHeartbeat(quiet/2),
		jetstream.WithMessagesErrOnMissingHeartbeat(true))
	if err != nil {
		return err
	}
	defer messages.Stop()
	for expected := uint64(1); ; expected++ {
		m, err := messages.Next(jetstream.NextContext(ctx))
		if err != nil {
			return err
		}
		about, err := m.Metadata()
		if err != nil {
			return err
		}
		if about.Sequence.Consumer != expected {
			return errors.New("a message was lost on its way to this node")
		}
		term := parseTerm(m.Headers().Get(termHeader))
		if term.IsZero() {
			s.log.Warn("a message in the mirror's stream is skipped: another client writes to its subject", "subject", s.config.subject, "sequence", about.Sequence.Stream)
		}
		part := m.Headers().Get(partHeader)
		seen(about.Sequence.Stream, &streamlog.Frame{
			After: about.Sequence.Stream - 1, Term: term, Rest: part == "middle" || part == "last", More: part == "first" || part == "middle", Body: m.Data(),
		})
	}
}

// discard implements stream.
func (s *server) discard(ctx context.Context, before uint64) error {
	return s.conn.Do(ctx, func(ctx context.Context) error {
		found, err := s.conn.JetStream().Stream(ctx, s.config.stream)
		if err != nil {
			return err
		}
		return found.Purge(ctx, jetstream.WithPurgeSequence(before))
	})
}

// remove implements stream.
func (s *server) remove(ctx context.Context, sequence uint64) error {
	err := s.conn.Do(ctx, func(ctx context.Context) error {
		found, err := s.conn.JetStream().Stream(ctx, s.config.stream)
		if err != nil {
			return err
		}
		if found.CachedInfo().Config.DenyDelete {
			return errDenied
		}
		if err = found.DeleteMsg(ctx, sequence); errors.Is(err, jetstream.ErrMsgDeleteUnsuccessful) {
			if _, missing := found.GetMsg(ctx, sequence); errors.Is(missing, jetstream.ErrMsgNotFound) {
				return nil
			}
		}
		return err
	})
	if errors.Is(err, nats.ErrPermissionViolation) {
		return fmt.Errorf("%w: %w", errDenied, err)
	}
	return err
}

// limits implements stream.
func (s *server) limits() (frame int, room int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	frame = frameLimit
	for _, limit := range []int{int(s.conn.NATS().MaxPayload()), s.maxMessage} {
		if limit > 0 {
			frame = min(frame, limit)
		}
	}
	return max(1<<10, frame-headerRoom), s.room
}

// about implements stream.
func (s *server) about() about {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := about{address: s.conn.NATS().ConnectedAddr(), replicas: s.replicas}
	if a.address == "" {
		a.address = s.config.connection.Host()
	}
	return a
}

// close implements stream.
func (s *server) close() { s.conn.Close() }
