package fs

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
)

// Takes says whether the consumer may take what the producer writes. It is tried with the message of a file that the consumer takes; what
// that does not tell counts as yes.
func (c ConsumerConfig) Takes(p ProducerConfig) bool {
	if p.Directory != c.Directory && (!c.Recursive || !within(c.Directory, p.Directory)) {
		return false
	}
	given := c.Filter.example()
	if given == "" {
		return true
	}
	part := service.NewMessage(nil)
	part.MetaSetMut(adapter.MetaMessageID, "0")
	part.MetaSetMut(metaFileName, filepath.Base(given))
	part.MetaSetMut("fs_rel_path", given)
	part.MetaSetMut("fs_rel_dir", filepath.ToSlash(filepath.Dir(given)))
	producer := &Producer{config: p}
	name, err := producer.name(producer.withNames(service.MessageBatch{part}), 0, adapter.NewestForms)
	if err != nil {
		return true // it wants metadata that others set
	}
	written, err := filepath.Rel(c.Directory, filepath.Join(p.Directory, name))
	if err != nil || !c.Recursive && written != filepath.Base(written) {
		return false
	}
	hidden := strings.Contains("/"+filepath.ToSlash(written), "/.")
	return !hidden && c.Filter.matches(written)
}

var wildcards = strings.NewReplacer("**", "x", "*", "x", "?", "x")

// example is a name that the filter lets through, "" if none is found easily.
func (f Filter) example() string {
	names := []string{"x"}
	for _, p := range f.Include {
		names = append(names, wildcards.Replace(p.glob))
	}
	i := slices.IndexFunc(names, func(name string) bool { return name != "" && f.matches(name) })
	if i < 0 {
		return ""
	}
	return names[i]
}
