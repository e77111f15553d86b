package contract

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/understudy-ha/understudy/internal/property"
	profilerv1 "github.com/understudy-ha/understudy/proto/gen/understudy/profiler/v1"
)

// Property is a row of the table of properties: its key, type, range, default, and a sentence of help. Type is one of "text", "name",
// "path", "choice", "bool", "integer", "number", "duration", "group", "address", "peers", "url", "command", "probe" and "plugins".
type Property = property.Property

// PropertyValues are checked values, by the keys of their properties.
type PropertyValues = property.Values

// PropertyOwner is an agent that has properties of its own. The host checks their values before it starts anything else, warns of
// misspelt ones, and gives the agent the defaults. By custom their keys begin with the agent's name and a dot.
type PropertyOwner interface {
	Properties() []Property
}

// Settings returns an agent's own properties, checked. The options of -agent:NAME=key=value,key=value override the property files: the
// option key is the property NAME.key. The error joins all errors; an invalid value is replaced by its default.
func (p Premain) Settings(name string, own []Property) (PropertyValues, error) {
	var keys []string
	for _, row := range own {
		keys = append(keys, strings.TrimPrefix(row.Key, name+"."))
	}
	options, err := ParseOptions(p.Options, keys...)
	set := maps.Clone(p.Properties)
	if set == nil {
		set = map[string]string{}
	}
	for key, value := range options {
		if value != "" {
			set[name+"."+key] = value
		}
	}
	values, faults := property.Read(own, set)
	return values, errors.Join(err, faults)
}

// maxProperties is far above what any plugin has.
const maxProperties = 1000

func toProperties(rows []Property) *profilerv1.PropertiesResponse {
	out := &profilerv1.PropertiesResponse{}
	for _, p := range rows {
		out.Properties = append(out.Properties, &profilerv1.Property{
			Key: p.Key, Old: p.Old, Type: string(p.Type), Choices: p.Choices, Min: p.Min, Max: p.Max, Unit: p.Unit, Default: p.Default,
			Shared: p.Shared, Help: p.Help,
		})
	}
	return out
}

// fromProperties returns the rows that this host can use. The error names the others.
func fromProperties(plugin string, r *profilerv1.PropertiesResponse) ([]Property, error) {
	var rows []Property
	var faults []error
	for i, p := range r.GetProperties() {
		if i == maxProperties {
			faults = append(faults, fmt.Errorf("it has more than %d properties", maxProperties))
			break
		}
		row := Property{
			Key: p.GetKey(), Old: p.GetOld(), Type: property.Type(p.GetType()), Choices: p.GetChoices(), Min: p.GetMin(), Max: p.GetMax(), Unit: p.GetUnit(),
			Default: p.GetDefault(), Shared: p.GetShared(), Help: p.GetHelp(), Users: []string{plugin},
		}
		if err := row.Validate(); err != nil {
			faults = append(faults, err)
			continue
		}
		rows = append(rows, row)
	}
	return rows, errors.Join(faults...)
}
