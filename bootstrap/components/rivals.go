package components

import (
	"cmp"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/plugins/component"
)

// CheckTogether reports the errors that only several valid components together have.
func (f *Factory) CheckTogether(specs iter.Seq[ports.Spec]) []error {
	v := survey{analyzer: f.analyzer}
	v.faults, _ = f.analyzer.unsentReplies(specs)
	unknown := f.findings.lacking(specs, stageCheckTogether)
	f.analyzer.introduce(unknown)
	changed := map[string]bool{}
	for spec := range unknown {
		changed[spec.Path] = true
		before := len(v.faults)
		v.faults = slices.Concat(v.faults, f.analyzer.mismatches(spec), f.analyzer.readsOwnOutput(spec), f.analyzer.errorsPassingACatch(spec))
		if f.analyzer.declared(f.Steps(spec)).SurveysWorkflow {
			v.registered(f.Steps(spec))
		}
		f.findings.record(spec, stageCheckTogether, len(v.faults) == before)
	}
	return f.secrets.Errors(append(v.faults, f.analyzer.rivals(specs, changed)...))
}

var schemeAndLogin = regexp.MustCompile(`\w+://(?:[^/@]*@)?`)

// serversOf returns each host of a claim with its path.
func serversOf(claim *component.Claim) (servers []string) {
	for _, list := range claim.Servers {
		list, _, _ = strings.Cut(schemeAndLogin.ReplaceAllString(list, ""), "?")
		hosts, path, _ := strings.Cut(list, "/")
		for host := range strings.SplitSeq(strings.ToLower(hosts), ",") {
			host = strings.Replace(strings.TrimSpace(host), "localhost", "127.0.0.1", 1)
			for _, port := range claim.DefaultPorts {
				host = strings.TrimSuffix(host, ":"+port)
			}
			servers = append(servers, host+"/"+path)
		}
	}
	return servers
}

// collide reports whether two claims are for the same thing. Either may be nil.
func collide(a, b *component.Claim) bool {
	if a == nil || b == nil || a.Kind != b.Kind {
		return false
	}
	common := func(these, those []string) (n int) {
		for _, text := range these {
			if slices.Contains(those, text) {
				n++
			}
		}
		return n
	}
	samePlace := common(a.Names, b.Names) > 0 && common(serversOf(a), serversOf(b)) > 0
	oneIncludesOther := common(a.Conditions, b.Conditions) == len(a.Conditions) || common(b.Conditions, a.Conditions) == len(b.Conditions)
	return samePlace && oneIncludesOther
}

const adviceOnRivals = "so each would miss or repeat messages; use one workflow with the producer all, or give each its own "

// rivals reports each step whose claim collides with that of an earlier one. The components with the changed paths count as the latest, so
// that a deployment gets the error in its own file.
func (a *analyzer) rivals(specs iter.Seq[ports.Spec], changed map[string]bool) (faults []error) {
	type claimant struct {
		*steptree.Step
		claim *component.Claim
	}
	var all, ofChanged []claimant
	for spec := range specs {
		list := &all
		if changed[spec.Path] {
			list = &ofChanged
		}
		for i, claim := range a.claims(spec) {
			if claim != nil {
				*list = append(*list, claimant{a.tree(spec).Leaves()[i], claim})
			}
		}
	}
	all = append(all, ofChanged...)
	for n, s := range all {
		if i := slices.IndexFunc(all[:n], func(other claimant) bool { return collide(s.claim, other.claim) }); i >= 0 {
			advice := cmp.Or(s.claim.Advice, adviceOnRivals+s.claim.Option)
			faults = append(faults, s.Fault(s.Node.Line, "%s has the same %s, %s", all[i].Path, s.claim.Kind, advice))
		}
	}
	return faults
}

// claims returns that of each leaf of a component, which may be nil.
func (a *analyzer) claims(spec ports.Spec) (claims []*component.Claim) {
	if known, has := a.findings.lookup(spec, stageClaims); has {
		return known.claims
	}
	for _, s := range a.tree(spec).Leaves() {
		claims = append(claims, a.declared(s).Claim)
	}
	a.findings.update(spec, func(found *finding) { found.passed, found.claims = found.passed|stageClaims, claims })
	return claims
}
