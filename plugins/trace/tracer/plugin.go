package tracer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"

	"go.opentelemetry.io/otel"

	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

// plugin is the agent: it hands step events to an outbox.
type plugin struct {
	log *slog.Logger
	// version is reported to the host.
	version string

	mu     sync.Mutex // guards outbox
	outbox *outbox
	// hostDropped are the events that the host dropped, according to its last report.
	hostDropped atomic.Uint64
}

var (
	_ contract.Steps   = (*plugin)(nil)
	_ contract.Ender   = (*plugin)(nil)
	_ contract.Checker = (*plugin)(nil)
)

func newPlugin(log *slog.Logger) *plugin { return &plugin{log: log} }

// hearSDK redirects the OpenTelemetry SDK's messages from standard error to the log. The setting is global, so only main calls it.
func (p *plugin) hearSDK() {
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { p.log.Warn("exporting spans", "error", err) }))
}

// Check reads the options and their files as Premain does. It does not contact the collector.
func (p *plugin) Check(_ context.Context, premain contract.Premain) (warnings []string, err error) {
	if _, err = parseConfig(premain); err == nil {
		return nil, nil
	}
	var faults []error
	for fault := range strings.SplitSeq(err.Error(), "\n") { // the host finds the place of a fault by the key that it begins with
		faults = append(faults, errors.New(name+"."+strings.TrimPrefix(fault, name+".")))
	}
	return nil, errors.Join(faults...)
}

// Premain checks the options. A collector that does not answer is not an error: it may start later.
func (p *plugin) Premain(ctx context.Context, premain contract.Premain) (contract.Manifest, error) {
	cfg, err := parseConfig(premain)
	if err != nil {
		return contract.Manifest{}, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.outbox != nil {
		return contract.Manifest{}, errors.New("the trace plugin has been started already")
	}
	// The exporter outlives the call.
	exporter, err := newExporter(context.WithoutCancel(ctx), cfg)
	if err != nil {
		return contract.Manifest{}, fmt.Errorf("endpoint %s: %w", redact.URL(cfg.endpoint.String()), err)
	}
	p.outbox = newOutbox(newSpans(cfg, premain, p.version), &renewingExporter{spanExporter: exporter, cfg: cfg, log: p.log}, p.log)
	p.log.Info("steps are exported as spans", "endpoint", redact.URL(cfg.endpoint.String()), "protocol", "otlp/"+cfg.protocol, "sample", cfg.sample)
	return contract.Manifest{Name: name, Version: p.version, Interests: interests(cfg.sample)}, nil
}

// interests returns an interest in each kind of component that has steps.
func interests(sample float64) []contract.Interest {
	return []contract.Interest{
		{Kind: profiler.KindWorkflow, Steps: true, Traces: true, Sample: sample},
		{Kind: profiler.KindService, Steps: true, Nested: true}, {Kind: profiler.KindProducer, Steps: true, Nested: true},
	}
}

func (p *plugin) started() (*outbox, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.outbox == nil {
		return nil, errors.New("the trace plugin has not been started: premain comes first")
	}
	return p.outbox, nil
}

// Steps queues a batch. It does not wait for the collector.
func (p *plugin) Steps(_ context.Context, events []profiler.StepEvent, dropped uint64) error {
	outbox, err := p.started()
	if err != nil {
		return err
	}
	p.hostDropped.Store(dropped)
	outbox.put(events)
	return nil
}

// Shutdown exports what is there, for at most three seconds.
func (p *plugin) Shutdown(context.Context) error {
	outbox, err := p.started()
	if err != nil {
		return nil //nolint:nilerr // there is nothing to end
	}
	err = outbox.close() //nolint:contextcheck // what is left has its own time
	p.log.Info("no more spans are exported", "exported", outbox.exported.Load(), "dropped", outbox.dropped.Load(), "dropped_by_host", p.hostDropped.Load())
	return err
}
