package avro

import (
	"fmt"
	"slices"
)

// ruleSet has the rules that Confluent's serializers apply to each value of a schema. Migration rules apply only to a reader that asks for
// another version.
type ruleSet struct {
	Domain   []rule `json:"domainRules"`
	Encoding []rule `json:"encodingRules"`
}

type rule struct {
	Name     string `json:"name"`
	Kind     string `json:"kind"`
	Disabled bool   `json:"disabled"`
}

// check returns an error if a rule changes values. Without it, an encrypted field would be read as it is, or be written in the clear.
func (s ruleSet) check() error {
	for _, r := range slices.Concat(s.Domain, s.Encoding) {
		if r.Kind == "TRANSFORM" && !r.Disabled {
			return fmt.Errorf("its rule %.80q encrypts or changes values, and rules are not supported; use a subject without that rule", r.Name)
		}
	}
	return nil
}
