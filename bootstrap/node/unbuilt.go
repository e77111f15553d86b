package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"path"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/config/release"
	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
)

// diagnosis finds the parts of a release that have run before, and that this machine cannot build now. It follows a check or a build that has
// failed, so it costs nothing otherwise. It excuses no other error: the caller checks the rest of the file again.
type diagnosis struct {
	assembly *assembly
	cfg      *spec.Config
	// before is the release that has run, and change compares it with cfg. Both are nil if cfg itself has run.
	before *spec.Config
	change *release.Comparison
	// only limits the search to some workflows, unless it is nil.
	only map[string]error
	// builds is set if components are built, and not only checked. jobs then starts their programs.
	builds bool
	jobs   supervisor.Launcher
	known  *components.Findings

	found spec.Unbuilt
	// causes has the errors of the resources and the HTTP server in found.
	causes map[*yaml.Node]error
}

// diagnose returns a diagnosis of next, or nil if nothing in it can be excused. before may be nil.
func (s *assembly) diagnose(before, next *release.Loaded) *diagnosis {
	if before == nil {
		return nil
	}
	old, cfg := before.Config, next.Config
	if cfg.ID != old.ID {
		return nil
	}
	d := &diagnosis{assembly: s, cfg: cfg}
	if before != next {
		d.before, d.change = old, next.Since(before)
	}
	return d
}

// run returns the file without what cannot be built.
func (d *diagnosis) run(ctx context.Context) *spec.Config {
	d.found, d.causes = spec.Unbuilt{Workflows: map[string]error{}}, map[*yaml.Node]error{}
	d.findShared(ctx)
	rest := d.cfg.Without(d.found)
	factory, err := d.factory(rest) //nolint:contextcheck // a check in a plugin has a timeout of its own
	if err == nil && d.builds && len(rest.ResourceItems()) > 0 {
		err = factory.MakeResources() //nolint:contextcheck // they end with the factory
	}
	if err == nil { // otherwise every component would have that error
		d.findWorkflows(ctx, factory)
	}
	_ = factory.Close(ctx) // nothing of it has been opened
	if err != nil {
		return d.cfg
	}
	return d.cfg.Without(d.found)
}

// explain returns the errors of the resources and the server that are left out, because a check only reports them as absent.
func (d *diagnosis) explain() (err error) {
	for _, node := range append(slices.Clone(d.found.Resources), d.cfg.HTTP) {
		err = errors.Join(err, d.causes[node])
	}
	return err
}

func (d *diagnosis) factory(cfg *spec.Config) (*components.Factory, error) {
	return d.assembly.factoryKnowing(knowledge{findings: d.known}, cfg, slog.New(slog.DiscardHandler), d.jobs, nil)
}

// findShared looks at the HTTP server, and at each resource together with those that it needs.
func (d *diagnosis) findShared(ctx context.Context) {
	items := d.cfg.ResourceItems()
	if d.try(ctx, d.cfg.HTTP, items) == nil {
		return
	}
	server := d.cfg.HTTP
	if err := d.try(ctx, server, nil); err != nil {
		if d.change != nil && !d.change.Keeps([]*yaml.Node{d.before.HTTP}, []*yaml.Node{server}) {
			return
		}
		d.found.HTTP, d.causes[server], server = true, err, nil
	}
	for _, item := range items {
		needed, _ := components.SharedParts(d.cfg.Resources, item)
		if !d.hasRun(item) {
			continue
		}
		if err := d.try(ctx, server, append(needed, item)); err != nil {
			d.found.Resources, d.causes[item] = append(d.found.Resources, item), err
		}
	}
}

// try returns the errors of a file with only a server, which may be nil, and some resources.
func (d *diagnosis) try(ctx context.Context, server *yaml.Node, resources []*yaml.Node) error {
	if server == nil && len(resources) == 0 {
		return nil
	}
	part := *d.cfg
	part.Channels, part.OnError, part.HTTP, part.Resources = nil, nil, server, nil
	if len(resources) > 0 {
		part.Resources = d.cfg.ResourcesWith(func(item *yaml.Node) bool { return slices.Contains(resources, item) })
	}
	factory, err := d.factory(&part) //nolint:contextcheck // a check in a plugin has a timeout of its own
	if err == nil && d.builds {
		err = factory.MakeResources() //nolint:contextcheck // they end with the factory
	}
	_ = factory.Close(ctx) // nothing of it has been opened
	return err
}

// hasRun reports whether the earlier release has a resource as it is now, with all that it needs.
func (d *diagnosis) hasRun(item *yaml.Node) bool {
	return d.change == nil || slices.ContainsFunc(d.before.ResourceItems(), func(old *yaml.Node) bool {
		return d.before.Precedes(old, item) && d.change.Keeps(withShared(d.before, old), withShared(d.cfg, item))
	})
}

// withShared adds the resources and the server that some settings use.
func withShared(cfg *spec.Config, settings ...*yaml.Node) []*yaml.Node {
	items, server := components.SharedParts(cfg.Resources, settings...)
	if server && cfg.HTTP != nil {
		items = append(items, cfg.HTTP)
	}
	return slices.Concat(settings, items)
}

func (d *diagnosis) findWorkflows(ctx context.Context, factory *components.Factory) {
	steps := map[string][]ports.Spec{} // by the path of their workflow or channel
	for s := range d.cfg.Specs {
		steps[path.Dir(s.Path)] = append(steps[path.Dir(s.Path)], s)
	}
	definitions, earlier := d.cfg.Definitions(), map[[2]string][]*yaml.Node{}
	if d.before != nil {
		earlier = d.before.Definitions()
	}
	for _, channel := range d.cfg.Channels {
		at := path.Join(d.cfg.ID, channel.ID)
		ofChannel, excused := d.examine(ctx, factory, steps[at], !d.assembly.isWorker()), 0
		for i := range channel.Workflows {
			w := &channel.Workflows[i]
			key := [2]string{channel.ID, w.ID}
			if d.only != nil && d.only[w.ID] == nil || factory.ReadsUnknownQueue(w.Consumer) {
				continue
			}
			uses := withShared(d.cfg, definitions[key]...)
			if d.change != nil && !d.change.Keeps(withShared(d.before, earlier[key]...), uses) {
				continue
			}
			err := w.Incomplete
			for _, node := range uses {
				err = cmp.Or(err, d.causes[node])
			}
			if err = cmp.Or(err, ofChannel); err == nil {
				err = d.examine(ctx, factory, steps[path.Join(at, w.ID)], w.AllNodes || !d.assembly.isWorker())
			}
			if err != nil {
				d.found.Workflows[w.ID], excused = err, excused+1
			}
		}
		if ofChannel != nil && excused == len(channel.Workflows) {
			d.found.OnErrors = append(d.found.OnErrors, channel.ID)
		}
	}
}

// examine returns the errors of some components. runsHere is false for those that a worker leaves to the cluster.
func (d *diagnosis) examine(ctx context.Context, factory *components.Factory, steps []ports.Spec, runsHere bool) error {
	if err := spec.CheckSteps(factory, slices.Values(steps)); err != nil || !d.builds || !runsHere {
		return err
	}
	return errors.Join(factory.Build(ctx, slices.Values(steps))...)
}
