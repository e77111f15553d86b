package guard

import (
	"io/fs"
	"regexp"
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
