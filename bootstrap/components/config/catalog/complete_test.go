package catalog_test

import (
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/config/catalog"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// The catalog, and so the schema, has each type that an adapter file can have exactly once, whether it is registered or not.
func TestCatalogHasEveryType(t *testing.T) {
	from := factory(t)
	entries, err := from.Catalog()
	must(t, err)
	for kind, public := range map[profiler.Kind]component.Kind{
		profiler.KindConsumer: component.KindConsumer, profiler.KindService: component.KindService, profiler.KindProducer: component.KindProducer,
	} {
		var got []string
		for _, entry := range slices.DeleteFunc(slices.Clone(entries), func(e catalog.Entry) bool { return e.Kind != public }) {
			got = append(got, entry.Name)
		}
		if want := slices.Sorted(slices.Values(from.Types(kind))); !slices.Equal(got, want) {
			t.Errorf("%s: the catalog has %q, but the factory makes %q", public, got, want)
		}
	}
}
