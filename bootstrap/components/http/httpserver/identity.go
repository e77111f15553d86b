package httpserver

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpbody"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// identity is how a repeat of a request is recognized. Both fields are empty for a request without an Idempotency-Key.
type identity struct {
	// key is the Idempotency-Key as a component.ShortID.
	key    string
	digest string
}

// identify returns the identity of a request. The digest covers what a repeat must not change: the verb, the path, the query, and the
// content and the names of each part. It leaves out what a client may choose again: headers, credentials, the order of parameters, the
// compression and the multipart boundary. Nodes of different versions compare digests, so the calculation must never change.
func identify(request *http.Request, parts []httpbody.Part) identity {
	key := request.Header.Get("Idempotency-Key")
	if key == "" {
		return identity{}
	}
	var query []string
	for name, value := range parameters(request.URL.RawQuery) {
		if !message.IsCredential(name) {
			query = append(query, name+"="+value)
		}
	}
	slices.Sort(query)
	sum := sha256.New()
	_, _ = fmt.Fprintf(sum, "%x %x %x\n", request.Method, request.URL.Path, query) // a hash never fails
	for _, part := range parts {
		_, _ = fmt.Fprintf(sum, "%x %x %d\n", part.Name(), part.FileName(), len(part.Content))
		_, _ = sum.Write(part.Content)
	}
	return identity{key: component.ShortID(key), digest: base64.RawURLEncoding.EncodeToString(sum.Sum(nil)[:16])}
}

type identityKey struct{}

// attachTo returns the message with the identity in its context, where it passes through the inputs of Benthos.
func (i identity) attachTo(part *service.Message) *service.Message {
	return part.WithContext(context.WithValue(part.Context(), identityKey{}, i))
}

// identityOf returns the identity of the request that a batch was made of; false if it has another source.
func identityOf(batch ports.Batch) (identity, bool) {
	own, err := message.Own(batch)
	if err != nil || own.Parts() == 0 {
		return identity{}, false
	}
	found, is := own.FirstContext().Value(identityKey{}).(identity)
	return found, is
}

// Digest returns the ports.Delivery.Digest for a batch that a workflow's message-id has given this id. Only the Idempotency-Key promises
// the same content: a webhook may well redeliver an event with a new time in it.
func Digest(batch ports.Batch, id string) string {
	switch request, is := identityOf(batch); {
	case !is:
		return ""
	case request.key == id:
		return request.digest
	}
	return ports.AnyContent
}

// Named is a consumer of requests whose Idempotency-Key is the id of their message.
type Named struct {
	ports.Consumer
	// Path is the consumer's place in the adapter, with which the ids begin.
	Path string
}

// Receive waits for the next request.
func (n Named) Receive(ctx context.Context) (*ports.Delivery, error) {
	delivery, err := n.Consumer.Receive(ctx)
	if err != nil {
		return nil, err
	}
	if request, _ := identityOf(delivery.Batch); request.key != "" {
		delivery.MessageID, delivery.Digest = n.Path+"@"+request.key, request.digest
	}
	return delivery, nil
}

// Unconnected returns why the consumer does not listen, nil if it does.
func (n Named) Unconnected() error { return ports.MissingConnection(n.Consumer) }
