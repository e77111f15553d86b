package avro

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// refreshAfter is how long the latest version of a subject is used before the registry is asked again.
const refreshAfter = time.Minute

// target is the schema with which format_avro writes the values, or the keys. It is safe for concurrent use.
type target struct {
	// subject is "" without a registry. file is zero if the latest version of the subject applies.
	subject   string
	file      schemaFile
	registers bool
	// known is nil until the registry has answered.
	known atomic.Pointer[version]
}

// version is a schema of a subject.
type version struct {
	id     int32
	schema *schema
	// confirmed is when the request began that has returned it. due is when it is requested again.
	confirmed, due time.Time
}

// writing is one call of format_avro.
type writing struct {
	// registry is nil without that option.
	registry *registry
	meter    *meter
	began    time.Time
}

func newTarget(options *component.Config, subjectOption, schemaOption string) *target {
	t := &target{subject: options.String(subjectOption), file: readSchemaFile(options, schemaOption, parseSchema)}
	t.registers = options.Bool("register") && options.Has(schemaOption)
	switch hasRegistry := options.Has("registry"); {
	case hasRegistry && t.subject == "":
		options.Errorf(subjectOption, "is required with registry; it is usually the name of the topic with -value or -key")
	case !hasRegistry && options.Has(subjectOption):
		options.Errorf(subjectOption, "needs registry")
	case !hasRegistry && !options.Has(schemaOption):
		options.Errorf(schemaOption, "is required without registry; want the name of a file, such as order.avsc")
	}
	return t
}

func (t *target) followsLatest() bool { return t.file.schema == nil }

// encode returns the Avro of a JSON text, and a note for the history.
func (t *target) encode(ctx context.Context, call writing, text []byte) (data []byte, note string, err error) {
	if call.registry == nil {
		if data, err = encode(call.meter, t.file.schema, text); isMisfit(err) {
			err = fmt.Errorf("the value does not fit the schema %s: %w", t.file.schema.name, err)
		}
		return data, "", err
	}
	v, err := t.current(ctx, call.registry)
	if err != nil {
		return nil, "", err
	}
	data, err = encode(call.meter, v.schema, text)
	if isMisfit(err) && t.followsLatest() && v.confirmed.Before(call.began) { // the value may be meant for a newer version
		if v, err = t.refresh(ctx, call.registry); err != nil {
			return nil, "", err
		}
		data, err = encode(call.meter, v.schema, text)
	}
	if isMisfit(err) {
		err = fmt.Errorf("the value does not fit schema %d of the subject %s: %w", v.id, t.subject, err)
	}
	if err != nil {
		return nil, "", err
	}
	return frame(v.schema, v.id, data), fmt.Sprint("schema ", v.id), nil
}

// current returns the version to write with. While the registry fails, that is the one which was the latest before.
func (t *target) current(ctx context.Context, r *registry) (*version, error) {
	known := t.known.Load()
	if known == nil {
		return t.refresh(ctx, r)
	}
	if !t.followsLatest() || time.Now().Before(known.due) {
		return known, nil
	}
	postponed := *known
	postponed.due = time.Now().Add(refreshAfter)
	if t.known.CompareAndSwap(known, &postponed) { // the other workers continue meanwhile
		if fresh, err := t.refresh(ctx, r); err == nil { // health reports an error
			return fresh, nil
		}
	}
	return known, nil
}

func (t *target) refresh(ctx context.Context, r *registry) (*version, error) {
	v := &version{schema: t.file.schema, confirmed: time.Now(), due: time.Now().Add(refreshAfter)}
	var err error
	if t.followsLatest() {
		v.id, v.schema, err = t.latest(ctx, r)
	} else {
		v.id, err = t.lookUp(ctx, r)
		if t.registers && isUnregistered(err) {
			v.id, err = t.post(ctx, r, "/versions", t.file.text)
		}
	}
	if err != nil {
		return nil, err
	}
	t.known.Store(v)
	return v, nil
}

func (t *target) latestEntry(ctx context.Context, r *registry) (entry, error) {
	return r.call(ctx, subjectPath(t.subject)+"/versions/latest", "", func(e entry) bool { return hasID(e) && hasSchema(e) })
}

func (t *target) latest(ctx context.Context, r *registry) (int32, *schema, error) {
	found, err := t.latestEntry(ctx, r)
	if err != nil {
		return 0, nil, err
	}
	if known := t.known.Load(); known != nil && known.id == *found.ID {
		return known.id, known.schema, nil
	}
	parsed, _, err := r.resolve(ctx, found)
	if unusable, is := errors.AsType[*component.ContentError](err); is { // no message is at fault, so all wait
		err = unusable.Err
		r.note(err)
	}
	if err != nil {
		return 0, nil, fmt.Errorf("the latest version of the subject %s: %w", t.subject, err)
	}
	return *found.ID, parsed, nil
}

// lookUp returns the id that the schema of the file has in the subject.
func (t *target) lookUp(ctx context.Context, r *registry) (int32, error) {
	id, err := t.post(ctx, r, "", t.file.text)
	// Apicurio compares texts. The schema may be there without white space, as Java's serializer sends it, or in any other layout.
	if compact := compactJSON(t.file.text); isUnregistered(err) && compact != t.file.text {
		id, err = t.post(ctx, r, "", compact)
	}
	if isUnregistered(err) {
		switch latest, failure := t.latestEntry(ctx, r); {
		case failure == nil && isSameJSON(latest.Schema, t.file.text):
			return t.idOf(latest, r)
		case failure == nil: // the subject exists, although Apicurio has reported otherwise
			err = &refusal{code: codeUnknownSchema, summary: "no version is equal to it"}
		case !isUnregistered(failure):
			return 0, failure
		}
		err = fmt.Errorf("the subject %s does not have the schema of the file; register it, or set register: true: %w", t.subject, err)
	}
	if hasCode(err, codeUnknownSchema) {
		err = component.Content(err)
	}
	return id, err
}

func compactJSON(text string) string {
	var compact bytes.Buffer
	_ = json.Compact(&compact, []byte(text)) // it has been parsed
	return compact.String()
}

func isSameJSON(a, b string) bool {
	first, err := message.ParseJSON([]byte(a), false)
	second, other := message.ParseJSON([]byte(b), false)
	return err == nil && other == nil && reflect.DeepEqual(first, second)
}

// post sends a schema to a route of the subject, and returns its id.
func (t *target) post(ctx context.Context, r *registry, route, text string) (int32, error) {
	found, err := r.call(ctx, subjectPath(t.subject)+route, text, hasID)
	if err != nil {
		return 0, err
	}
	return t.idOf(found, r)
}

// idOf returns the id of a version, unless a rule prevents writing with it. No message is at fault then, so all wait.
func (t *target) idOf(found entry, r *registry) (int32, error) {
	if err := found.RuleSet.check(); err != nil {
		err = fmt.Errorf("schema %d of the subject %s: %w", *found.ID, t.subject, err)
		r.note(err)
		return 0, err
	}
	return *found.ID, nil
}

func isUnregistered(err error) bool {
	return hasCode(err, codeUnknownSubject) || hasCode(err, codeUnknownSchema)
}

// test is refresh without any change.
func (t *target) test(ctx context.Context, r *registry) error {
	if t.followsLatest() {
		_, _, err := t.latest(ctx, r)
		return err
	}
	if _, err := t.lookUp(ctx, r); !t.registers || !isUnregistered(err) {
		return err
	}
	return nil
}
