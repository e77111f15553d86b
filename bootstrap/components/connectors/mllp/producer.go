package mllp

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/mllp/ack"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/accepted"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/confirmed"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/internal/certs"
	"github.com/understudy-ha/understudy/internal/connect"
	"github.com/understudy-ha/understudy/internal/oserr"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// outageLasts is how long a failed attempt counts as an outage without another one. The receiver may be back by then.
	outageLasts = 2 * time.Minute
	// certificateWait is how long a connection test waits for a receiver to refuse the client certificate, which TLS 1.3 does after the handshake.
	certificateWait = 250 * time.Millisecond
	// refusalLasts is how long health reports a negative acknowledgement that came after the delivery.
	refusalLasts = 24 * time.Hour
)

// producer has one connection, with one message at a time, because many receivers serve no more.
type producer struct {
	address string
	timeout time.Duration
	// waitsLong is set if timeout does not apply to the acknowledgement.
	waitsLong bool
	// trust is nil without TLS.
	trust              *certs.Files
	acceptsUnconfirmed bool
	log                *slog.Logger
	problems           problem.Reporter
	outage             atomic.Pointer[outage]

	// turn has an element while a call uses the following fields.
	turn chan struct{}
	// link is nil without a connection.
	link *link
	// noted is the last note, which the retries of a message do not repeat.
	noted    [2]string
	attempts attempts
}

type outage struct {
	cause error
	until time.Time
}

func newProducer(options *component.Config, env component.Env) (*producer, error) {
	p := &producer{
		address: readAddress(options), timeout: cmp.Or(options.Duration("timeout"), usualTimeout), waitsLong: !options.Has("timeout"),
		acceptsUnconfirmed: accepted.Has(env, ports.RiskUnconfirmed),
		log:                env.Logger.With("component", env.Path), problems: problem.For(env), turn: make(chan struct{}, 1),
	}
	hasFiles := options.Path("ca-file")+options.Path("cert-file")+options.Path("key-file") != ""
	if hasFiles && options.Has("tls") && !options.Bool("tls") {
		options.Errorf("tls", "is false, but ca-file, cert-file and key-file need TLS")
	}
	if hasFiles || options.Bool("tls") {
		p.trust = readCertificates(options, env, "ca-file")
	}
	return p, nil
}

// Open implements component.Component. The first message connects.
func (p *producer) Open(context.Context) error { return nil }

// Close implements component.Component.
func (p *producer) Close(ctx context.Context) error {
	p.turn <- struct{}{}
	defer func() { <-p.turn }()
	if p.link != nil {
		p.link.close(ctx)
		p.link = nil
	}
	p.outage.Store(nil)
	return nil
}

// Unconnected implements component.Connector.
func (p *producer) Unconnected() error {
	if o := p.outage.Load(); o != nil && time.Now().Before(o.until) {
		return o.cause
	}
	return nil
}

func (p *producer) dial(ctx context.Context) (net.Conn, error) {
	var settings *tls.Config
	if p.trust != nil {
		settings = p.trust.Client()
	}
	conn, err := connect.Dialer{Timeout: p.timeout}.DialTLS(ctx, p.address, settings)
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		err = fmt.Errorf("%w; check the host in address, or set ca-file for a private authority", err)
	}
	return conn, err
}

// TestConnection implements component.ConnectionTester. MLLP has no request without an effect, so it only connects.
func (p *producer) TestConnection(ctx context.Context) error {
	conn, err := p.dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	if p.trust == nil {
		return nil
	}
	_ = conn.SetReadDeadline(time.Now().Add(certificateWait)) // the read fails too
	_, err = conn.Read(make([]byte, 1))
	if refusal, is := errors.AsType[*net.OpError](err); is && refusal.Op == "remote error" {
		return fmt.Errorf("%s: %w; check cert-file and key-file", p.address, err)
	}
	return nil
}

// Preview implements components.Previewer.
func (p *producer) Preview(_ context.Context, part *component.Message) (map[string]string, error) {
	out, err := p.prepare(part)
	switch {
	case err != nil:
		return nil, err
	case out.awaited:
		return map[string]string{"acknowledgement": "awaited"}, nil
	}
	return map[string]string{"acknowledgement": "not awaited"}, nil
}

func (p *producer) prepare(part *component.Message) (outgoing, error) {
	out, err := prepare(part.Content)
	// Most receivers answer whatever a message requests, but none answers an ACK that requests nothing.
	out.awaited = out.request.Confirms() || !p.acceptsUnconfirmed && !out.request.IsAcknowledgement
	return out, component.Content(err)
}

// Produce implements component.Producer.
func (p *producer) Produce(ctx context.Context, parts []*component.Message) error {
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-component.HostFrom(ctx).Stopping().Done():
		return component.ErrNotSent
	case <-ctx.Done():
		return ctx.Err()
	}
	var done confirmed.Parts
	if len(parts) > 1 {
		done = confirmed.Of(ctx)
	}
	return component.InTurn(parts, func(part *component.Message) error {
		return confirmed.Once(done, part, func() error { return p.send(ctx, part) })
	})
}

func (p *producer) send(ctx context.Context, part *component.Message) error {
	out, err := p.prepare(part)
	if err != nil {
		return err
	}
	if p.link != nil && !p.link.takes(out.controlID) {
		p.link.close(ctx)
		p.link = nil
	}
	message, isReused := sent{messageID: part.ID, annotate: ports.CallOf(ctx).Annotate}, p.link != nil
	received, err := p.attempt(ctx, out, message)
	// Some receivers disconnect after each acknowledgement, or when a connection is idle. That is no outage.
	isRepeat := isReused && errors.Is(err, errLost) && !oserr.TimedOut(err) && !component.IsContent(err)
	if isRepeat {
		component.HostFrom(ctx).Retrying(err, 0)
		received, err = p.attempt(ctx, out, message)
	}
	switch {
	case err == nil:
		p.outage.Store(nil)
		err = p.conclude(part, out, message, received)
	case ctx.Err() == nil && !errors.Is(err, component.ErrNotLeading) && !component.IsContent(err):
		p.outage.Store(&outage{cause: err, until: time.Now().Add(p.timeout + outageLasts)})
	}
	if isRepeat {
		return ports.Inconclusive(err)
	}
	return err
}

// attempt sends a message once, and connects first if need be.
func (p *producer) attempt(ctx context.Context, out outgoing, message sent) (ack.Received, error) {
	if p.link == nil {
		conn, err := p.dial(ctx)
		if err != nil {
			return ack.Received{}, ports.Rejected(err)
		}
		if p.waitsLong {
			limitHostSilence(tcpOf(conn), p.timeout)
		}
		p.link = newLink(conn, p.refusedLater)
	}
	if err := component.HostFrom(ctx).Leads(); err != nil { // the receiver cannot fence an old master
		return ack.Received{}, err
	}
	key, wait := attemptKey(out, message), p.timeout
	if p.waitsLong {
		wait = p.attempts.wait(key)
	}
	received, err := p.link.exchange(ctx, out, message, p.timeout, wait)
	if err != nil {
		p.link.abort()
		p.link = nil
		err = fmt.Errorf("%s: %w", p.address, err)
	}
	if err != nil && out.awaited {
		err = p.attempts.unanswered(key, out.request, err)
	}
	return received, err
}

func attemptKey(out outgoing, message sent) ports.Digest {
	return ports.DigestOf(message.messageID, out.controlID)
}

// tcpOf returns nil for a connection that dial has not made.
func tcpOf(conn net.Conn) *net.TCPConn {
	if secure, is := conn.(*tls.Conn); is {
		conn = secure.NetConn()
	}
	if plain, is := conn.(*connect.Conn); is {
		return plain.TCP
	}
	return nil
}

// conclude returns the result of a part that was sent. The receiver's text goes only to a note, because errors are logged, and viewers see
// the answer.
func (p *producer) conclude(part *component.Message, out outgoing, message sent, received ack.Received) error {
	if !out.awaited {
		part.Answer = "unconfirmed"
		return nil
	}
	part.Answer = received.Summary()
	isUnwanted := p.attempts.answered(attemptKey(out, message), out.request, received)
	if received.Outcome() == ack.Accepted {
		return nil
	}
	err := fmt.Errorf("%s has answered %s", p.address, received.Summary())
	if isUnwanted {
		err = fmt.Errorf("%w again, although it has accepted another message meanwhile", err)
	}
	if received.Text != "" && message.annotate != nil {
		if note := [2]string{message.messageID, p.noteOf(received)}; note != p.noted {
			p.noted = note
			message.annotate(note[0], note[1])
		}
		err = fmt.Errorf("%w; the history of the message has the receiver's text", err)
	}
	switch {
	case received.Outcome() == ack.Refused || isUnwanted:
		return component.Content(err)
	case received.IsAmbiguous():
		return ports.Rejected(ambiguousError{err})
	case received.Code.IsNegative():
		return ports.Rejected(err)
	}
	return err
}

func (p *producer) noteOf(received ack.Received) string {
	note := p.address + " has answered " + received.Summary()
	if received.Text != "" {
		note += ": " + received.Text
	}
	return note
}

// refusedLater reports a negative acknowledgement of a message that has ended as delivered.
func (p *producer) refusedLater(message sent, received ack.Received) {
	p.log.Error("the receiver has refused a message that counts as delivered", "address", p.address, "message-id", message.messageID, "answer", received.Summary())
	if message.annotate != nil {
		message.annotate(message.messageID, "after the delivery, "+p.noteOf(received))
	}
	p.problems.Set(problem.Problem{
		Code: health.RefusedLater, Text: "has got the negative acknowledgement " + string(received.Code) + " for a message that counts as delivered",
		Remedy: "The log has the id of each such message, and its history the receiver's text. Correct the cause, and send the message again.",
		Until:  time.Now().Add(refusalLasts),
	})
}
