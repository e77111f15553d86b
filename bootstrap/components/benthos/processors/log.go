package processors

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"
)

// logging stands in for Benthos's processor log, which takes the text of a message for a format: "100% sure" became "100%!s(MISSING)ure"
// (processor_log.go, v4.60.0).
type logging struct {
	logger  *service.Logger
	say     func(logger *service.Logger, template string, args ...any)
	message *service.InterpolatedString
	fields  map[string]*service.InterpolatedString
	mapping *bloblang.Executor
}

// levels are those of a line in the log.
var levels = map[string]func(*service.Logger, string, ...any){
	"TRACE": (*service.Logger).Tracef, "DEBUG": (*service.Logger).Debugf, "INFO": (*service.Logger).Infof,
	"WARN": (*service.Logger).Warnf, "ERROR": (*service.Logger).Errorf,
}

func logSpec() *service.ConfigSpec {
	return service.NewConfigSpec().Fields(
		service.NewStringField("level").Default("INFO"), service.NewInterpolatedStringField("message").Default(""),
		service.NewBloblangField("fields_mapping").Optional(), service.NewInterpolatedStringMapField("fields").Optional(),
	)
}

func newLogging(parsed *service.ParsedConfig, resources *service.Resources) (service.BatchProcessor, error) {
	level, err := parsed.FieldString("level")
	if err != nil {
		return nil, err
	}
	l := &logging{logger: resources.Logger().With("custom_source", true), say: levels[strings.ToUpper(level)]}
	if l.say == nil {
		return nil, fmt.Errorf("log level not recognised: %s; want one of ERROR, WARN, INFO, DEBUG, TRACE", level)
	}
	if l.message, err = parsed.FieldInterpolatedString("message"); err != nil {
		return nil, err
	}
	if parsed.Contains("fields") {
		if l.fields, err = parsed.FieldInterpolatedStringMap("fields"); err != nil {
			return nil, err
		}
	}
	if parsed.Contains("fields_mapping") {
		l.mapping, err = parsed.FieldBloblang("fields_mapping")
	}
	return l, err
}

// ProcessBatch logs a line for each message, and passes the message on unchanged.
func (l *logging) ProcessBatch(_ context.Context, messages service.MessageBatch) ([]service.MessageBatch, error) {
	// Making an executor costs as much as the batch has parts.
	batch := logBatch{message: messages.InterpolationExecutor(l.message), fields: map[string]*service.MessageBatchInterpolationExecutor{}}
	for key, field := range l.fields {
		batch.fields[key] = messages.InterpolationExecutor(field)
	}
	if l.mapping != nil {
		batch.mapping = messages.BloblangExecutor(l.mapping)
	}
	for i := range messages {
		if err := l.write(batch, i); err != nil {
			l.logger.Errorf("%v", err)
		}
	}
	return []service.MessageBatch{messages}, nil
}

// logBatch has the expressions of a log processor, bound to one batch.
type logBatch struct {
	message *service.MessageBatchInterpolationExecutor
	fields  map[string]*service.MessageBatchInterpolationExecutor
	mapping *service.MessageBatchBloblangExecutor
}

func (l *logging) write(batch logBatch, i int) error {
	logger := l.logger
	if batch.mapping != nil {
		fields, err := mapped(batch.mapping, i)
		if err != nil {
			return fmt.Errorf("fields_mapping: %w", err)
		}
		for _, key := range slices.Sorted(maps.Keys(fields)) {
			logger = logger.With(key, fields[key])
		}
	}
	for _, key := range slices.Sorted(maps.Keys(batch.fields)) {
		value, err := batch.fields[key].TryString(i)
		if err != nil {
			return fmt.Errorf("field %s: %w", key, err)
		}
		logger = logger.With(key, value)
	}
	text, err := batch.message.TryString(i)
	if err != nil {
		return fmt.Errorf("message: %w", err)
	}
	l.say(logger, "%s", text)
	return nil
}

func mapped(by *service.MessageBatchBloblangExecutor, i int) (map[string]any, error) {
	result, err := by.Query(i)
	if err != nil || result == nil {
		return nil, err
	}
	root, err := result.AsStructured()
	if err != nil {
		return nil, err
	}
	fields, ok := root.(map[string]any)
	if !ok {
		return nil, fmt.Errorf("it gives %T, want an object", root)
	}
	return fields, nil
}

// Close has nothing to close.
func (*logging) Close(context.Context) error { return nil }
