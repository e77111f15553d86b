package xml

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
	"github.com/understudy-ha/understudy/bootstrap/components/xml/dom"
	"github.com/understudy-ha/understudy/bootstrap/components/xml/program"
)

func programSpec(name string) *service.ConfigSpec {
	return service.NewConfigSpec().Fields(
		service.NewStringField("program").Default(name).Description("The name or path of the program."),
		service.NewDurationField("timeout").Default("1m").Description("The time for one message."),
	)
}

func xsdSpec() *service.ConfigSpec {
	return programSpec("xmllint").Summary("Validates a document against an XML Schema, with xmllint.").Fields(
		service.NewStringField("schema").
			Description("The schema file. What it imports or includes must be local files."),
	)
}

func xsltSpec() *service.ConfigSpec {
	return programSpec("xsltproc").Summary("Transforms a document with an XSLT 1.0 stylesheet, with xsltproc.").Fields(
		service.NewStringField("stylesheet").
			Description("The stylesheet file. What it imports or includes must be local files."),
		service.NewInterpolatedStringMapField("parameters").Default(map[string]any{}).
			Description("String values for `xsl:param`, with `${! }`; at most 16 KiB together."),
		noResultField("if-empty").
			Description("If the output is empty, `fail` fails the message, and `filter` drops it."),
		service.NewBoolField("trust-paths").Default(false).
			Description("Accept a stylesheet that computes the argument of `document()` or calls `dyn:evaluate`. A document could then "+
				"choose a file to read."),
	)
}

func programConfig(parsed *service.ParsedConfig, base program.Config) (program.Config, error) {
	name, nameErr := parsed.FieldString("program")
	timeout, timeoutErr := parsed.FieldDuration("timeout")
	if timeoutErr == nil && timeout <= 0 {
		timeoutErr = errors.New("timeout must be positive")
	}
	base.Program, base.Timeout = name, timeout
	base.Launcher.Prepare()
	return base, errors.Join(nameErr, timeoutErr)
}

func newXSD(parsed *service.ParsedConfig, base program.Config) (processor, error) {
	config, configErr := programConfig(parsed, base)
	file, fileErr := parsed.FieldString("schema")
	if err := errors.Join(configErr, fileErr); err != nil {
		return nil, err
	}
	schema, err := program.NewSchema(context.Background(), config, file)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, m *service.Message) (service.MessageBatch, error) {
		doc, err := parseForProgram(m)
		if err == nil {
			err = schema.Validate(ctx, doc)
		}
		if err != nil {
			return nil, classify("XSD", err)
		}
		return service.MessageBatch{m}, nil
	}, nil
}

// transformer is the service xslt.
type transformer struct {
	stylesheet *program.Stylesheet
	parameters map[string]*service.InterpolatedString
	// filter drops a message whose result is empty, instead of failing it.
	filter bool
}

func newXSLT(parsed *service.ParsedConfig, base program.Config) (processor, error) {
	config, configErr := programConfig(parsed, base)
	file, fileErr := parsed.FieldString("stylesheet")
	parameters, parametersErr := parsed.FieldInterpolatedStringMap("parameters")
	filter, filterErr := filters(parsed, "if-empty")
	trustPaths, trustErr := parsed.FieldBool("trust-paths")
	if err := errors.Join(configErr, fileErr, parametersErr, filterErr, trustErr); err != nil {
		return nil, err
	}
	for name := range parameters {
		if !dom.IsQName(name) {
			return nil, fmt.Errorf("parameters: %q cannot be the name of a parameter", name)
		}
	}
	stylesheet, err := program.NewStylesheet(context.Background(), config, file, trustPaths)
	if err != nil {
		return nil, err
	}
	t := transformer{stylesheet, parameters, filter}
	return func(ctx context.Context, m *service.Message) (service.MessageBatch, error) {
		results, err := t.transform(ctx, m)
		if err != nil {
			return nil, classify("XSLT", err)
		}
		return results, nil
	}, nil
}

func (t transformer) transform(ctx context.Context, m *service.Message) (service.MessageBatch, error) {
	doc, err := parseForProgram(m)
	if err != nil {
		return nil, err
	}
	values := make(map[string]string, len(t.parameters))
	for name, parameter := range t.parameters {
		if values[name], err = parameter.TryString(m); err != nil {
			return nil, &program.DocumentError{Err: fmt.Errorf("parameter %s: %w", name, err)}
		}
	}
	output, err := t.stylesheet.Transform(ctx, doc, values)
	switch {
	case err != nil:
		return nil, err
	case emptyResult.Match(output) && t.filter:
		return nil, nil
	case emptyResult.Match(output):
		return nil, &program.DocumentError{Err: fmt.Errorf("the result is empty: %s. Correct the stylesheet, or set if-empty: %s to drop such messages",
			describe(doc), choiceFilter)}
	}
	if err := budget.Grow(ctx, int64(len(output)-doc.Size())); err != nil {
		return nil, err
	}
	m.SetBytes(output)
	return service.MessageBatch{m}, nil
}

// emptyResult matches output that has only white space, with or without an XML declaration.
var emptyResult = regexp.MustCompile(`^(?:<\?xml\s[^>]*>)?\s*$`)

func parseForProgram(m *service.Message) (*dom.Document, error) {
	doc, err := parseMessage(m, dom.Parse)
	if err == nil {
		err = doc.CheckPrefixes()
	}
	if err != nil {
		return nil, &program.DocumentError{Err: err}
	}
	return doc, nil
}

// classify marks for the engine whether another attempt can help.
func classify(step string, err error) error {
	err = fmt.Errorf("%s: %w", step, err)
	if _, is := errors.AsType[*program.DocumentError](err); is {
		return &adapter.ContentError{Err: err}
	}
	return &message.ExternalError{Err: err}
}
