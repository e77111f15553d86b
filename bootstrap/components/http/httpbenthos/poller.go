package httpbenthos

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
	"github.com/redpanda-data/benthos/v4/public/service/codec"

	"github.com/understudy-ha/understudy/bootstrap/components/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpbody"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpclient"
	"github.com/understudy-ha/understudy/internal/wait"
)

func pollerType() Type {
	stream := append([]*service.ConfigField{
		service.NewBoolField("enabled").Default(false),
		service.NewBoolField("reconnect").Default(true),
	}, codec.DeprecatedCodecFields("lines")...)
	return newType("http_client", httpclient.PollerDefinition(),
		service.NewBoolField("drop_empty_bodies").Default(true),
		service.NewObjectField("stream", stream...).Description("Read the answer piece by piece, as long as it lasts.").Optional(),
		service.NewAutoRetryNacksToggleField(),
	)
}

// poller is the input http_client: each answer is a message.
type poller struct {
	instance  *bridge.Instance
	client    *httpclient.Poller
	dropEmpty bool
	// previous is what the expressions of the next request read: the last messages, or an empty one. Benthos connects and reads from one
	// goroutine.
	previous service.MessageBatch
}

func newPoller(instance *bridge.Instance, parsed *service.ParsedConfig) (made service.BatchInput, err error) {
	p := &poller{instance: instance, previous: service.MessageBatch{service.NewMessage(nil)}}
	p.client, _ = instance.Component.(*httpclient.Poller)
	if p.dropEmpty, err = parsed.FieldBool("drop_empty_bodies"); err != nil {
		return nil, err
	}
	if err := p.client.Open(context.Background()); err != nil || !parsed.Contains("stream") { // it only reads files
		return p, err
	}
	if streams, err := parsed.FieldBool("stream", "enabled"); err != nil || !streams {
		return p, err
	}
	s := &streamer{poller: p}
	if s.reconnect, err = parsed.FieldBool("stream", "reconnect"); err != nil {
		return nil, err
	}
	s.scanners, err = codec.DeprecatedCodecFromParsed(parsed.Namespace("stream"))
	return s, err
}

// Connect has nothing to do.
func (p *poller) Connect(context.Context) error { return nil }

// The pauses after empty answers grow from firstIdlePause to maxIdlePause.
const firstIdlePause, maxIdlePause = 100 * time.Millisecond, time.Second

// ReadBatch sends requests until an answer has a message. Benthos pauses after an error.
func (p *poller) ReadBatch(ctx context.Context) (service.MessageBatch, service.AckFunc, error) {
	for pause := firstIdlePause; ; pause = min(2*pause, maxIdlePause) {
		parts, err := p.client.Process(p.instance.Export(ctx, p.previous))
		if err != nil {
			return nil, nil, err
		}
		if messages := p.take(bridge.Import(parts)); messages != nil {
			return messages, func(context.Context, error) error { return nil }, nil
		}
		if !wait.Sleep(ctx, pause) {
			return nil, nil, ctx.Err()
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
func (p *poller) Close(ctx context.Context) error { return p.client.Close(ctx) }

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
	stream, header, err := s.client.Stream(s.instance.Export(lasting, s.previous))
	if err != nil {
		hangUp()
		return err
	}
	body := &httpbody.Limited{Reader: stream, Left: httpclient.MaxAnswer}
	scanner, err := s.scanners.Create(readCloser{body, stream}, func(context.Context, error) error { return nil }, service.NewScannerSourceDetails())
	if err != nil {
		hangUp()
		return errors.Join(err, stream.Close())
	}
	headers := service.NewMessage(nil)
	for name := range header {
		headers.MetaSetMut(strings.ToLower(name), header.Get(name))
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
		s.body.Left = httpclient.MaxAnswer // the limit is for each message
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
		wait.Sleep(ctx, firstIdlePause)
		return cmp.Or(ctx.Err(), service.ErrNotConnected)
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

// readCloser reads a limited body, and closes the whole.
type readCloser struct {
	io.Reader
	io.Closer
}
