package csv

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"
)

const (
	// metaTitle has the lines above the header, and metaNotes the row of units and the footer, one in each line.
	metaTitle, metaNotes = "csv_title", "csv_notes"

	auto = "auto"
	none = "none"

	// footerAuto refuses a last row that looks like a footer. footerTotal leaves out a last row that looks like a total.
	footerAuto, footerTotal = -1, -2
)

// options are those of the service csv.
type options struct {
	// separator is a character, auto or none.
	separator string
	quotes    quoting
	// headerRow is the line of the header, or 0 if it is detected. With columns, 0 means that there is no header.
	headerRow int
	unitsRow  bool
	// footer is a number of rows, footerAuto or footerTotal.
	footer           int
	columns, numbers []string
	// decimal is "" if it is not set.
	decimal                            string
	trim, keepEmptyRows, failShortRows bool
}

func serviceSpec() *service.ConfigSpec {
	return service.NewConfigSpec().Summary("Reads a CSV file into JSON objects.").Fields(
		service.NewStringField("separator").Default(auto).
			Description("`auto` detects a comma, semicolon, tab or `|`, or follows Excel's `sep=;`. Otherwise `tab`, any character, or "+
				"`none` for a file with one column."),
		service.NewStringEnumField("quotes", "standard", "loose", none).Default("standard").
			Description("`loose` and `none` are for files with [stray quotes](#quotes)."),
		service.NewAnyField("header-row").Default(auto).
			Description("The line of the header, counted from 1 with empty lines included. The lines above it may contain any text."),
		service.NewBoolField("units-row").Default(false).Description("`true` leaves out the first row below the header."),
		service.NewAnyField("footer").Default(auto).
			Description("How many rows to leave out at the end, not counting empty ones. `none` keeps all rows. `total` leaves out the last "+
				"row if it is labelled as a total and has the sum of a column. If that may be a coincidence, as with `Total "+
				"Fitness,0`, the file fails."),
		service.NewStringListField("columns").Default([]any{}).
			Description("The names for a file without a header. Together with `header-row`, they replace the header."),
		service.NewStringListField("numbers").Default([]any{}).
			Description("The columns that become [numbers](#numbers). All other cells are strings."),
		service.NewStringField("decimal").Default("").Description("The decimal mark, `.` or `,`; by default `.`."),
		service.NewBoolField("trim").Default(true).
			Description("Removes white space around names and unquoted cells. A quoted cell is always kept exactly."),
		service.NewStringEnumField("empty-rows", "skip", "keep").Default("skip").
			Description("`keep` turns rows such as `,,` into objects. In a file with one column, it also keeps empty lines."),
		service.NewStringEnumField("short-rows", "fill", "fail").Default("fill").
			Description("`fill` makes missing cells empty strings. `fail` refuses the file, which also detects most truncated files."),
	)
}

func readOptions(parsed *service.ParsedConfig) (*options, error) {
	var errs errorList
	o := &options{
		separator:     get(&errs, parsed.FieldString, "separator"),
		quotes:        map[string]quoting{"loose": quotesLoose, none: quotesNone}[get(&errs, parsed.FieldString, "quotes")],
		unitsRow:      get(&errs, parsed.FieldBool, "units-row"),
		columns:       get(&errs, parsed.FieldStringList, "columns"),
		numbers:       get(&errs, parsed.FieldStringList, "numbers"),
		decimal:       get(&errs, parsed.FieldString, "decimal"),
		trim:          get(&errs, parsed.FieldBool, "trim"),
		keepEmptyRows: get(&errs, parsed.FieldString, "empty-rows") == "keep",
		failShortRows: get(&errs, parsed.FieldString, "short-rows") == "fail",
	}
	count := func(name string, least int, words map[string]int, allowed string) int {
		value := fmt.Sprint(get(&errs, parsed.FieldAny, name))
		n, isWord := words[value]
		if isWord {
			return n
		}
		n, err := strconv.Atoi(value)
		if err != nil || n < least {
			errs.add(fmt.Errorf("%s: %q must be %s", name, value, allowed))
		}
		return n
	}
	o.headerRow = count("header-row", 1, map[string]int{auto: 0}, "auto or a line number from 1; for a file without a header, set columns")
	o.footer = count("footer", 0, map[string]int{auto: footerAuto, "total": footerTotal, none: 0}, "auto, none, total or a number of rows")
	if o.separator == "tab" {
		o.separator = "\t"
	}
	if o.separator != auto && o.separator != none && checkSeparator("separator", o.separator) != nil {
		errs.add(fmt.Errorf("separator: %q must be auto, none, tab or one character", o.separator))
	}
	if o.decimal != "" {
		errs.add(checkDecimal(o.decimal))
	}
	if len(o.columns) > 0 {
		o.columns = uniqueNames(o.columns)
		if missing, found := o.missingNumber(o.columns); found {
			errs.add(fmt.Errorf("numbers: %q is not one of columns", missing))
		}
	}
	return o, errors.Join(errs...)
}

func checkDecimal(value string) error {
	if value != "." && value != "," {
		return fmt.Errorf("decimal: %q must be a point or a comma", value)
	}
	return nil
}

// missingNumber returns a column of the option numbers that is not among the names.
func (o *options) missingNumber(names []string) (name string, found bool) {
	for _, name := range o.numbers {
		if !slices.Contains(names, name) {
			return name, true
		}
	}
	return "", false
}

// readService is the service csv. It turns a file into a JSON array with an object for each row.
type readService struct {
	options *options
	log     *service.Logger
}

func newReadService(parsed *service.ParsedConfig, resources *service.Resources) (service.Processor, error) {
	o, err := readOptions(parsed)
	return &readService{options: o, log: resources.Logger()}, err
}

// Process implements service.Processor.
func (s *readService) Process(ctx context.Context, m *service.Message) (service.MessageBatch, error) {
	content, err := m.AsBytes()
	if err != nil {
		return nil, err
	}
	rows, left, err := readTable(ctx, s.options, content)
	if err != nil {
		return nil, fmt.Errorf("CSV: %w", err)
	}
	m.SetBytes(rows)
	for _, key := range []string{metaTitle, metaNotes} {
		if lines := left.texts(key); len(lines) > 0 {
			m.MetaSetMut(key, strings.Join(lines, "\n"))
		}
	}
	log := s.log
	if name, found := m.MetaGet("fs_name"); found {
		log = log.With("file", name)
	}
	left.log(log)
	return service.MessageBatch{m}, nil
}

// Close implements service.Processor.
func (*readService) Close(context.Context) error { return nil }
