package components

import (
	"maps"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/plugins/component"
)

// unevaluated finds ${! } in the options of a consumer or a producer that would take it literally. For a user's component that is only a
// warning, because it may give the text its own meaning. So may services, whose options include scripts.
func unevaluated(spec component.Spec, config *component.Config) (findings []component.Finding) {
	if spec.Kind == component.KindService {
		return nil
	}
	config.Walk(func(path string, option component.Option, owner *component.Config) {
		var texts []string
		switch option.Type {
		case component.TypeString, component.TypeFile:
			texts = []string{owner.String(option.Name)}
		case component.TypeStrings:
			texts = owner.Strings(option.Name)
		case component.TypeMap:
			texts = slices.Collect(maps.Values(owner.Map(option.Name)))
		default:
		}
		if !option.Secret && strings.Contains(strings.Join(texts, " "), "${!") {
			builtin := slices.ContainsFunc(bridged(), func(d component.Definition) bool { return d.Spec.Name == spec.Name && d.Spec.Kind == spec.Kind })
			findings = append(findings, component.Finding{
				Option: path, Warning: !builtin, Message: "${! } is not evaluated in this option; write a fixed value, or choose among producers with switch",
			})
		}
	})
	return findings
}
