// Package exact makes Bloblang calculate with decimals instead of binary floats, and count characters instead of bytes. In a Benthos file,
// each call keeps the result of Benthos and logs a warning if the exact one differs.
//
//   - Methods are replaced in the global environment: methods.go has the list, and number.go, text.go and format.go the results.
//   - Operators cannot be replaced, so rewrite.go turns them into calls before Benthos parses a mapping. operators.go and hooks.go have
//     the methods that it calls. Configuration errors come from the original text. small.go has the same results without big.Rat.
//   - types.go has the rules for the types of operands, and calendar.go those for dates.
package exact

import (
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"strings"
	"time"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"gopkg.in/yaml.v3"

	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// Dialect says whose results a mapping has. Its value is the prefix of the methods that give them.
type Dialect string

const (
	// Own gives the exact results.
	Own Dialect = ""
	// Benthos keeps the results of Benthos.
	Benthos Dialect = "benthos_"
)

// DialectOf returns the dialect of a value in a configuration.
func DialectOf(value *yaml.Node) Dialect {
	if adapterfile.IsBenthos(value) {
		return Benthos
	}
	return Own
}

// benthosImport is appended to the path of a file that a mapping in the dialect Benthos imports.
const benthosImport = "#benthos"

// originals has the methods as they are without this package.
var originals = bloblang.NewEnvironment()

// init uses the global Bloblang environment, the only one that interpolations use.
func init() {
	for _, d := range []Dialect{Own, Benthos} {
		for name, r := range revisions {
			r.register(d, name)
		}
		registerResult(d)
		registerRange(d)
	}
	registerOperand()
	registerHooks()
	registerFile()
	registerGroupBy()
}

// Environment returns the global environment with an importer that rewrites the mappings in files.
func Environment(files fs.FS) *bloblang.Environment {
	return WithImporter(func(name string) ([]byte, error) { return fs.ReadFile(files, name) })
}

// WithImporter is Environment for a function that reads a file.
func WithImporter(read func(name string) ([]byte, error)) *bloblang.Environment {
	return bloblang.GlobalEnvironment().WithCustomImporter(func(name string) ([]byte, error) {
		d := Own
		if path, marked := strings.CutSuffix(name, benthosImport); marked {
			d, name = Benthos, path
		}
		text, err := read(name)
		return []byte(d.Mapping(string(text))), err
	})
}

// Parse is bloblang.Parse with exact operators.
func Parse(mapping string) (*bloblang.Executor, error) {
	if _, err := bloblang.Parse(mapping); err != nil {
		return nil, err
	}
	return bloblang.Parse(Own.Mapping(mapping))
}

// errUnaffected is the exact result for values that the original handles correctly, or refuses.
var errUnaffected = errors.New("the original applies")

// choose returns the exact result of a call if that applies, or else the former one, and whether that differs.
func choose(applies bool, exact, former func() (any, error)) (result any, differs bool, err error) {
	right, refusal := exact()
	unaffected := errors.Is(refusal, errUnaffected)
	if !unaffected && applies {
		return right, false, refusal
	}
	result, err = former()
	return result, !unaffected && err == nil && (refusal != nil || !same(result, right)), err
}

// same compares two results, numbers by their value.
func same(a, b any) bool {
	if reflect.DeepEqual(a, b) {
		return true
	}
	if t, isTime := a.(time.Time); isTime {
		other, _ := b.(time.Time)
		return t.Equal(other)
	}
	x, errA := fractionOf(a)
	y, errB := fractionOf(b)
	return errA == nil && errB == nil && x.Cmp(y) == 0
}

// remedy ends the warnings of the dialect Benthos.
const remedy = "for exact values, move the mapping from the Benthos file into the adapter file"

// warn reports a result that is not exact. It names the source of the value, because the value itself may be confidential.
func warn(call string, source fmt.Stringer, effect string) {
	message.WarnOnce(fmt.Sprintf("%s on %s %s; %s", call, source, effect, remedy))
}

// mustParse is for the mappings of this package.
func mustParse(mapping string) *bloblang.Executor {
	parsed, err := originals.Parse(mapping)
	if err != nil {
		panic(err)
	}
	return parsed
}
