package program

import (
	"context"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

// The last line that xmllint prints about its standard input.
const (
	verdictValid   = "- validates"
	verdictInvalid = "- fails to validate"
)

// Schema validates documents against an XML Schema 1.0. It is safe for concurrent use.
type Schema struct {
	config Config
	path   string
}

// NewSchema checks that xmllint runs and can compile the schema.
func NewSchema(ctx context.Context, config Config, file string) (*Schema, error) {
	path, err := config.prepare(file, "package libxml2-utils or libxml2")
	if err != nil {
		return nil, err
	}
	err = (&Schema{config.forCheck(), path}).validate(ctx, []byte("<check/>"))
	if err != nil && !errors.Is(err, errInvalid) {
		return nil, fmt.Errorf("cannot use the schema %s: %w", file, err)
	}
	return &Schema{config, path}, nil
}

var errInvalid = errors.New("the document does not match the schema")

// Validate returns a *DocumentError with line numbers for an invalid document.
func (s *Schema) Validate(ctx context.Context, doc *dom.Document) error {
	return s.validate(ctx, doc.WithoutDTD())
}

func (s *Schema) validate(ctx context.Context, input []byte) error {
	// --huge lifts the limits on depth and text length, which package dom and maxMemory replace.
	r, err := s.config.run(ctx, input, "--nonet", "--noout", "--huge", "--schema", s.path, "-")
	switch {
	case err != nil:
		return err
	case r.report.unloaded != "":
		return fmt.Errorf("a file of the schema is missing, damaged or not local: %s; set its schemaLocation to a local copy, "+
			"or map its URL to the copy in an XML catalog that the environment variable XML_CATALOG_FILES names", r.report.unloaded)
	case r.exitCode == 0:
		return nil
	case r.report.last == verdictInvalid:
		return documentErrorf("%w: %s", errInvalid, r.report)
	}
	return r.failure(s.config.Program)
}
