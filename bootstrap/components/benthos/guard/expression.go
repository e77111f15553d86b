package guard

import (
	"io/fs"
	"regexp"
	"strings"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// expression is a Bloblang mapping of a component.
type expression struct {
	text string
	// reads is set if "this" is the part. mutates is set if "root" begins as the parsed part.
	reads, mutates bool

	once sync.Once
	// trial is a second instance of the mapping, so that a trial run does not advance the component's counters; nil if it cannot be parsed.
	trial *bloblang.Executor
	// replaces is the result of replacesRoot.
	replaces bool
}

// wouldParse reports whether an expression would use a part that PrepareJSON has refused as JSON. It runs the expressions on a copy: whether
// a mapping parses the content can depend on its conditions, and has to be known before the component sends anything.
func (g *Guard) wouldParse(m *service.Message) bool {
	for _, e := range g.expressions {
		e.once.Do(func() { e.parse(g.files) })
		trial, parses := message.Trial(m)
		if e.trial == nil || e.mutates && parses {
			return true
		}
		result, _ := trial.BloblangQuery(e.trial) // the component reports the errors of its mapping
		if e.reads && trial.HasStructured() || e.mutates && !e.replaces && (result == nil || !result.HasBytes()) {
			return true
		}
	}
	return false
}

var (
	// assignsRoot matches a mapping whose first statement sets all of root, without a condition.
	assignsRoot = regexp.MustCompile(`^(\s*#.*\n)*\s*root\s*=\s*(content\(\)|this\b|[{\[])`)
	// rootAsTarget matches root at the start of an assignment.
	rootAsTarget = regexp.MustCompile(`(?m)^\s*root\b[^\s=]*\s*=[^=>]`)
	rootAnywhere = regexp.MustCompile(`\broot\b`)
)

// replacesRoot reports whether a mapping certainly does not depend on what root was before it.
func replacesRoot(mapping string) bool {
	return assignsRoot.MatchString(mapping) && !rootAnywhere.MatchString(rootAsTarget.ReplaceAllString(mapping, " "))
}

// namedCounter matches a call of the function count, whose counters all mappings of the process share by name.
var namedCounter = regexp.MustCompile(`\bcount\(\s*"`)

func (e *expression) parse(files fs.FS) {
	environment := bloblang.GlobalEnvironment().WithCustomImporter(func(name string) ([]byte, error) { return fs.ReadFile(files, name) })
	e.trial, _ = environment.Parse(namedCounter.ReplaceAllString(e.text, "${0}trial of ")) // see trial
	e.replaces = replacesRoot(e.text)
}

// span is where the expression of an interpolation is in a text.
type span struct{ start, end int }

// interpolations finds the expressions between "${!" and "}" in a text. An expression can have braces of its own, so it ends at the first
// brace before which it is complete.
func interpolations(text string) (found []span) {
	for at := 0; ; {
		next := strings.Index(text[at:], "${!")
		if next < 0 {
			return found
		}
		at += next + len("${!")
		for end := at; end < len(text); end++ {
			if text[end] != '}' {
				continue
			}
			if inside := text[at:end]; !strings.ContainsAny(inside, `{"#`) || isExpression(inside) {
				found, at = append(found, span{at, end}), end
				break
			}
		}
	}
}

func isExpression(text string) bool {
	_, err := bloblang.GlobalEnvironment().Deactivated().Parse("root = (" + text + ")")
	return err == nil
}

// plainValue matches an expression that only names a field or one metadata value. The step that has made the value has checked it.
var plainValue = regexp.MustCompile(`^\s*(@?[\w.]+|\w+\(("[^"]+")\)|(content|error|uuid_v4|now|timestamp_\w+|counter|batch_index)\(\))\s*$`)

// checkInterpolations returns a text whose interpolations fail for a value that JSON cannot hold. Benthos would write NaN, or null in
// place of a whole object.
func checkInterpolations(text string) string {
	var out strings.Builder
	done := 0
	for _, at := range interpolations(text) {
		inside := text[at.start:at.end]
		if replaced := "(" + inside + ")." + message.CheckedMethod + "()"; !plainValue.MatchString(inside) && isExpression(replaced) {
			out.WriteString(text[done:at.start] + replaced)
			done = at.end
		}
	}
	return out.String() + text[done:]
}
