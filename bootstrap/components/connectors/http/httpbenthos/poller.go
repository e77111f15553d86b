package httpbenthos

import (
	"context"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
	"github.com/redpanda-data/benthos/v4/public/service/codec"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpclient"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/internal/wait"
)

func pollerFields() []*service.ConfigField {
	stream := append([]*service.ConfigField{
		service.NewBoolField("enabled").Default(false),
		service.NewBoolField("reconnect").Default(true),
	}, codec.DeprecatedCodecFields("lines")...)
	return []*service.ConfigField{
		service.NewObjectField("stream", stream...).Optional().
			Description("With `enabled: true`, read one long response, with Benthos's `reconnect`, and its `scanner` or `codec` and `max_buffer`."),
		service.NewBoolField(ResumeOption).Description("Continue paging after a restart or a takeover, unless the request has changed.").Default(true),
		service.NewAutoRetryNacksToggleField().Description("A message that returns to the source is delivered again."),
	}
}

// poller adapts the consumer http_client to Benthos, and renders its templates.
type poller struct {
	instance *bridge.Instance
	client   *httpclient.Poller
	// previous is what the expressions of the next request read: the last messages, or an empty one. Benthos connects and reads from one
	// goroutine.
	previous service.MessageBatch
	// position is nil unless the input resumes its paging.
	position *position
	// rounds is nil unless the input pages, and reach unless it reads from the beginning after a restart.
	rounds *rounds
	reach  *reach
	// interval is the least pause after a page that is left out, because the workflow's throttle does not see that page.
	interval time.Duration
}

func newPoller(instance *bridge.Instance, parsed *service.ParsedConfig) (made service.BatchInput, err error) {
	p := &poller{instance: instance, previous: service.MessageBatch{service.NewMessage(nil)}}
	p.interval = native.PlaceOf(parsed.Resources()).Interval
	p.client, _ = instance.Component.(*httpclient.Poller)
	if err := p.client.Open(context.Background()); err != nil { // it only reads files
		return p, err
	}
	if streams, _ := parsed.FieldBool("stream", "enabled"); !streams { // stream is optional
		return p, p.resume(parsed)
	}
	s := &streamer{poller: p, dropEmpty: instance.Config.Bool("drop_empty_bodies"), delivered: map[ports.Digest]int{}}
	if s.reconnect, err = parsed.FieldBool("stream", "reconnect"); err != nil {
		return nil, err
	}
	p.loadReach(parsed)
	p.reach.mayContinue = s.reconnect
	s.scanners, err = codec.DeprecatedCodecFromParsed(parsed.Namespace("stream"))
	return s, err
}

// resume prepares the paging, and continues that of an earlier master if the option resume is set.
func (p *poller) resume(parsed *service.ParsedConfig) error {
	ctx, empty := p.instance.Export(context.Background(), p.previous)
	p.rounds = newRounds(ctx, empty, p.client.Expressions())
	resumes, err := parsed.FieldBool(ResumeOption)
	if resumes {
		p.position, err = loadPosition(p.instance.Config, native.PlaceOf(parsed.Resources()), parsed.Resources().Logger())
	} else if p.rounds != nil {
		p.loadReach(parsed)
	}
	if p.position != nil && len(p.position.last.Parts) > 0 {
		p.pass(&p.position.last)
	}
	return err
}

func (p *poller) loadReach(parsed *service.ParsedConfig) {
	place := native.PlaceOf(parsed.Resources())
	p.reach = loadReach(place.Memory, keyOf(p.instance.Config, place)+"/reach", parsed.Resources().Logger())
}

// Connect implements service.BatchInput.
func (p *poller) Connect(ctx context.Context) error {
	if p.position == nil {
		return nil
	}
	return p.position.begin(ctx)
}

// ReadBatch waits for the next message. Benthos pauses after an error.
func (p *poller) ReadBatch(ctx context.Context) (service.MessageBatch, service.AckFunc, error) {
	if p.position != nil {
		next, ack, err := p.position.next(ctx, p.request)
		if err != nil {
			return nil, nil, err
		}
		p.pass(next)
		return p.previous.Copy(), ack, nil
	}
	next, err := p.request(ctx)
	if err != nil {
		return nil, nil, err
	}
	if p.reach != nil && p.reach.add(ctx, ports.DigestOf(next.contents()...)) {
		next.Reread = true
	}
	p.pass(next)
	return p.previous.Copy(), func(context.Context, error) error { return nil }, nil
}

// pass makes a page the one from which the next request is made.
func (p *poller) pass(last *page) {
	p.previous = last.messages()
	p.rounds.record(last)
}

// request returns the next page. It passes over those that have not changed since the previous round.
func (p *poller) request(ctx context.Context) (*page, error) {
	for range wait.Attempts(ctx, max(httpclient.FirstIdlePause, p.interval), max(httpclient.MaxIdlePause, p.interval)) {
		rendering, previous := p.instance.Export(ctx, p.previous)
		delivery, err := p.client.Receive(rendering)
		if err != nil {
			return nil, err
		}
		next := pageOf(delivery.Parts)
		if unchanged := p.rounds.compare(rendering, previous, next); !unchanged {
			return next, nil
		}
		p.pass(next)
	}
	return nil, ctx.Err()
}

// Close ends the connections.
func (p *poller) Close(ctx context.Context) error { return p.client.Close(ctx) }
