package formats

import (
	"errors"
	"fmt"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
)

// init adds functions to each Bloblang of this process: texts with ${! } know none but the global one.
func init() {
	if err := replaceParseCSV(); err != nil {
		panic(fmt.Sprintf("parse_csv: %v", err))
	}
}

// replaceParseCSV has Benthos's parse_csv read what it would garble: a byte order mark became a part of the first name, and text that is
// not UTF-8 came out with other letters.
func replaceParseCSV() error {
	environment := bloblang.NewEnvironment()                         // a copy, with the original
	original := sync.OnceValues(func() (*bloblang.Executor, error) { // at the start of each command it would cost milliseconds
		return environment.Parse("root = this.index(0).parse_csv(this.index(1), this.index(2), this.index(3))")
	})
	spec := bloblang.NewPluginSpec().Param(bloblang.NewBoolParam("parse_header_row").Default(true)).
		Param(bloblang.NewStringParam("delimiter").Default(",")).Param(bloblang.NewBoolParam("lazy_quotes").Default(false))
	return bloblang.RegisterMethodV2("parse_csv", spec, func(args *bloblang.ParsedParams) (bloblang.Method, error) {
		return bloblang.BytesMethod(func(content []byte) (any, error) {
			text, err := plainText(content)
			if err != nil {
				return nil, fmt.Errorf("parse_csv: %w", err)
			}
			parse, err := original()
			if err != nil {
				return nil, err
			}
			rows, err := parse.Query(append([]any{text}, args.AsSlice()...))
			if reason := errors.Unwrap(err); reason != nil {
				err = reason // without the line, which is that of the text above
			}
			return rows, err
		}), nil
	})
}
