package spec

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/compatibility"
	"github.com/understudy-ha/understudy/profiler"
)

// Compatibility is the level at which a file was read.
type Compatibility struct {
	Level compatibility.Level
	// Declared is set if the file sets the level.
	Declared bool
	// Imported is set if import has written the file, at a level at which it merges steps.
	Imported bool
	// added lists the defaults of the level by their place: the path of a workflow, a channel or the adapter.
	added map[string][]string
}

// Legacy returns the old behaviours of the level.
func (c *Compatibility) Legacy() compatibility.Legacy { return c.Level.Legacy() }

// ImportMark is in the first comment of a file that import has written.
const ImportMark = "by bootstrap import."

var levelKinds = map[profiler.Kind]compatibility.Kind{
	profiler.KindConsumer: compatibility.Consumer, profiler.KindService: compatibility.Service, profiler.KindProducer: compatibility.Producer,
}

func (r *reader) readLevel(adapter values) {
	declared := compatibility.Level(r.word(adapter, "adapter", "compatibility", append([]string{""}, compatibility.Levels()...)...))
	if c := &r.compatibility; !c.Declared {
		c.Level, c.Declared = cmp.Or(declared, c.Level), declared != ""
	}
	r.compatibility.Imported = !declared.Legacy().UnmergedImports && strings.Contains(r.texts[0], ImportMark)
}

func (c *Compatibility) apply(place string, kind compatibility.Kind, node *yaml.Node) {
	c.added[place] = append(c.added[place], c.Level.Apply(kind, node)...)
}

// applyToOwn adds the defaults that depend on the circumstances to a workflow whose components are in the adapter file.
func (c *Compatibility) applyToOwn(place string, w *WorkflowConfig) {
	c.apply(place, compatibility.Consumer|compatibility.InAdapterFile, w.Consumer.Node)
	c.retryInOnePlace(place, w)
}

// Assuming returns the file as it reads at a level, unless it sets its own. The results are those of Load.
func (c *Config) Assuming(level compatibility.Level) (*Config, error) {
	if c.Compatibility.Declared || c.Compatibility.Level == level {
		return c, nil
	}
	other, err := loadSources(c.File, c.Sources, Compatibility{Level: level}, nil)
	if other != nil {
		other.Snapshot = c.Snapshot
	}
	return other, err
}

// LevelNotes returns, for a file that sets no level, a line for each workflow whose results may differ between 0.2.0 and 0.3.0.
// imported returns the text of the mapping files that a component uses.
func (c *Config) LevelNotes(imported func(*yaml.Node) string) (notes []string) {
	old, err := c.Assuming(compatibility.V02)
	if err != nil || c.Compatibility.Declared {
		return nil
	}
	format := `workflow %s: results may differ from 0.2.0, which worked as with %s; set adapter.compatibility to "0.2" for those results, or to "0.3"`
	if old == c {
		format = `workflow %s keeps the results of 0.2.0 with %s, because its cluster was upgraded; set adapter.compatibility to "0.2" to confirm that`
	}
	defaults := old.levelDefaults(imported)
	for _, w := range c.workflows() {
		if settings := defaults[w.ID]; len(settings) > 0 {
			notes = append(notes, fmt.Sprintf(format, w.ID, strings.Join(settings, ", ")))
		}
	}
	return notes
}

// NewestLevelNotes returns a line for each workflow that the newest level would change. imported is that of LevelNotes, and calculates
// reports whether a configuration has Bloblang that calculates or counts.
func (c *Config) NewestLevelNotes(imported func(*yaml.Node) string, calculates func(*yaml.Node) bool) (notes []string) {
	if c.GeneratedFrom != "" { // an adapter.xml cannot set a level
		return nil
	}
	newest, _ := loadSources(c.File, c.Sources, Compatibility{Level: compatibility.Newest, Declared: true}, nil) // what it refuses has a warning now
	if newest == nil {
		return nil
	}
	before, after := c.levelDefaults(imported), newest.levelDefaults(imported)
	for _, w := range c.workflows() {
		var changes []string
		if settings := without(after[w.ID], before[w.ID]); settings != "" {
			changes = append(changes, "set "+settings)
		}
		if settings := without(before[w.ID], after[w.ID]); settings != "" {
			changes = append(changes, "no longer set "+settings)
		}
		if c.Compatibility.Legacy().InexactValues && slices.ContainsFunc(c.nodesOf(w), calculates) {
			changes = append(changes, "calculate in decimals and count characters in mappings")
		}
		if len(changes) > 0 {
			notes = append(notes, fmt.Sprintf("workflow %s: compatibility %q would %s", w.ID, compatibility.Newest, strings.Join(changes, ", and ")))
		}
	}
	return notes
}

// nodesOf returns the configurations that a workflow may use: its own, the on-errors above it, and the resources.
func (c *Config) nodesOf(w *WorkflowConfig) []*yaml.Node {
	nodes := []*yaml.Node{c.Resources}
	for s := range c.Specs {
		if strings.HasPrefix(w.Consumer.Path, strings.TrimSuffix(s.Path, s.ID)) {
			nodes = append(nodes, s.Node, s.MessageID, s.Track)
		}
	}
	return slices.DeleteFunc(nodes, func(node *yaml.Node) bool { return node == nil })
}

// levelDefaults returns, by the id of a workflow, the defaults that the level gives it.
func (c *Config) levelDefaults(imported func(*yaml.Node) string) map[string][]string {
	added, defaults := maps.Clone(c.Compatibility.added), map[string][]string{}
	addImported := func(place string, node *yaml.Node) {
		added[place] = slices.Concat(added[place], c.Compatibility.Level.Apply(compatibility.Method, &yaml.Node{Value: imported(node)}))
	}
	if c.Resources != nil {
		addImported(c.ID, c.Resources)
	}
	for s := range c.Specs {
		addImported(strings.TrimSuffix(s.Path, "/"+s.ID), s.Node)
	}
	for _, channel := range c.Channels {
		place := c.ID + "/" + channel.ID
		for _, w := range channel.Workflows {
			settings := slices.Concat(added[place+"/"+w.ID], added[place], added[c.ID])
			slices.Sort(settings)
			defaults[w.ID] = slices.Compact(settings)
		}
	}
	return defaults
}
