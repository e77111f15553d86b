package csv

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native/nativetest"
	"github.com/understudy-ha/understudy/plugins/component"
)

// failed begins the outcome of a step that has failed. An expected outcome with this prefix is a part of the error.
const failed = "error: "

func expect(t *testing.T, what, got, want string) {
	t.Helper()
	if part, fails := strings.CutPrefix(want, failed); got != want && (!fails || !strings.HasPrefix(got, failed) || !strings.Contains(got, part)) {
		t.Errorf("%s:\n got %s\nwant %s", what, got, want)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// outcome returns the contents of the parts, one in each line, or the error.
func outcome(parts service.MessageBatch, err error) string {
	if err != nil {
		return failed + err.Error()
	}
	var contents []string
	for _, part := range parts {
		contents = append(contents, string(must(part.AsBytes())))
	}
	return strings.Join(contents, "\n")
}

// runService runs the service csv. options is YAML without the braces.
func runService(ctx context.Context, options, content string, log io.Writer) (service.MessageBatch, error) {
	s, err := nativetest.Build(Components(), "csv", "{"+options+"}", component.Env{Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		return nil, err
	}
	return s.Each(ctx, service.NewMessage([]byte(content)))
}

func read(t *testing.T, options, content string) string {
	t.Helper()
	return outcome(runService(t.Context(), options, content, io.Discard))
}

// format runs the service format_csv on a batch.
func format(t *testing.T, options string, contents ...string) string {
	t.Helper()
	s, err := nativetest.Build(Components(), "format_csv", "{"+options+"}", component.Env{})
	if err != nil {
		return outcome(nil, err)
	}
	var parts service.MessageBatch
	for _, content := range contents {
		parts = append(parts, service.NewMessage([]byte(content)))
	}
	file, err := s.Merge(t.Context(), parts)
	return outcome(service.MessageBatch{file}, err)
}

// query runs an expression of Bloblang.
func query(expression, content string) string {
	executor, err := bloblang.Parse("root = " + expression)
	if err != nil {
		return outcome(nil, err)
	}
	m, err := service.NewMessage([]byte(content)).BloblangQuery(executor)
	return outcome(service.MessageBatch{m}, err)
}

func unarchive(t *testing.T, format, content string) string {
	t.Helper()
	split, err := Unarchiver(format, breaksKeep)
	if err != nil {
		return outcome(nil, err)
	}
	return outcome(split(t.Context(), service.NewMessage([]byte(content))))
}

// scan runs the scanner on a stream that gives one byte at a time. err is why it has ended early.
func scan(t *testing.T, options, content string) (parts service.MessageBatch, err error) {
	t.Helper()
	creator := must(newScannerCreator(must(scannerSpec().ParseYAML("{"+options+"}", nil)), nil))
	source := io.NopCloser(iotest.OneByteReader(strings.NewReader(content)))
	s := must(creator.Create(source, func(context.Context, error) error { return nil }, service.NewScannerSourceDetails()))
	for {
		batch, _, err := s.NextBatch(t.Context())
		if errors.Is(err, io.EOF) {
			return parts, nil
		}
		if err != nil {
			return parts, err
		}
		parts = append(parts, batch...)
	}
}
