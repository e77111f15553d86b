package pipelinetest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"

	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/trial"
)

// exampleRuns repeats a developer's run with example values. What a test expects comes from such a run, so nothing in it is computed from
// the value of a variable that has an example.
type exampleRuns struct {
	original *savedRun
	options  Options
	// own has the variables that the workflow uses, and the others whose values the run has, unless it may have them by chance.
	own adapterfile.Variables
	// others has the remaining variables of the machine's files that no message has by chance.
	others adapterfile.Variables
	// candidates has the examples for each variable that a trial can replace.
	candidates map[string][]string
	// written has the settings and mappings of the workflow.
	written []string
}

func newExampleRuns(r *savedRun, options Options) *exampleRuns {
	used := r.variables(options)
	defined, fixed := options.Defined(r.File)
	e := &exampleRuns{
		original: r, options: options, written: used.Written,
		own: adapterfile.Variables{}, others: maps.Clone(defined), candidates: map[string][]string{},
	}
	maps.DeleteFunc(e.others, isChance)
	r.rewritten(replaceValues(e.others, func(name string) string {
		e.own[name] = e.others[name]
		return ""
	}))
	maps.Copy(e.own, used.Values)
	for name, value := range e.own {
		if _, inFile := defined[name]; !fixed || !inFile {
			e.candidates[name] = examplesFor(name, value)
		}
		delete(e.others, name)
	}
	return e
}

// substitution is what a run has in place of the developer's values.
type substitution struct {
	examples adapterfile.Variables
	// inSample has the values that are replaced in the inputs and the mocks too.
	inSample adapterfile.Variables
}

func (s substitution) replace() func(string) string {
	return replaceValues(s.inSample, func(name string) string { return s.examples[name] })
}

// with returns s with an example for one more variable.
func (e *exampleRuns) with(s substitution, name, example string, inSample bool) substitution {
	next := substitution{examples: adapterfile.Variables{}, inSample: adapterfile.Variables{}}
	maps.Copy(next.examples, s.examples)
	maps.Copy(next.inSample, s.inSample)
	if next.examples[name] = example; inSample && !isSwitch(e.own[name]) {
		next.inSample[name] = e.own[name]
	}
	return next
}

// mayBeData reports whether a sample may have a value for another reason than the variable, such as a quantity or the name of a field.
func (e *exampleRuns) mayBeData(name string) bool {
	value := e.own[name]
	return commonValue.MatchString(value) || isChance(name, value) && standsIn(e.written, name, value)
}

// exampleRun is a run with a substitution.
type exampleRun struct {
	*savedRun
	substitution
	// texts are those that its steps have produced.
	texts []string
}

// best returns the run with as many examples as possible in which the messages take the same way.
func (e *exampleRuns) best(ctx context.Context) *exampleRun {
	var all substitution
	for name, examples := range e.candidates {
		all = e.with(all, name, examples[0], !e.mayBeData(name))
	}
	best := e.runSameWay(ctx, all)
	if best == nil {
		best = cmp.Or(e.runSameWay(ctx, substitution{}), &exampleRun{savedRun: e.original})
		for _, name := range slices.Sorted(maps.Keys(e.candidates)) {
			best = cmp.Or(e.addExample(ctx, best.substitution, name), best)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(best.examples)) {
		best = cmp.Or(e.cleanSample(ctx, best, name), best)
	}
	return best
}

// addExample returns the run with an example for one more variable, or nil if none fits. It changes what may be data only if it must.
func (e *exampleRuns) addExample(ctx context.Context, s substitution, name string) *exampleRun {
	for _, inSample := range slices.Compact([]bool{!e.mayBeData(name), true}) {
		for _, example := range e.candidates[name] {
			if next := e.runSameWay(ctx, e.with(s, name, example, inSample)); next != nil {
				return next
			}
		}
	}
	return nil
}

// cleanSample returns the run in whose sample a value that may be data is replaced too, or nil if the results show that it is data.
func (e *exampleRuns) cleanSample(ctx context.Context, before *exampleRun, name string) *exampleRun {
	if value := e.own[name]; isSwitch(value) || !e.mayBeData(name) || !standsIn(before.givenTexts(), name, value) {
		return nil
	}
	next := e.runSameWay(ctx, e.with(before.substitution, name, before.examples[name], true))
	if next == nil {
		return nil
	}
	replace := replaceValues(e.own, func(name string) string { return cmp.Or(next.examples[name], e.own[name]) })
	results := next.rewritten(replace)
	onlyPassesThrough, restoresResults := results.expectsSame(before.rewritten(replace)), results.expectsSame(e.original.rewritten(replace))
	if onlyPassesThrough && !commonValue.MatchString(e.own[name]) || !onlyPassesThrough && restoresResults {
		return next
	}
	return nil
}

func (r *savedRun) expectsSame(other *savedRun) bool {
	return slices.EqualFunc(r.Messages, other.Messages, func(a, b savedMessage) bool { return reflect.DeepEqual(a.Writes, b.Writes) })
}

// runSameWay returns nil if a message takes another way than in the original.
func (e *exampleRuns) runSameWay(ctx context.Context, s substitution) *exampleRun {
	next := e.run(ctx, s)
	if next == nil || !slices.EqualFunc(e.original.Messages, next.Messages, func(a, b savedMessage) bool { return slices.Equal(a.way, b.way) }) {
		return nil
	}
	return next
}

// run returns nil if the workflow does not accept the examples.
func (e *exampleRuns) run(ctx context.Context, s substitution) *exampleRun {
	next := &exampleRun{savedRun: e.original.rewritten(s.replace()), substitution: s}
	next.Variables = s.examples
	err := next.try(ctx, e.options, e.own, func(t *trial.Trial) error {
		for i, m := range next.Messages {
			result, err := t.Run(ctx, m.Input)
			if err != nil {
				return err
			}
			t.Redact(&result)
			next.Messages[i], next.texts = expecting(result), append(next.texts, textsOf(result.Steps)...)
		}
		return nil
	})
	if err != nil {
		return nil
	}
	return next
}

func textsOf(events []*trial.Event) (texts []string) {
	for _, e := range events {
		texts = append(texts, textsOf(e.Steps)...)
		for _, part := range slices.Concat(e.Out, e.Writes) {
			texts = append(texts, part.Content, *cmp.Or(part.Body, new("")), fmt.Sprint(part.Metadata, part.To))
		}
	}
	return texts
}

// settingsDigest ends the name of a step without a label. It can change with a variable.
var settingsDigest = regexp.MustCompile(`-[0-9a-f]{8}\b`)

// wayOf returns the steps that write or fail, without the contents.
func wayOf(result trial.Result) (steps []string) {
	for _, w := range writesOf(result.Steps) {
		steps = append(steps, fmt.Sprintf("%s at %d:%d writes %s", w.by.Step, w.by.Line, w.by.Column, w.Verdict))
	}
	steps = append(steps, failedSteps(result)...)
	for i, step := range steps {
		steps[i] = settingsDigest.ReplaceAllString(step, "")
	}
	slices.Sort(steps)
	return steps
}
