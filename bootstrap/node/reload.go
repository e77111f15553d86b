package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/config/release"
	"github.com/understudy-ha/understudy/bootstrap/config/release/rollout"
	"github.com/understudy-ha/understudy/bootstrap/internal/warning"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/node/upgrade"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// Reload implements control.Engine. If something is wrong with the file that is the error, and nothing is changed.
func (e *engine) Reload(ctx context.Context, request *controlv1.ReloadRequest) (*controlv1.ReloadResponse, error) {
	if e.Config() == nil {
		return nil, control.ErrNoAdapter
	}
	e.changing.Lock()
	defer e.changing.Unlock()
	next, record, invalid := e.setup.releases.forReload(request)
	invalid = errors.Join(invalid, e.checkMixedCluster(next))
	if digest := request.Digest; invalid == nil && digest != "" && digest != next.Config.Digest && (!e.setup.isWorker() || digest != next.Config.SharedDigest) {
		return nil, status.Errorf(codes.FailedPrecondition, "nothing was changed:\nthe adapter file has changed since it was checked: its digest is "+
			"%.12s, and was %.12s", next.Config.Digest, digest)
	}
	activate := &record
	if request.DryRun {
		activate = nil
	}
	current := e.setup.releases.state.Load().Current
	out, err := e.changeUnlessStranding(ctx, request, next, invalid, activate)
	if err == nil && !request.DryRun {
		e.warnOfUnbuilt(out, e.Config())
	}
	if err == nil {
		out.Forecast = append(out.Forecast, replacedChannels(current, record)...)
		for _, notice := range next.PrivateNotices(false) {
			out.Forecast = append(out.Forecast, control.Text(notice))
		}
	}
	if err == nil && request.Previous {
		out.KeptIn = control.Text(e.setup.releases.store.Path(out.Digest))
		if slices.ContainsFunc(next.Config.Sources[1:], isVariablesFile) {
			out.Forecast = append(out.Forecast, "variables are not restored: they have the values that are in their files now")
		}
	}
	return out, err
}

// changeUnlessStranding is change for a reload, which has no check before it as a deployment has.
func (e *engine) changeUnlessStranding(ctx context.Context, request *controlv1.ReloadRequest, next *release.Loaded, invalid error, record *rollout.Record,
) (*controlv1.ReloadResponse, error) {
	if a := e.Adapter(); record != nil && (a == nil || next == nil || !a.MayStrand(next.Config)) {
		return e.change(ctx, next, invalid, record)
	}
	checked, err := e.change(ctx, next, invalid, nil)
	if reason := control.StrandingIn(checked); reason != "" && !request.Force && !request.Previous {
		return nil, status.Error(codes.FailedPrecondition, "nothing was changed:\n"+reason)
	}
	if record == nil {
		return checked, err
	}
	out, err := e.change(ctx, next, invalid, record) // it finds any other error of the check again
	for _, line := range checked.GetForecast() {
		if err == nil && strings.HasPrefix(line, adapter.StrandedPrefix) {
			out.Forecast = append(out.Forecast, line)
		}
	}
	return out, err
}

// candidate is a release that a node may change to.
type candidate struct {
	*release.Loaded
	// checked is the closed factory of a dry run that has passed, or nil.
	checked *components.Factory
	// buildable is the part of Config for which checked was made.
	buildable *spec.Config
	// proven is set if the cluster has activated the release, so that all of it counts as having run.
	proven bool
	// deployed is set if the nodes have checked the release together, so that this node has only to run it.
	deployed bool
	// omitsDiff is set if another node makes the diff of a dry run.
	omitsDiff bool
}

// change checks a release, and activates it unless record is nil. invalid is the error that came with next. The caller holds changing.
func (e *engine) change(ctx context.Context, next *release.Loaded, invalid error, record *rollout.Record) (*controlv1.ReloadResponse, error) {
	return e.changeTo(ctx, &candidate{Loaded: next}, invalid, record)
}

// changeTo is change for a release that may have passed a dry run. It then repeats only the analysis of what has changed since.
func (e *engine) changeTo(ctx context.Context, c *candidate, invalid error, record *rollout.Record) (*controlv1.ReloadResponse, error) {
	next := c.Loaded
	if next == nil {
		return nil, status.Error(codes.InvalidArgument, "nothing was changed:\n"+invalid.Error())
	}
	if err := upgrade.FileOf(next).Check(e.setup.cfg.ConfirmsUpgrade); err != nil {
		return nil, status.Error(codes.InvalidArgument, "nothing was changed:\n"+next.Explain(errors.Join(err, invalid)))
	}
	old, releases := e.Config(), e.setup.releases
	cfg, fresh, err := e.admit(ctx, c, errors.Join(invalid, releases.store.Unpack(next)), record == nil)
	if err != nil {
		return nil, err
	}
	out := &controlv1.ReloadResponse{Digest: cfg.Digest, DigestBefore: old.Digest, FileDigest: cfg.FileDigest}
	if !c.deployed {
		clashes := e.setup.clashesOf(cfg, fresh) //nolint:contextcheck // it has a timeout of its own
		goesBack := cfg.Digest != old.Digest && slices.Contains(releases.state.Load().Earlier, cfg.Digest)
		if err := refuseNewClashes(clashes, old, cfg); err != nil && !goesBack {
			return nil, status.Error(codes.InvalidArgument, "nothing was changed:\n"+next.Explain(errors.Join(err, fresh.Close(ctx))))
		}
		for _, text := range warning.Texts(clashWarnings(clashes)) {
			out.Forecast = append(out.Forecast, control.Text(text))
		}
	}
	if repeats := spec.CheckRenames(old, cfg, components.IfRenamed); repeats != nil {
		out.Forecast = append(out.Forecast, control.Text(repeats.Error()))
	}
	if record == nil {
		e.warnOfUnbuilt(out, cfg)
		if err := e.forecast(ctx, c, cfg, fresh, out); err != nil {
			return nil, status.Error(codes.FailedPrecondition, "nothing was changed:\n"+next.Explain(errors.Join(err, fresh.Close(ctx))))
		}
		c.checked, c.buildable = fresh, cfg
		return out, fresh.Close(ctx)
	}
	change, faults, err := e.switchTo(ctx, cfg, fresh)
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, next.Explain(err))
	}
	amended := cfg.Digest == old.Digest && (len(change.Changed) > 0 || cfg.FileDigest != old.FileDigest)
	faults = slices.DeleteFunc(append(faults, releases.commit(next, *record, amended)), func(err error) bool { return err == nil })
	e.publishWithdrawal()
	log := e.log.Info
	if len(faults) > 0 {
		log = e.log.Warn
	}
	log("the adapter file was reloaded", "changed", change.Changed, "added", change.Added, "removed", change.Removed,
		"digest", cfg.Digest, "previous", record.Back, "deployed", record.Deployed, "by", control.Text(record.By), "faults", errors.Join(faults...))
	setChange(out, change)
	for _, fault := range faults {
		out.Faults = append(out.Faults, control.Text(fault.Error()))
	}
	return out, nil
}

// admit checks an unpacked release, and returns it with its factory. It leaves out what has run before, and cannot be built now. invalid is
// the error that came with the release. The caller holds changing.
func (e *engine) admit(ctx context.Context, c *candidate, invalid error, dryRun bool) (*spec.Config, *components.Factory, error) {
	var before *components.Factory
	if e.workload != nil {
		before = e.workload.current()
	}
	known := e.assembly.findings()
	if c.checked != nil {
		known = c.checked.Findings()
	}
	check := func(cfg *spec.Config) (*components.Factory, codes.Code, error) {
		about := knowledge{findings: known}
		if cfg == c.buildable {
			about.checked = c.checked
		}
		fresh, err := e.checkAdapterKnowing(ctx, about, cfg, invalid, before)
		if err != nil {
			return nil, codes.InvalidArgument, err
		}
		if err := e.checkReload(ctx, dryRun, e.Config().Whole(), cfg, fresh); err != nil {
			return nil, codes.FailedPrecondition, errors.Join(err, fresh.Close(ctx))
		}
		return fresh, codes.OK, nil
	}
	cfg := c.Config
	fresh, code, err := check(cfg)
	if err == nil {
		return cfg, fresh, nil
	}
	precedent := c.Loaded
	if !c.proven {
		precedent = e.setup.releases.precedent()
	}
	if d := e.assembly.diagnose(precedent, c.Loaded); d != nil && invalid == nil {
		d.builds, d.jobs, d.known = true, e.jobs, known
		if cfg = d.run(ctx); cfg != c.Config {
			if fresh, code, err = check(cfg); err == nil {
				return cfg, fresh, nil
			}
			err = errors.Join(err, d.explain())
		}
	}
	return nil, nil, status.Error(code, "nothing was changed:\n"+c.Explain(err))
}

// switchTo makes the node use a file that admit has returned. The caller holds changing.
func (e *engine) switchTo(ctx context.Context, cfg *spec.Config, fresh *components.Factory) (change adapter.Change, faults []error, err error) {
	// A reload that has begun continues even if the caller disconnects.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), control.ReloadTimeout(workflowCount(e.Config()), e.setup.cfg.StopTimeout))
	defer cancel()
	w := e.workload
	if w == nil {
		e.useConfig(cfg, fresh)
		return change, []error{fresh.Close(ctx)}, nil
	}
	change, faults, err = w.changeOver(ctx, cfg, fresh, func(f ports.Factory) ports.Factory {
		if f = e.host().Guard(f); !w.Receiving() {
			return e.withSharedErrors(cfg, f)
		}
		return f
	})
	if err != nil && !errors.Is(err, ports.ErrStopping) { // the next mastership's is built by the new file
		return change, nil, err
	}
	e.useConfig(cfg, fresh)
	_, err = e.FailedStore() // it has new limits now
	return change, append(faults, err), nil
}

// forecast adds the results of a dry run to out. cfg and fresh are those of admit. The caller holds changing.
func (e *engine) forecast(ctx context.Context, c *candidate, cfg *spec.Config, fresh *components.Factory, out *controlv1.ReloadResponse) error {
	if w := e.workload; w != nil {
		setChange(out, w.Compare(cfg, fresh))
		lines, err := w.Forecast(ctx, cfg, fresh)
		if err != nil {
			return err
		}
		for _, line := range lines {
			out.Forecast = append(out.Forecast, control.Text(line))
		}
	}
	if c.omitsDiff {
		return nil
	}
	for line := range strings.Lines(e.setup.secrets.Hide(release.Diff(e.setup.releases.running, c.Loaded))) {
		out.Diff = append(out.Diff, control.Text(strings.TrimSuffix(line, "\n")))
	}
	return nil
}

// checkReload returns why a valid file cannot replace the one in use. The caller holds changing.
func (e *engine) checkReload(ctx context.Context, dryRun bool, old, cfg *spec.Config, fresh *components.Factory) error {
	if cfg.ID != old.ID {
		return fmt.Errorf("adapter.id is %q, and was %q: it identifies the adapter in the cluster; restart to change it, "+
			"after copying the files to every node", cfg.ID, old.ID)
	}
	if err := e.surveyReload(dryRun, old, cfg, fresh); err != nil { //nolint:contextcheck // what it builds ends with the factory
		return err
	}
	if dryRun || e.workload == nil { // it is not built otherwise now
		return errors.Join(fresh.Build(ctx, e.setup.ownPart(cfg).Specs)...)
	}
	// A workflow whose file was deleted differs from the one that runs, and must not be stopped for a build that fails.
	return errors.Join(fresh.Build(ctx, slices.Values(keptSteps(old, e.setup.ownPart(cfg))))...)
}

// keptSteps returns the components of a file that an earlier version has too.
func keptSteps(old, cfg *spec.Config) (kept []ports.Spec) {
	before := map[string]*yaml.Node{}
	for s := range old.Specs {
		before[s.Path] = s.Node
	}
	for s := range cfg.Specs {
		if spec.Equal(before[s.Path], s.Node) {
			kept = append(kept, s)
		}
	}
	return kept
}

func workflowCount(cfg *spec.Config) (n int) {
	for i := range cfg.Channels {
		n += len(cfg.Channels[i].Workflows)
	}
	return n
}

// surveyReload looks at what the new file needs on this machine. As at a start a standby only warns: it may get its folders later, and
// the ports may be those of the master.
func (e *engine) surveyReload(dryRun bool, old, cfg *spec.Config, fresh *components.Factory) error {
	switch {
	case e.host().Phase() == host.PhaseRunning:
		return errors.Join(fresh.SurveyReload(old, cfg)...)
	case dryRun:
		return nil
	}
	faults, warnings := fresh.SurveyChanges(e.setup.ownPart(cfg).Specs)
	missing := texts(faults)
	for _, text := range slices.Concat(missing, warning.Texts(warnings)) {
		e.log.Warn(text)
	}
	e.missing.Store(&missing)
	return nil
}

// useConfig makes another adapter file the current one, and announces it to the other nodes.
func (e *engine) useConfig(cfg *spec.Config, factory *components.Factory) {
	e.assembly.surveySources(cfg, factory)
	e.assembly.budget.SetWorkflows(workflowCount(cfg))
	e.config.Store(cfg)
	e.publishUnbuilt(cfg)
	e.host().Reloaded(e.setup.workloadDigest(cfg))
}

// checkAdapter checks the components of an adapter file, and makes a factory for it. invalid is the error that came with cfg. before is the
// factory in use, nil if there is none.
func (e *engine) checkAdapter(ctx context.Context, cfg *spec.Config, invalid error, before *components.Factory) (*components.Factory, error) {
	return e.checkAdapterKnowing(ctx, knowledge{findings: e.assembly.findings()}, cfg, invalid, before)
}

// checkAdapterKnowing is checkAdapter with other knowledge than the findings about the file in use.
func (e *engine) checkAdapterKnowing(ctx context.Context, known knowledge, cfg *spec.Config, invalid error, before *components.Factory,
) (*components.Factory, error) {
	factory, broken := e.assembly.factoryKnowing(known, cfg, e.log, e.jobs, before) //nolint:contextcheck // a check in a plugin has a timeout of its own
	err := errors.Join(invalid, broken, spec.Check(cfg, factory), e.setup.checkAllNodes(cfg))
	if err == nil {
		err = e.setup.checkState(cfg, factory)
	}
	if err != nil {
		return nil, errors.Join(err, factory.Close(ctx))
	}
	return factory, nil
}

func setChange(out *controlv1.ReloadResponse, change adapter.Change) {
	out.Unchanged, out.Changed, out.Added, out.Removed = change.Unchanged, change.Changed, change.Added, change.Removed
}

// reloadAt reloads the adapter file at each hangup, until stop is called.
func (r *runner) reloadAt(ctx context.Context, hangups <-chan os.Signal) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for {
			select {
			case <-hangups:
				if _, err := r.commands.Reload(ctx, &controlv1.ReloadRequest{Who: "SIGHUP"}); err != nil {
					r.log.Error("the adapter file was not reloaded", "error", status.Convert(err).Message())
				}
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}
