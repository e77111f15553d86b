// Package jolt has the service jolt, which transforms JSON by a JOLT specification.
//
// shift.go has the operation shift, reference.go its references and output paths, and operations.go the other operations.
package jolt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/jsontree"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Components returns the definition of the service jolt.
func Components() []component.Definition {
	return []component.Definition{component.DefineService(component.Spec{
		Name: "jolt", Summary: "Transforms JSON by a JOLT specification.",
		Capabilities: component.Capabilities{Pure: true},
		Options: []component.Option{
			{Name: "spec", Type: component.TypeString, Example: `[{"operation": "sort"}]`, Doc: "The list of operations, as a text in JSON or YAML."},
			{Name: "file", Type: component.TypeFile, Doc: "A file with that list, instead of `spec`."},
			{Name: "variables", Type: component.TypeExpressions,
				Doc: "Expressions that return objects, such as `metadata()`. Their values replace `${name}` in the constants of the specification."},
		},
	}, newService)}
}

type service struct {
	chain     Chain
	variables bool
}

func newService(options *component.Config, _ component.Env) (*service, error) {
	if options.Has("spec") == options.Has("file") {
		return nil, errors.New("set either spec or file")
	}
	text := []byte(options.String("spec"))
	if options.Has("file") {
		var err error
		if text, err = os.ReadFile(options.Path("file")); err != nil {
			return nil, err
		}
	}
	chain, err := Compile(text, options.Has("variables"))
	return &service{chain, options.Has("variables")}, err
}

// Open implements component.Service.
func (*service) Open(context.Context) error { return nil }

// Close implements component.Service.
func (*service) Close(context.Context) error { return nil }

// Process implements component.Service.
func (s *service) Process(_ context.Context, parts []*component.Message) ([]*component.Message, error) {
	for _, part := range parts {
		if err := s.transform(part); err != nil {
			part.Err = component.Content(err)
		}
	}
	return parts, nil
}

func (s *service) transform(part *component.Message) error {
	values := variables{}
	if s.variables {
		objects, err := part.Values("variables")
		if err != nil {
			return err
		}
		for _, given := range objects {
			object, is := given.(map[string]any)
			if !is {
				return errors.New("variables: an expression did not return an object")
			}
			for name, value := range object {
				if value != nil {
					values[name] = fmt.Sprint(value)
				}
			}
		}
	}
	result, err := s.chain.Apply(part.Content, values)
	if err == nil {
		part.Content = result
	}
	return err
}

// variables are inserted into constants after the specification has been parsed, so their values cannot change it.
type variables map[string]string

var variable = regexp.MustCompile(`\$\{[^{}]+\}`)

// expand returns a deep copy of a constant with its variables replaced. Unknown variables stay.
func (v variables) expand(constant any) any {
	return jsontree.Map(constant, func(scalar any) any {
		text, is := scalar.(string)
		if !is {
			return scalar
		}
		return variable.ReplaceAllStringFunc(text, func(reference string) string {
			if value, found := v[reference[2:len(reference)-1]]; found {
				return value
			}
			return reference
		})
	})
}

// operation transforms a value, which it may change.
type operation func(input any, v variables) (any, error)

// Chain is a compiled specification. It is safe for concurrent use.
type Chain []operation

// Compile parses a specification in JSON or YAML. withVariables refuses variables in the places where they are not replaced.
func Compile(text []byte, withVariables bool) (Chain, error) {
	parse := jsontree.ParseYAML
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("[")) {
		parse, text = jsontree.Parse, withoutComments(text)
	}
	parsed, err := parse(text)
	if err != nil {
		return nil, err
	}
	list, is := parsed.(*jsontree.Array)
	if !is || len(list.Items) == 0 {
		return nil, errors.New("a JOLT specification is a list of operations")
	}
	chain := make(Chain, len(list.Items))
	for i, item := range list.Items {
		if chain[i], err = compileOperation(item, withVariables); err != nil {
			return nil, fmt.Errorf("operation %d: %w", i+1, err)
		}
	}
	return chain, nil
}

var stringOrComment = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|//.*|/\*(?s:.*?)\*/`)

func withoutComments(text []byte) []byte {
	return stringOrComment.ReplaceAllFunc(text, func(found []byte) []byte {
		if found[0] == '"' {
			return found
		}
		return []byte(" ")
	})
}

func compileOperation(item any, withVariables bool) (operation, error) {
	entry, is := item.(*jsontree.Object)
	if !is {
		return nil, errors.New("must be an object with the keys operation and spec")
	}
	name, _ := entry.Get("operation")
	if name == "sort" {
		return func(input any, _ variables) (any, error) { sortKeys(input); return input, nil }, nil
	}
	compile, known := map[string]func(*jsontree.Object) (operation, error){
		"shift": compileShift, "default": compileDefault, "remove": compileRemove,
	}[jsontree.Text(name)]
	given, _ := entry.Get("spec")
	spec, is := given.(*jsontree.Object)
	switch {
	case !known:
		return nil, fmt.Errorf("%s is not supported; use shift, default, remove or sort, or a mapping", jsontree.Text(name))
	case !is:
		return nil, errors.New("spec must be an object")
	case withVariables && variableInKey(spec):
		return nil, errors.New("a variable may stand only in a value of default, or in a # constant of shift")
	}
	return compile(spec)
}

func variableInKey(spec *jsontree.Object) bool {
	for _, key := range spec.Keys() {
		value, _ := spec.Get(key)
		if inner, is := value.(*jsontree.Object); variable.MatchString(key) && key[0] != '#' || is && variableInKey(inner) {
			return true
		}
	}
	return false
}

// Apply transforms a JSON document.
func (c Chain) Apply(document []byte, values map[string]string) ([]byte, error) {
	value, err := jsontree.Parse(document)
	for i := 0; err == nil && i < len(c); i++ {
		value, err = c[i](value, values)
	}
	if err != nil {
		return nil, err
	}
	result := jsontree.Append(nil, value)
	if !utf8.Valid(result) {
		return nil, errors.New("the value of a variable is not UTF-8")
	}
	return result, nil
}
