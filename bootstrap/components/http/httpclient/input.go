package httpclient

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
	"github.com/redpanda-data/benthos/v4/public/service/codec"

	"github.com/understudy-ha/understudy/bootstrap/components/http/httpbody"
)

func inputSpec() *service.ConfigSpec {
	stream := append([]*service.ConfigField{
		service.NewBoolField("enabled").Default(false),
		service.NewBoolField("reconnect").Default(true),
	}, codec.DeprecatedCodecFields("lines")...)
	return service.NewConfigSpec().Stable().Fields(fields(http.MethodGet)...).Fields(
		service.NewInterpolatedStringField("payload").Description("The content of each request.").Optional(),
		service.NewBoolField("drop_empty_bodies").Default(true),
		service.NewObjectField("stream", stream...).Description("Read the answer piece by piece, as long as it lasts.").Optional(),
		service.NewAutoRetryNacksToggleField(),
	)
}

// poller is the input http_client: each answer is a message.
type poller struct {
	*Client
	dropEmpty bool
	// previous is what the expressions of the next request read: the last messages, or an empty one. Benthos connects and reads from one
	// goroutine.
	previous service.MessageBatch
}

func newInput(
	parsed *service.ParsedConfig, resources *service.Resources, files fs.FS, shared *Shared, log *slog.Logger,
) (service.BatchInput, error) {
	c, err := readConfig(parsed)
	if err != nil {
		return nil, err
	}
	r := &reader{parsed: parsed}
	if c.polls = true; parsed.Contains("payload") && read(r, parsed.FieldString, "payload") != "" {
		c.payload = read(r, parsed.FieldInterpolatedString, "payload")
	}
	p := &poller{
		Client: newClient(c, files, shared, log), dropEmpty: read(r, parsed.FieldBool, "drop_empty_bodies"),
		previous: service.MessageBatch{service.NewMessage(nil)},
	}
	p.wantsBody, p.redirectIsAnswer = true, !c.followRedirects
	p.streams = parsed.Contains("stream") && read(r, parsed.FieldBool, "stream", "enabled")
	if err := errors.Join(r.err, p.limit(resources)); err != nil || !p.streams {
		return p, err
	}
	s := &streamer{poller: p, reconnect: read(r, parsed.FieldBool, "stream", "reconnect")}
	s.scanners, err = codec.DeprecatedCodecFromParsed(parsed.Namespace("stream"))
	return s, errors.Join(r.err, err)
}

// Connect has nothing to do.
func (p *poller) Connect(context.Context) error { return nil }

// The pauses after empty answers grow from firstIdlePause to maxIdlePause.
const firstIdlePause, maxIdlePause = 100 * time.Millisecond, time.Second

// ReadBatch sends requests until an answer has a message. Benthos pauses after an error.
func (p *poller) ReadBatch(ctx context.Context) (service.MessageBatch, service.AckFunc, error) {
	for pause := firstIdlePause; ; pause = min(2*pause, maxIdlePause) {
		got, err := p.send(ctx, p.previous, delivery{})
		if err != nil {
			return nil, nil, err
		}
		p.shared.holds.note(got.address, got.header, p.maxPause) // a server may set the pace of polling with any status
		messages, err := p.messages(service.MessageBatch{service.NewMessage(nil)}, got)
		if err != nil {
			return nil, nil, err
		}
		if messages = p.take(messages); messages != nil {
			return messages, func(context.Context, error) error { return nil }, nil
		}
		if err := wait(ctx, nil, pause); err != nil {
			return nil, nil, err
		}
	}
}

// take returns the messages to pass on; nil if they are dropped as empty.
func (p *poller) take(messages service.MessageBatch) service.MessageBatch {
	if len(messages) == 0 {
		return nil
	}
	if content, _ := messages[0].AsBytes(); p.dropEmpty && len(messages) == 1 && len(content) == 0 { // bytes are always there
		return nil
	}
	p.previous = messages
	return messages.Copy()
}

// Close ends the connections.
func (p *poller) Close(context.Context) error {
	p.close()
	return nil
}

// streamer is the input http_client with stream enabled: a scanner cuts one long answer into messages.
type streamer struct {
	*poller
	reconnect bool
	scanners  codec.DeprecatedFallbackCodec

	mu sync.Mutex
	// scanner reads body, and hangUp ends its request. They are nil without an answer. Guarded by mu.
	scanner codec.DeprecatedFallbackStream
	body    *httpbody.Limited
	hangUp  context.CancelFunc
}

// Connect sends the request.
func (s *streamer) Connect(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.scanner != nil {
		return nil
	}
	lasting, hangUp := context.WithCancel(context.WithoutCancel(ctx)) // the answer outlives this call
	defer context.AfterFunc(ctx, hangUp)()
	got, err := s.send(lasting, s.previous, delivery{})
	if err != nil {
		hangUp()
		return err
	}
	body := &httpbody.Limited{Reader: got.stream, Left: maxAnswer}
	scanner, err := s.scanners.Create(readCloser{body, got.stream}, func(context.Context, error) error { return nil }, service.NewScannerSourceDetails())
	if err != nil {
		hangUp()
		return errors.Join(err, got.stream.Close())
	}
	headers := service.NewMessage(nil)
	for name := range got.header {
		headers.MetaSetMut(strings.ToLower(name), got.header.Get(name))
	}
	s.previous, s.scanner, s.body, s.hangUp = service.MessageBatch{headers}, scanner, body, hangUp
	return nil
}

// ReadBatch returns the next piece of the answer.
func (s *streamer) ReadBatch(ctx context.Context) (service.MessageBatch, service.AckFunc, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.scanner == nil {
		return nil, nil, service.ErrNotConnected
	}
	defer context.AfterFunc(ctx, s.hangUp)()
	for {
		s.body.Left = maxAnswer // the limit is for each message
		messages, ack, err := s.scanner.NextBatch(ctx)
		if err != nil {
			return nil, nil, s.endLocked(ctx, err)
		}
		if messages = s.take(messages); messages != nil {
			return messages, ack, nil
		}
		_ = ack(ctx, nil) // it reaches no source
	}
}

// endLocked closes an answer that has ended with this error, and returns the error for Benthos.
func (s *streamer) endLocked(ctx context.Context, err error) error {
	_ = s.disconnectLocked(ctx) // the failure of the read says more
	switch {
	case !errors.Is(err, io.EOF):
		return err
	case s.reconnect:
		return cmp.Or(wait(ctx, nil, firstIdlePause), service.ErrNotConnected)
	}
	return service.ErrEndOfInput
}

func (s *streamer) disconnectLocked(ctx context.Context) error {
	if s.scanner == nil {
		return nil
	}
	s.hangUp()
	err := s.scanner.Close(ctx)
	s.scanner, s.body, s.hangUp = nil, nil, nil
	return err
}

// Close ends the answer and the connections.
func (s *streamer) Close(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.disconnectLocked(ctx), s.scanners.Close(ctx), s.poller.Close(ctx))
}
