package components

import (
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"iter"
	"net"
	"path"
	"path/filepath"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// Survey checks valid components against this machine, and changes nothing. A missing or inaccessible folder is an error. Settings that may
// be intended get a warning.
func (f *Factory) Survey(specs iter.Seq[ports.Spec]) (faults, warnings []error) {
	defer func() { faults, warnings = f.secrets.Errors(faults), f.secrets.Errors(warnings) }()
	var found loopFinder
	failing := false // messages may come with a failure, which only processors inside of their consumer leave on them
	var consumer ports.Spec
	for _, spec := range f.flatten(specs) {
		source := f.source(spec.File)
		node, _ := f.resolve(spec)
		if why := f.inVain(spec, node); why != "" && !failing && !spec.Marked {
			warnings = append(warnings, source.Fault(node.Content[0].Line, "%s: %s", spec.Kind, why))
		}
		if f.runtime.Has(node, "dedupe") {
			warnings = append(warnings, source.Fault(node.Content[0].Line, "%s: %s", spec.Kind, adviceOnDedupe))
		}
		if spec.Kind == profiler.KindConsumer {
			consumer, warnings = spec, append(warnings, f.surveySizes(source, spec, node)...)
		}
		if spec.Kind == profiler.KindProducer { // the first after a consumer is that of its workflow, and the others are on-errors
			if f.starves(consumer, spec) {
				warnings = append(warnings, source.Fault(node.Content[0].Line, "%s: %s", spec.Kind, adviceOnGathering))
			}
			consumer = ports.Spec{}
		}
		warnings = append(warnings, surveyOpenPaths(source, node)...)
		failing = spec.Kind == profiler.KindConsumer && f.runtime.Has(node, "processors")
		if definition, registered := f.definition(spec); registered {
			wrong, odd := f.surveyRegistered(definition, spec, node, &found)
			faults, warnings = append(faults, wrong...), append(warnings, odd...)
			continue
		}
		_, inside := f.layout(spec, node)
		for _, one := range inside {
			wrong, odd := f.surveyRegistered(one.definition, one.spec, one.Node, &loopFinder{})
			faults, warnings = append(faults, wrong...), append(warnings, odd...)
		}
		if spec.Kind == profiler.KindProducer {
			if f.runtime.WaitsForEver(node) {
				warnings = append(warnings, source.Fault(node.Content[0].Line, "%s: %s", spec.Kind, adviceOnBatching))
			}
			faults = append(faults, f.surveyFiles(source, node)...)
			faults = append(faults, f.runtime.Construct(spec.Path, node)...)
			continue
		}
		if name := f.runtime.Rereads(node); spec.Kind == profiler.KindConsumer && name != "" {
			warnings = append(warnings, source.Fault(node.Line, "consumer: %s begins at the top whenever its workflow starts, %s", name, again(spec)))
		}
	}
	return faults, append(warnings, found.loops()...)
}

// Build builds the components as a start does, and closes them again, so that build errors appear before the node becomes master.
func (f *Factory) Build(ctx context.Context, specs iter.Seq[ports.Spec]) (faults []error) {
	for _, spec := range f.flatten(specs) {
		var made interface{ Close(context.Context) error }
		var err error
		switch spec.Kind {
		case profiler.KindConsumer:
			made, err = f.Consumer(spec)
		case profiler.KindService:
			made, err = f.Service(spec) //nolint:contextcheck // what it starts ends with the close
		default:
			made, err = f.Producer(spec) //nolint:contextcheck // as above
		}
		if err == nil {
			err = errors.Join(made.Close(ctx), f.rehearse(ctx, spec))
		}
		if err != nil {
			faults = append(faults, err)
		}
	}
	return faults
}

// rehearse builds an input or an output of Benthos, which a start does only when it opens them.
func (f *Factory) rehearse(ctx context.Context, spec ports.Spec) error {
	if _, registered := f.definition(spec); registered || spec.Kind == profiler.KindService {
		return nil
	}
	node, _ := f.resolve(spec)
	return f.secrets.Error(f.runtime.Rehearse(ctx, kinds[spec.Kind].benthos, spec.Path, node))
}

const adviceOnBatching = "a batching inside of another output or in a resource gets no more messages than the workflow's pool at a time, and " +
	"without a period it waits for ever for the rest; give it a period, or make it the batching of the producer itself"

const adviceOnGathering = "it waits for several messages, but the consumer kafka delivers the next record of a partition only when the one before is " +
	"done, so each file or batch gets one record of each partition; set order: none on the consumer, and pool: 1 keeps the order"

// starves reports whether a producer waits for more messages than its consumer has in flight.
func (f *Factory) starves(consumer, producer ports.Spec) bool {
	if consumer.Type != "kafka" {
		return false
	}
	definition, registered := f.definition(consumer)
	node, _ := f.resolve(consumer)
	return registered && f.parse(definition, consumer, node).String("order") == "partition" && f.Traits(producer).Gathers > 1
}

const adviceOnDedupe = "dedupe takes a message that comes to it again, after a failure or a takeover, for its own repeat, and drops it: it is lost. " +
	"A message-id of the workflow detects duplicates without that; fs supplies ids automatically, and jetstream with message-id: header"

// inVain explains why a component that handles failed messages never gets any. Benthos marks a failed message and passes it on, but here a
// failure ends its way through the workflow.
func (f *Factory) inVain(spec ports.Spec, node *yaml.Node) string {
	switch {
	case spec.Kind == profiler.KindService && spec.Type == "catch":
		return "catch never runs as a service of its own: a message that a service before it has failed goes to the on-error, and does not come " +
			"here; set on-error: pass for this workflow, or make them one service, processors: [..., {catch: [...]}]"
	case spec.Kind == profiler.KindProducer && f.runtime.Has(node, "reject_errored") && !f.runtime.Has(node, "processors"):
		return "reject_errored rejects nothing here: a message that a service has failed does not come to the producer but to the on-error, " +
			"without Benthos's mark; leave it out"
	}
	return ""
}

// again warns of the consequences of a consumer that rereads its source at each start.
func again(spec ports.Spec) string {
	const remembered = "among the last cachesync.dedupe.count messages of all workflows (100000 by default), for cachesync.dedupe.time (24h), " +
		"and with cachesync.store=memory until all nodes are down"
	if spec.MessageID != nil {
		return "and by its message-id what was done is known only " + remembered +
			"; if the source has more, everything is redelivered: raise these, or take fs, which consumes each file once"
	}
	return "so that everything is redelivered after a restart and a takeover; take fs, which consumes each file once, or give the workflow a " +
		"message-id, by which what was done is known " + remembered
}

// surveyRegistered asks a registered component for its findings, and adds it to the search for loops.
func (f *Factory) surveyRegistered(definition component.Definition, spec ports.Spec, node *yaml.Node, found *loopFinder) (faults, warnings []error) {
	source := f.source(spec.File)
	instance, faults := f.instance(definition, spec, node)
	if instance == nil {
		return faults, nil
	}
	found.add(endpoint{instance, path.Dir(spec.Path), source, node.Line})
	surveyor, is := instance.Component.(component.Surveyor)
	if !is {
		return faults, nil
	}
	for _, finding := range surveyor.Survey() {
		text := fmt.Sprintf("%s %s: %s: %s", spec.Kind, spec.Type, finding.Option, finding.Message)
		if finding.Warning {
			warnings = append(warnings, source.Fault(node.Line, "%s", text))
		} else {
			faults = append(faults, source.Fault(instance.Config.Line(finding.Option), "%s", text))
		}
	}
	return faults, warnings
}

// surveyFiles checks the paths of Benthos's file output, which creates missing folders.
func (f *Factory) surveyFiles(source document.Source, node *yaml.Node) (faults []error) {
	for key, value := range document.Pairs(node) {
		for option, path := range document.Pairs(value) {
			if key.Value != "file" || option.Value != "path" || strings.Contains(path.Value, "${!") {
				continue
			}
			dir, err := filepath.Abs(path.Value)
			if !filepath.IsAbs(path.Value) && f.options.Dir != "" {
				dir, err = filepath.Join(f.options.Dir, path.Value), nil
			}
			if err == nil {
				err = fs.Usable(filepath.Dir(dir), true)
			}
			if err != nil {
				faults = append(faults, source.Fault(path.Line, "producer file: path: %v", err))
			}
		}
	}
	for _, child := range node.Content {
		faults = append(faults, f.surveyFiles(source, child)...)
	}
	return faults
}

// SurveyPorts tries the addresses that components listen on while this node leads.
func (f *Factory) SurveyPorts(specs iter.Seq[ports.Spec]) (faults, warnings []error) {
	for _, l := range f.listeners(f.options.HTTP, f.options.File, specs) {
		fault, warning := Listenable(l.Address)
		if fault != nil {
			faults = append(faults, l.fault(fault))
		}
		if warning != nil {
			warnings = append(warnings, l.fault(warning))
		}
	}
	return faults, warnings
}

// listener is an address with its place in a file.
type listener struct {
	benthos.Listener
	source document.Source
	what   string
}

func (l listener) fault(err error) error {
	return l.source.Fault(l.Line, "%s: address: %v", l.what, err)
}

// listeners are the address of a shared server, http, and those that components have.
func (f *Factory) listeners(http *yaml.Node, file string, specs iter.Seq[ports.Spec]) (found []listener) {
	if http != nil {
		source := f.source(file)
		node, _ := source.Resolve(http)
		for key, value := range document.Pairs(node) {
			if key.Value == "address" {
				found = append(found, listener{benthos.Listener{Address: value.Value, Line: value.Line}, source, "http"})
			}
		}
	}
	for _, spec := range f.flatten(specs) {
		source := f.source(spec.File)
		node, _ := f.resolve(spec)
		for _, l := range benthos.Listeners(node) {
			found = append(found, listener{l, source, spec.Kind.String()})
		}
	}
	return found
}

// SurveyReload checks whether the workflows of cfg, this factory's file, could start on a node that runs another file. It looks for missing
// or inaccessible folders and addresses in use, and skips what both files share.
func (f *Factory) SurveyReload(before, cfg *adapterfile.Config) []error {
	known := map[string]string{}
	for spec := range before.Specs {
		known[spec.Path] = adapterfile.Canonical(spec.Node)
	}
	faults, _ := f.Survey(func(yield func(ports.Spec) bool) {
		for spec := range cfg.Specs {
			if text, there := known[spec.Path]; (!there || text != adapterfile.Canonical(spec.Node)) && !yield(spec) {
				return
			}
		}
	})
	// A port that this node already uses will be free after the reload, whatever its host address.
	taken := map[string]bool{}
	for _, l := range f.listeners(before.HTTP, before.File, before.Specs) {
		_, port, _ := net.SplitHostPort(l.Address)
		taken[port] = true
	}
	for _, l := range f.listeners(cfg.HTTP, cfg.File, cfg.Specs) {
		if _, port, _ := net.SplitHostPort(l.Address); taken[port] {
			continue
		}
		if probe, err := net.Listen("tcp", l.Address); err != nil {
			faults = append(faults, l.fault(fmt.Errorf("%w; choose a free port, at an address of this machine", err)))
		} else {
			_ = probe.Close()
		}
	}
	return faults
}

// Listenable briefly listens on a TCP address. A missing permission is an error. An address in use may belong to the running node that is
// being checked.
func Listenable(address string) (fault, warning error) {
	listener, err := net.Listen("tcp", address)
	switch {
	case err == nil:
		return listener.Close(), nil
	case errors.Is(err, iofs.ErrPermission):
		return fmt.Errorf("%w: take a port above 1023, or permit it", err), nil
	}
	return nil, fmt.Errorf("%w: that is right if this node runs, and has it; else it could not work: end what has it, or take another address", err)
}
