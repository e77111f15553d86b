package avro

import (
	"context"
	"fmt"
	"math"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// reader is the service avro. It is safe for concurrent use.
type reader struct {
	service
	// valueSchema and keySchema are those of the files, or nil.
	valueSchema, keySchema *schema
	readsKey               bool
}

func newReader(options *component.Config, env component.Env) (*reader, error) {
	common, err := newService(options, env)
	r := &reader{
		service: common, readsKey: options.Bool("key") || options.Has("key-schema"),
		valueSchema: readSchemaFile(options, "schema", parseWritersSchema).schema,
		keySchema:   readSchemaFile(options, "key-schema", parseWritersSchema).schema,
	}
	for _, option := range []string{"schema", "key-schema"} {
		if r.registry != nil && options.Has(option) {
			options.Errorf(option, "cannot be used with registry, because each message then names its own schema; remove one of them")
		}
	}
	if r.registry == nil && options.Bool("key") && !options.Has("key-schema") {
		options.Errorf("key", "needs registry; without one, set key-schema")
	}
	return r, err
}

// TestConnection asks for a schema that hardly exists. That needs no right to list subjects, and only a registry answers with its error code.
func (r *reader) TestConnection(ctx context.Context) error {
	return r.testRegistry(ctx, func(fresh *registry) error {
		if _, err := fresh.entryByID(ctx, math.MaxInt32); !hasCode(err, codeUnknownSchema) {
			return err
		}
		return nil
	})
}

// Process implements component.Service. A part that fails keeps its content and its key.
func (r *reader) Process(ctx context.Context, parts []*component.Message) ([]*component.Message, error) {
	m := &meter{ctx: ctx}
	results := make([]*component.Message, 0, len(parts))
	for _, part := range parts {
		made, err := r.read(ctx, m, part)
		if err != nil {
			if err := failPart(part, err); err != nil {
				return nil, err
			}
			made = []*component.Message{part}
		}
		results = append(results, made...)
	}
	return results, nil
}

// decoded is what the content of a part has become.
type decoded struct {
	// values has one JSON text, or one for each record of a container file.
	values [][]byte
	// schema is nil for a tombstone.
	schema *schema
	// note is for the history.
	note string
}

func (r *reader) read(ctx context.Context, m *meter, part *component.Message) ([]*component.Message, error) {
	key := part.Metadata[metaKey]
	hasKey := r.readsKey && key != nil
	if err := r.refuseIDsInHeaders(part, hasKey); err != nil {
		return nil, err
	}
	if hasKey {
		var err error
		if key, err = r.readKey(ctx, m, key); err != nil {
			return nil, fmt.Errorf("the key: %w", err)
		}
	}
	content, err := r.readContent(ctx, m, part)
	if err != nil {
		return nil, err
	}
	part.Answer = content.note
	made := make([]*component.Message, len(content.values))
	for i, value := range content.values {
		made[i] = part.Derive(value)
		if hasKey {
			made[i].Metadata[metaKey] = key
		}
		if content.schema == nil {
			delete(made[i].Metadata, metaType)
		} else {
			made[i].Metadata[metaType] = content.schema.name
		}
	}
	return made, nil
}

// refuseIDsInHeaders keeps data without a frame from being read with a wrong schema. A record that begins with nulls looks like a frame.
func (r *reader) refuseIDsInHeaders(part *component.Message, hasKey bool) error {
	const reason = "the id of the schema is in the header %s, which is not supported; let the sender put it before the data"
	switch {
	case r.registry == nil:
		return nil
	case hasKey && part.Metadata[headerKeyID] != nil:
		return misfit(reason, headerKeyID)
	case !isTombstone(part) && part.Metadata[headerValueID] != nil:
		return misfit(reason, headerValueID)
	}
	return nil
}

func (r *reader) readKey(ctx context.Context, m *meter, key any) (any, error) {
	var data []byte
	switch key := key.(type) {
	case []byte:
		data = key
	case string:
		data = []byte(key)
	default:
		return nil, misfit("the metadata %s has been decoded or replaced by an earlier step", metaKey)
	}
	value, err := r.readValue(ctx, m, r.keySchema, data)
	if err != nil {
		return nil, err
	}
	parsed, err := message.ParseJSON(value.values[0], false)
	return parsed, component.Content(err)
}

func (r *reader) readContent(ctx context.Context, m *meter, part *component.Message) (decoded, error) {
	if isTombstone(part) {
		return decoded{values: [][]byte{part.Content}, note: "tombstone"}, nil
	}
	if hasContainerMagic(part.Content) {
		file, err := openContainer(part.Content)
		if err == nil {
			records, s, err := file.read(m)
			if err != nil {
				return decoded{}, fmt.Errorf("the container file: %w", err)
			}
			return decoded{values: records, schema: s, note: fmt.Sprintf("container file, records: %d", len(records))}, nil
		}
		if r.valueSchema == nil { // otherwise it may be a value that happens to begin like a file
			return decoded{}, fmt.Errorf("the header of the container file: %w", err)
		}
	}
	if r.registry == nil && r.valueSchema == nil {
		return decoded{}, misfit("the content is no Avro container file; to read a single value, set registry or schema")
	}
	return r.readValue(ctx, m, r.valueSchema, part.Content)
}

// readValue decodes one value. fromFile is nil with a registry.
func (r *reader) readValue(ctx context.Context, m *meter, fromFile *schema, data []byte) (decoded, error) {
	id, isFramed := frameID(data)
	if fromFile != nil {
		text, err := decode(m, fromFile, data)
		if isMisfit(err) && isFramed {
			err = fmt.Errorf("%w; if the sender uses a schema registry, set registry", err)
		}
		if err != nil {
			return decoded{}, fmt.Errorf("the data does not fit the schema %s: %w", fromFile.name, err)
		}
		return decoded{values: [][]byte{text}, schema: fromFile}, nil
	}
	if !isFramed {
		return decoded{}, misfit("the data does not begin with a zero and the id of a schema, so it is not Avro in Confluent's wire format")
	}
	s, err := r.registry.schemaByID(ctx, id)
	if err != nil {
		return decoded{}, err
	}
	text, err := decode(m, s, unframe(s, data))
	if err != nil {
		return decoded{}, fmt.Errorf("the data does not fit schema %d: %w", id, err)
	}
	return decoded{values: [][]byte{text}, schema: s, note: fmt.Sprint("schema ", id)}, nil
}
