// Package xml provides the services xml, xsd and xslt, and the Bloblang methods for XML. The work is done in its subpackages: dom parses,
// xpath selects, xmljson converts, and program runs xmllint and xsltproc.
package xml

import (
	"context"
	"errors"
	"fmt"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/child"
	"github.com/understudy-ha/understudy/bootstrap/components/xml/program"

	"github.com/understudy-ha/understudy/bootstrap/components/xml/dom"
)

// Register adds the XML services to an environment. Relative paths of schemas and stylesheets start at dir.
func Register(environment *service.Environment, dir string, launcher child.Launcher) error {
	var errs []error
	for name, d := range definitions(program.Config{Dir: dir, Launcher: launcher}) {
		errs = append(errs, environment.RegisterProcessor(name, d.spec, func(parsed *service.ParsedConfig, _ *service.Resources) (service.Processor, error) {
			return d.build(parsed)
		}))
	}
	return errors.Join(errs...)
}

type definition struct {
	spec  *service.ConfigSpec
	build func(*service.ParsedConfig) (processor, error)
}

func definitions(base program.Config) map[string]definition {
	return map[string]definition{
		"xml":  {xmlSpec(), newXML},
		"xsd":  {xsdSpec(), func(parsed *service.ParsedConfig) (processor, error) { return newXSD(parsed, base) }},
		"xslt": {xsltSpec(), func(parsed *service.ParsedConfig) (processor, error) { return newXSLT(parsed, base) }},
	}
}

// processor handles one message at a time. It is safe for concurrent use.
type processor func(context.Context, *service.Message) (service.MessageBatch, error)

// Process implements service.Processor.
func (p processor) Process(ctx context.Context, m *service.Message) (service.MessageBatch, error) {
	return p(ctx, m)
}

// Close implements service.Processor.
func (processor) Close(context.Context) error { return nil }

// parseMessage decodes the content of a message and parses it.
func parseMessage(m *service.Message, parse func(string) (*dom.Document, error)) (*dom.Document, error) {
	content, err := m.AsBytes()
	if err != nil {
		return nil, err
	}
	text, err := dom.Decode(content)
	if err != nil {
		return nil, err
	}
	return parse(text)
}

// parseForXPath parses a text whose names must be resolved.
func parseForXPath(text string) (*dom.Document, error) {
	doc, err := dom.ParseSequence(text)
	if err != nil {
		return nil, err
	}
	return doc, doc.CheckPrefixes()
}

// The values of the options that decide about a message for which a step has no result.
const (
	choiceFail   = "fail"
	choiceFilter = "filter"
)

func noResultField(name string) *service.ConfigField {
	return service.NewStringEnumField(name, choiceFail, choiceFilter).Default(choiceFail)
}

// filters reads an option that noResultField has declared.
func filters(parsed *service.ParsedConfig, name string) (bool, error) {
	choice, err := parsed.FieldString(name)
	if err == nil && choice != choiceFail && choice != choiceFilter {
		err = fmt.Errorf("%s: unknown value %q; use %s or %s", name, choice, choiceFail, choiceFilter)
	}
	return choice == choiceFilter, err
}
