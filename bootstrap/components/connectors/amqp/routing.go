package amqp

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/Azure/go-amqp"

	"github.com/understudy-ha/understudy/plugins/component"
)

// addressSyntax has the characters by which brokers recognize an exchange, a list, a qualified name, options and wildcards.
const addressSyntax = "/,:?*#>%"

var expression = regexp.MustCompile(`(?s)\$\{!.*?\}`)

// destinationOf returns where a part goes. All its errors are about the content.
func (p *producer) destinationOf(part *component.Message) (to destination, err error) {
	switch to = p.destination; {
	case p.encoder.reply:
		if to = parseDestination(part.Meta(metaReplyTo), part.Meta(metaReplyToType)); to.name == "" || part.Metadata[metaReplyTo] == nil {
			err = errors.New("cannot reply, because the message has no reply-to address in " + metaReplyTo)
		}
	case p.template != "":
		if to.name, err = part.Text(to.kind); err == nil {
			err = checkComputed(to, p.template)
		}
	}
	return to, err
}

// checkComputed keeps the data of a message from choosing more than a name.
func checkComputed(to destination, template string) error {
	if to.name == "" || len(to.name) > 255 || !utf8.ValidString(to.name) || strings.ContainsFunc(to.name, unicode.IsControl) {
		return fmt.Errorf("%s: want a name of 1 to 255 bytes of printable text", to)
	}
	literal := expression.ReplaceAllString(template, "")
	for special := range strings.SplitSeq(addressSyntax, "") {
		if strings.Count(to.name, special) > strings.Count(literal, special) {
			return fmt.Errorf("%s: the result of an expression must not contain %s, which brokers interpret", to, special)
		}
	}
	return nil
}

// attachForPart treats a missing or forbidden address as a fault of the message, which would otherwise block all later ones.
func (p *producer) attachForPart(ctx context.Context, conn *connection, session *amqp.Session, to destination) (*amqp.Sender, error) {
	if conn.product == artemis {
		if err := p.inspectForPart(ctx, conn, to); err != nil {
			return nil, err
		}
	}
	sender, err := p.attach(ctx, conn, session, to)
	sent, is := errors.AsType[*amqp.Error](err)
	_, disconnected := errors.AsType[*amqp.ConnError](err)
	aboutAddress := []amqp.ErrCond{amqp.ErrCondNotFound, amqp.ErrCondUnauthorizedAccess, amqp.ErrCondInvalidField}
	if is && !disconnected && !isLimit(sent) && slices.Contains(aboutAddress, sent.Condition) {
		return nil, component.Content(err)
	}
	if err != nil {
		conn.end(err)
	}
	return sender, err
}

// inspectForPart checks an address of Artemis, once for each connection.
func (p *producer) inspectForPart(ctx context.Context, conn *connection, to destination) error {
	if strings.HasPrefix(to.name, "activemq.") {
		return component.Content(errors.New("the address belongs to the broker itself"))
	}
	if _, done := conn.inspected.Load(to); done || p.encoder.reply {
		return nil
	}
	switch found, err := p.inspectArtemis(ctx, conn.endpoint, to); {
	case errors.Is(err, errDrops):
		return component.Content(err)
	case err != nil:
		return err
	case conn.removesDuplicates && !found.removesDuplicates:
		return component.Content(errors.New("the address has id-cache-size=0; raise it, or set remove-duplicates: false"))
	}
	conn.inspected.Store(to, nil)
	return nil
}

// subscribedFor is how long a topic is assumed to keep its subscriptions.
const subscribedFor = 5 * time.Second

var errUnsubscribed = errors.New("it has no subscription, so the broker would discard the message; create one, or set if-unsubscribed: discard")

// checkSubscribed fails for a topic of Artemis that routes nowhere. A computed one fails its message, which would block all later ones.
func (p *producer) checkSubscribed(ctx context.Context, conn *connection, to destination) error {
	if !p.needsSubscriber || conn.product != artemis {
		return nil
	}
	stored, _ := conn.subscribed.Load(to)
	if until, known := stored.(time.Time); known && time.Now().Before(until) {
		return nil
	}
	err := p.manageArtemis(ctx, conn.endpoint, func(ctx context.Context, m *artemisManager) error { return m.checkBindings(ctx, to) })
	switch {
	case err == nil:
		conn.subscribed.Store(to, time.Now().Add(subscribedFor))
	case errors.Is(err, errNoManagement): // the broker logs each refusal
		conn.subscribed.Store(to, time.Now().Add(time.Hour))
		return nil
	case errors.Is(err, errUnsubscribed) && p.template != "":
		return component.Content(err)
	}
	return err
}
