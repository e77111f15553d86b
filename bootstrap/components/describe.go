package components

import (
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/catalog"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpserver"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// Catalog describes every type that an adapter file can have, sorted by name.
func (f *Factory) Catalog() ([]catalog.Entry, error) {
	var entries []catalog.Entry
	for _, definition := range f.registry.Definitions() {
		entries = append(entries, catalog.Entry{
			Spec: definition.Spec, Value: component.TypeObject, Registered: true, Benthos: f.isNative(definition.Spec.Kind, definition.Spec.Name),
		})
	}
	entries = append(entries, catalog.Entry{Value: catalog.TypeProducers, Spec: component.Spec{
		Kind: component.KindProducer, Name: typeAll, Summary: "Gives each message to a list of producers, in order. A retry resumes at the one that failed.",
	}})
	for _, kind := range []profiler.Kind{profiler.KindConsumer, profiler.KindService, profiler.KindProducer} {
		described, err := f.runtime.Describe(kinds[kind].benthos)
		if err != nil {
			return nil, err
		}
		for _, entry := range described {
			if entry.Kind = kinds[kind].public; f.isNative(entry.Kind, entry.Name) {
				continue
			}
			entries = append(entries, entry)
			if entry.Name == aliases[kind] {
				entries = append(entries, asHTTP(entry))
			}
		}
	}
	slices.SortStableFunc(entries, func(a, b catalog.Entry) int { return strings.Compare(a.Name, b.Name) })
	return entries, nil
}

// asHTTP returns the entry of an alias of http under that name, with the default that unpack sets.
func asHTTP(entry catalog.Entry) catalog.Entry {
	entry.Name, entry.Options = typeHTTP, slices.Clone(entry.Options)
	for i, option := range entry.Options {
		if entry.Kind == component.KindConsumer && option.Name == "decompress" {
			entry.Options[i].Default = "true"
		}
	}
	return entry
}

// Schema returns a JSON Schema of the adapter file.
func (f *Factory) Schema() (map[string]any, error) {
	entries, err := f.Catalog()
	if err != nil {
		return nil, err
	}
	return catalog.Schema(entries, httpserver.Options), nil
}
