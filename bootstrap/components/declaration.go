package components

import (
	"log/slog"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

// declared returns the declaration of a step. It is empty for a type that only Benthos has.
func (a *analyzer) declared(s *steptree.Step) component.Declaration {
	if s.Definition != nil {
		return a.declare(*s.Definition, s.Options, a.env(s))
	}
	of, _ := a.types.nativeType(s.Spec)
	return a.declare(of.Definition, s.Options, a.env(s))
}

func (a *analyzer) declare(definition component.Definition, options *yaml.Node, env component.Env) component.Declaration {
	if definition.Declare == nil || options == nil {
		return component.Declaration{}
	}
	a.work.Declarations.Add(1)
	return definition.Declare(component.Parse(definition.Spec.Options, component.FromYAML(options), env.Dir), env)
}

// IfRenamed returns that field of a consumer's declaration. It needs no Factory, because a starting node has none for its previous release.
func IfRenamed(consumer ports.Spec) string {
	definitions := slices.Concat(component.Default.Definitions(), Builtin())
	at := slices.IndexFunc(definitions, func(d component.Definition) bool {
		return d.Spec.Kind == component.KindConsumer && d.Spec.Name == consumer.Type
	})
	if at < 0 || definitions[at].Declare == nil || consumer.Node == nil {
		return ""
	}
	for _, options := range component.FromYAML(consumer.Node).Items {
		if options.Key == consumer.Type {
			env := component.Env{Path: consumer.Path, Logger: slog.New(slog.DiscardHandler)}
			return definitions[at].Declare(component.Parse(definitions[at].Spec.Options, options, ""), env).IfRenamed
		}
	}
	return ""
}

// sourceOf returns what describes the messages of a consumer in the history. Senders can set any metadata through headers, so a type that
// declares an origin is read by that alone. Any other may have the metadata of files, or that of a registered consumer.
func (a *analyzer) sourceOf(consumer *steptree.Step) component.Origin {
	if origin := a.declared(consumer).Origin; origin != nil {
		return origin
	}
	if consumer.Type == "generate" {
		return component.OriginOf()
	}
	origins := []component.Origin{files.Origin}
	for _, definition := range a.types.Definitions() {
		origin := a.declare(definition, &yaml.Node{Kind: yaml.MappingNode}, a.common).Origin
		if origin != nil && !a.types.inBenthos(definition.Spec.Kind, definition.Spec.Name) {
			origins = append(origins, origin)
		}
	}
	return func(metadata func(string) string) (file, source string) {
		for _, origin := range origins {
			file, source = origin(metadata)
			if source != "" {
				break
			}
		}
		return file, source
	}
}
