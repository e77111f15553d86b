package processors_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// scan returns a line for each message of a stream, one for the error that ends it, and one for the acknowledgement of the stream.
func scan(t *testing.T, environment *service.Environment, config string, stream []byte) (lines []string) {
	t.Helper()
	creator := must(must(service.NewConfigSpec().Field(service.NewScannerField("it")).ParseYAML("it: "+config, environment)).FieldScanner("it"))
	acknowledged := "no acknowledgement"
	scanner := must(creator.Create(io.NopCloser(bytes.NewReader(stream)), func(_ context.Context, err error) error {
		acknowledged = fmt.Sprint("acknowledged: ", err == nil)
		return nil
	}, service.NewScannerSourceDetails()))
	for {
		batch, ack, err := scanner.NextBatch(t.Context())
		if err != nil {
			must(0, scanner.Close(t.Context()))
			return append(lines, fmt.Sprint("at its end: ", errors.Is(err, io.EOF)), acknowledged)
		}
		name, _ := batch[0].MetaGet("tar_name")
		content := must(batch[0].AsBytes())
		if message.IsUnreadable(batch[0]) && strings.Contains(batch[0].GetError().Error(), "memory.max.result.size") {
			name = "too large"
		}
		lines = append(lines, fmt.Sprintf("%.10q %d %s", content, len(content), name))
		must(0, ack(t.Context(), nil))
	}
}

func TestScanners(t *testing.T) {
	const limit = 100_000
	small, large := bytes.Repeat([]byte("a"), limit/2), bytes.Repeat([]byte("b"), 3*limit)
	long := bytes.Repeat(append(slices.Clone(small), '\n'), 10) // the stream may be longer than the limit
	withLimits(t, budget.Limits{Size: limit, Parts: 100})
	environment := ours()
	type example struct {
		config    string
		good, bad []byte
	}
	examples := []example{
		{"{to_the_end: {}}", small, large},
		{"{tar: {}}", tarOf(small, nil, small, small), tarOf(small, large, small)},
		{"{decompress: {algorithm: gzip, into: {tar: {}}}}", compress("gzip", tarOf(small, small, small)), compress("gzip", tarOf(large))},
		{"{decompress: {algorithm: gzip, into: {lines: {max_buffer_size: 9000000}}}}", compress("gzip", long), compress("gzip", slices.Concat(long, large))},
		{
			"{decompress: {algorithm: gzip, into: {decompress: {algorithm: lz4}}}}",
			compress("gzip", compress("lz4", small)), compress("gzip", compress("lz4", large)),
		},
	}
	for _, algorithm := range []string{"gzip", "pgzip", "zlib", "flate", "lz4"} {
		examples = append(examples, example{"{decompress: {algorithm: " + algorithm + "}}", compress(algorithm, small), compress(algorithm, large)})
	}
	for _, e := range examples {
		if got, want := scan(t, environment, e.config, e.good), scan(t, service.GlobalEnvironment(), e.config, e.good); !slices.Equal(got, want) {
			t.Errorf("%s:\n got %q\nwant %q", e.config, got, want)
		}
		got := scan(t, environment, e.config, e.bad)
		if all := strings.Join(got, "\n"); !strings.HasSuffix(all, "\"\" 0 too large\nat its end: false\nacknowledged: false") ||
			strings.Count(all, "too large") != 1 || strings.Contains(all, "bbb") {
			t.Errorf("%s of a message that is too large: %q", e.config, got)
		}
	}
}
