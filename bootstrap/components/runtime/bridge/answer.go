package bridge

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// reportAnswers passes the answers in parts to the history. parts were made of messages, one of each.
func (in *Instance) reportAnswers(ctx context.Context, messages service.MessageBatch, parts []*component.Message) {
	report, batch := ports.CallOf(ctx).Answer, message.NewBatch(messages)
	for i, part := range parts {
		if part != nil && (part.Answer != "" || in.destination != "") {
			report(ports.Answer{Part: batch.Name(i), Destination: in.destination, Text: part.Answer})
		}
	}
}

// destinationOf describes where a producer writes to, by its type and the options that have the usual names for that.
func destinationOf(kind string, config *component.Config) string {
	words := []string{kind}
	config.Walk(func(_ string, option component.Option, owner *component.Config) {
		if owner != config || option.Secret || option.Type != component.TypeString && option.Type != component.TypeTemplate {
			return
		}
		switch option.Name {
		case "url":
			words = append(words, PublicURL(config.String(option.Name)))
		case "address", "bucket", "directory", "path", "queue", "subject", "table", "topic":
			words = append(words, config.String(option.Name))
		}
	})
	return strings.Join(slices.DeleteFunc(words, func(word string) bool { return word == "" }), " ")
}

// PublicURL returns only the server of a URL that has a login, a query or an expression. The history hides secrets by their whole text, so
// it would not recognise the path of a secret URL.
func PublicURL(text string) string {
	fixed, _, _ := strings.Cut(text, "${")
	switch u, err := url.Parse(fixed); {
	case err != nil || u.Host == "":
		return ""
	case strings.ContainsAny(text, "@?#;$"):
		return u.Scheme + "://" + u.Host
	}
	return text
}
