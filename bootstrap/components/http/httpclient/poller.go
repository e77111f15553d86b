package httpclient

import (
	"context"
	"io"
	"net/http"

	"github.com/understudy-ha/understudy/plugins/component"
)

// MaxAnswer is how long an answer may be, in bytes, before and after decoding: the mirror takes no larger message.
const MaxAnswer = 64 << 20

// Poller makes the requests of the input http_client. Their templates read the previous message.
type Poller struct{ base }

func newPoller(options *component.Config, env component.Env) (*Poller, error) {
	p := &Poller{}
	err := p.init(options, env)
	p.config.polls, p.config.payload = true, options.String("payload")
	p.config.wantsBody, p.config.redirectIsAnswer = true, !p.config.followRedirects
	return p, err
}

// Process returns the next message.
func (p *Poller) Process(ctx context.Context, previous []*component.Message) ([]*component.Message, error) {
	client, err := p.client()
	if err != nil {
		return nil, err
	}
	got, err := client.send(ctx, previous, delivery{})
	if err != nil {
		return nil, err
	}
	p.shared.holds.note(got.address, got.header, p.config.maxPause) // a server may set the pace of polling with any status
	return client.messages([]*component.Message{component.NewMessage(nil)}, got)
}

// Stream returns the next answer unread. It lasts as long as ctx, and the caller closes it.
func (p *Poller) Stream(ctx context.Context, previous []*component.Message) (io.ReadCloser, http.Header, error) {
	client, err := p.client()
	if err != nil {
		return nil, nil, err
	}
	streaming := *client
	streaming.streams = true
	got, err := streaming.send(ctx, previous, delivery{})
	if err != nil {
		return nil, nil, err
	}
	return got.stream, got.header, nil
}
