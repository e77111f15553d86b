package pipelines_test

import (
	"context"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// runNative runs the pipeline in Benthos. It has to come to its end, or its requests to their answers.
func (p *pipeline) runNative(t testing.TB) outcome {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	r := newReceiver(t, p.Receiver)
	at := p.prepare(t, r)
	var log logBuffer
	builder := service.NewStreamBuilder()
	must(t, builder.SetYAML(at.fill(p.nativeText(t))))
	builder.SetLogger(slog.New(slog.NewTextHandler(&log, nil)))
	stream, err := builder.Build()
	must(t, err)
	p.buildResources(ctx, t, stream.Resources())
	ended := make(chan error, 1)
	go func() { ended <- stream.Run(ctx) }()
	answers := p.send(ctx, at)
	for p.StopAfter != "" && !p.isEnough(p.collect(t, at, r, answers)) && ctx.Err() == nil {
		time.Sleep(pause)
	}
	if len(p.Requests) > 0 || p.StopAfter != "" {
		must(t, stream.Stop(ctx))
	}
	if err := <-ended; err != nil {
		_ = stream.StopWithin(0)
		t.Fatalf("native Benthos: %v\n%s\n%s", err, difference(p.collect(t, at, r, answers), outcome{}), log.String())
	}
	return p.order(p.collect(t, at, r, answers))
}

// buildResources builds the resources before the stream runs. Benthos builds each at its first use, and two concurrent first uses get
// an instance each, of which one is never closed.
func (p *pipeline) buildResources(ctx context.Context, t testing.TB, in *service.Resources) {
	t.Helper()
	for kind, build := range map[string]func(label string) error{
		"cache_resources":      func(label string) error { return in.AccessCache(ctx, label, func(service.Cache) {}) },
		"rate_limit_resources": func(label string) error { return in.AccessRateLimit(ctx, label, func(service.RateLimit) {}) },
		"processor_resources":  func(label string) error { return in.AccessProcessor(ctx, label, func(*service.ResourceProcessor) {}) },
		"output_resources":     func(label string) error { return in.AccessOutput(ctx, label, func(*service.ResourceOutput) {}) },
	} {
		resources, _ := p.Config[kind].([]any)
		for _, resource := range resources {
			must(t, build(resource.(map[string]any)["label"].(string)))
		}
	}
}

// nativeText is the configuration for Benthos. It has one thread if it does not say otherwise: with more of them the order is lost.
func (p *pipeline) nativeText(t testing.TB) string {
	t.Helper()
	config := map[string]any{"metrics": map[string]any{"none": map[string]any{}}}
	maps.Copy(config, p.Config)
	maps.Copy(config, p.Native)
	steps := map[string]any{"threads": 1}
	if given, ok := config["pipeline"].(map[string]any); ok {
		maps.Copy(steps, given)
	}
	config["pipeline"] = steps
	return yamlText(t, config)
}

// logBuffer is a log that can be read while it is written.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
