package avro

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpclient"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// The error codes of the registry.
	codeUnknownSubject = 40401
	codeUnknownSchema  = 40403

	// maxReferences bounds the schemas that one schema refers to, directly or not.
	maxReferences = 200
	// maxCachedSize bounds the texts of the schemas that a service keeps by their ids.
	maxCachedSize = 16 << 20
	// outageLasts is how long a failed request counts without another one. The registry may be back by then.
	outageLasts = time.Minute
)

// registry is a client of a schema registry with Confluent's protocol. Its errors are temporary unless they are marked. It is safe for
// concurrent use.
type registry struct {
	endpoint *httpclient.Endpoint

	mu sync.Mutex
	// byID has the schemas for reading, and cachedSize the size of their texts. An id never gets another schema. Guarded by mu.
	byID       map[int32]*schema
	cachedSize int
	// failure is the error of the latest request, at failedAt. Guarded by mu.
	failure  error
	failedAt time.Time
}

// entry is an answer of the registry. Each route sets only some of the fields.
type entry struct {
	ID         *int32      `json:"id"`
	Schema     string      `json:"schema"`
	SchemaType string      `json:"schemaType"`
	References []reference `json:"references"`
	RuleSet    ruleSet     `json:"ruleSet"`
}

type reference struct {
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

func hasSchema(e entry) bool { return e.Schema != "" }
func hasID(e entry) bool     { return e.ID != nil }

// refusal is an answer that is not the expected one.
type refusal struct {
	// code is the registry's own error code, or 0.
	code    int
	summary string
}

func (r *refusal) Error() string { return "registry: " + r.summary }

func hasCode(err error, code int) bool {
	refused, is := errors.AsType[*refusal](err)
	return is && refused.code == code
}

// call sends a request, with the text of a schema unless that is empty. isComplete checks the answer.
func (r *registry) call(ctx context.Context, path, schemaText string, isComplete func(entry) bool) (entry, error) {
	const mediaType = "application/vnd.schemaregistry.v1+json"
	method, header := http.MethodGet, http.Header{"Accept": {mediaType + ", application/json"}}
	var body []byte
	if schemaText != "" {
		method = http.MethodPost
		header.Set("Content-Type", mediaType)
		body, _ = json.Marshal(map[string]string{"schema": schemaText}) // strings never fail
	}
	var answer entry
	reply, err := r.endpoint.Call(ctx, method, path, header, body)
	if err == nil {
		answer, err = readReply(reply, isComplete)
	} else {
		err = fmt.Errorf("registry: %w", err)
	}
	if ctx.Err() == nil {
		r.note(err)
	}
	return answer, err
}

func readReply(reply httpclient.Reply, isComplete func(entry) bool) (answer entry, err error) {
	if reply.Status == http.StatusOK && json.Unmarshal(reply.Body, &answer) == nil && isComplete(answer) {
		return answer, nil
	}
	var failure struct {
		Code int `json:"error_code"`
	}
	_ = json.Unmarshal(reply.Body, &failure) // any other body has no code
	refused := &refusal{code: failure.Code, summary: reply.Summary}
	if reply.Status == http.StatusOK || reply.Status == http.StatusNotFound && failure.Code/100 != http.StatusNotFound {
		refused.summary += "; that is no answer of Confluent's protocol, so check the URL in registry"
	}
	return entry{}, refused
}

// note records the result of a request for health.
func (r *registry) note(err error) {
	if hasCode(err, codeUnknownSchema) {
		err = nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failure, r.failedAt = err, time.Now()
}

// outage returns why the latest request has failed, or nil.
func (r *registry) outage() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.failedAt) > outageLasts {
		return nil
	}
	return r.failure
}

func (r *registry) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byID, r.cachedSize, r.failure = nil, 0, nil
}

func (r *registry) entryByID(ctx context.Context, id int32) (entry, error) {
	return r.call(ctx, fmt.Sprint("/schemas/ids/", id), "", hasSchema)
}

// schemaByID returns the schema that a message names. It returns a content error if there is no usable schema with this id.
func (r *registry) schemaByID(ctx context.Context, id int32) (*schema, error) {
	r.mu.Lock()
	known := r.byID[id]
	r.mu.Unlock()
	if known != nil {
		return known, nil
	}
	found, err := r.entryByID(ctx, id)
	if hasCode(err, codeUnknownSchema) {
		return nil, component.Content(fmt.Errorf("the registry has no schema with the id %d (error %d); check that the sender uses the same registry",
			id, codeUnknownSchema))
	}
	if err != nil {
		return nil, err
	}
	parsed, size, err := r.resolve(ctx, found)
	if err != nil {
		return nil, fmt.Errorf("schema %d: %w", id, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byID == nil || r.cachedSize+size > maxCachedSize {
		r.byID, r.cachedSize = map[int32]*schema{}, 0
	}
	r.byID[id], r.cachedSize = parsed, r.cachedSize+size
	return parsed, nil
}

// resolve parses a schema with its references, and also returns the size of their texts. A schema that cannot be used is a content error.
func (r *registry) resolve(ctx context.Context, root entry) (*schema, int, error) {
	var texts []string
	seen := map[reference]bool{}
	var add func(entry) error
	add = func(e entry) error {
		if e.SchemaType != "" && e.SchemaType != "AVRO" {
			return component.Content(fmt.Errorf("its type is %.40q, not Avro", e.SchemaType))
		}
		if err := e.RuleSet.check(); err != nil {
			return component.Content(err)
		}
		for _, next := range e.References {
			if seen[next] {
				continue
			}
			seen[next] = true
			if len(seen) > maxReferences {
				return component.Content(fmt.Errorf("it refers to more than %d schemas", maxReferences))
			}
			// A version that was deleted softly is still needed for the messages that were written with it.
			referenced, err := r.call(ctx, fmt.Sprintf("%s/versions/%d?deleted=true", subjectPath(next.Subject), next.Version), "", hasSchema)
			if hasCode(err, codeUnknownSchema) {
				err = component.Content(err)
			}
			if err == nil {
				err = add(referenced)
			}
			if err != nil {
				return err
			}
		}
		if !slices.Contains(texts, e.Schema) {
			texts = append(texts, e.Schema)
		}
		if sizeOf(texts) > maxSchemaSize {
			return component.Content(errLargeSchema)
		}
		return nil
	}
	if err := add(root); err != nil {
		return nil, 0, err
	}
	parsed, err := parseWritersSchema(texts...)
	return parsed, sizeOf(texts), component.Content(err)
}

func subjectPath(subject string) string { return "/subjects/" + url.PathEscape(subject) }
