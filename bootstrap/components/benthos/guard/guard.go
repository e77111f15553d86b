// Package guard keeps the components of Benthos from changing content silently.
//
// Benthos parses content as JSON when a component first asks for a field, and writes it when one asks for the bytes. Neither reports a
// loss: text that is not UTF-8 gets U+FFFD, and a NaN makes the whole content empty. There is no hook in either place, so a Guard stands
// around each processor and before each producer:
//
//   - Before the component runs, the guard takes out the parts that the component would misread, and fails them.
//   - Afterwards it fails the results that JSON cannot hold.
//
// Content that a component does not read as text passes unchanged. A Rewriter puts guards around the processors and scanners inside of
// other components.
package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/uncaught"
	"github.com/understudy-ha/understudy/internal/charset"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Guard checks what one component reads and makes. It is safe for concurrent use.
type Guard struct {
	traits
	// Role must not change once the guard is in use.
	Role uncaught.Role
	// files has the mappings that expressions import.
	files fs.FS
	// checksInput is set if the parts come from a mapping that has no guard of its own.
	checksInput bool
	// copiesInput is set for the first processor of a list in an output. The outputs of a broker or a switch run concurrently and share
	// parsed content, which a processor such as jq changes while it reads it.
	copiesInput bool
	// beforeOutput is set if failed parts would be written by an output, see message.Refuse.
	beforeOutput bool
	// afterInput is set if failed parts may reach the producer without a service, see message.MarkUnreadable.
	afterInput bool
	// key is the value of native.KeyField, or "".
	key string
	// once is set by native.OnceField.
	once bool
	// enforces is set in an input or an output to which the rule of package uncaught applies. collects is set if the processor has a body
	// that exits.
	enforces, collects bool
	// judgesFirst is set if only the first part of a batch meets the choices.
	judgesFirst bool
}

// Processor is what a Guard runs.
type Processor interface {
	ProcessBatch(ctx context.Context, batch service.MessageBatch) ([]service.MessageBatch, error)
}

// Run runs a processor. The parts that it must not get come back failed and unchanged, in their places among the results.
func (g *Guard) Run(ctx context.Context, p Processor, given service.MessageBatch) ([]service.MessageBatch, error) {
	if g.copiesInput {
		given = message.NewBatch(given).LendRange(0, len(given), message.WritesAnywhere)
	}
	run := func(ctx context.Context, parts service.MessageBatch) ([]service.MessageBatch, error) {
		return g.runReadable(ctx, p, parts)
	}
	if !g.collects {
		return g.Role.Run(ctx, given, run)
	}
	return g.Role.Run(ctx, given, func(ctx context.Context, parts service.MessageBatch) ([]service.MessageBatch, error) {
		return uncaught.Collect(ctx, parts, run)
	})
}

// runReadable runs a processor for the parts that it would not misread.
func (g *Guard) runReadable(ctx context.Context, p Processor, given service.MessageBatch) ([]service.MessageBatch, error) {
	if len(given) > chunkSize && g.perPart && !g.wholeBatch {
		return g.runInChunks(ctx, p, given)
	}
	refused := g.Refusals(given)
	if len(refused) == 0 {
		return g.run(ctx, p, given)
	}
	if g.wholeBatch || len(refused) == len(given) {
		return []service.MessageBatch{g.failAll(ctx, given, refused)}, nil
	}
	var rest service.MessageBatch
	aside := &uncaught.Aside{}
	for i, m := range aside.Number(given) {
		if reason := refused[i]; reason != nil {
			aside.Add(g.refuse(ctx, m, reason))
		} else {
			rest = append(rest, m)
		}
	}
	return aside.Run(ctx, rest, func(ctx context.Context, parts service.MessageBatch) ([]service.MessageBatch, error) {
		return g.run(ctx, p, parts)
	})
}

// chunkSize is how many parts are parsed at one time. Parsed JSON takes about ten times as much memory as its text.
const chunkSize = 4096

// runInChunks is Run for a large batch. Neither the given parts nor the results stay parsed.
func (g *Guard) runInChunks(ctx context.Context, p Processor, given service.MessageBatch) ([]service.MessageBatch, error) {
	all := make(service.MessageBatch, 0, len(given))
	for chunk := range slices.Chunk(given, chunkSize) {
		if g.copies {
			chunk = chunk.Copy()
		}
		results, err := g.runReadable(ctx, p, chunk)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		for _, batch := range results {
			for _, m := range batch {
				message.Compact(m)
			}
			all = append(all, batch...)
		}
	}
	if len(all) == 0 {
		return nil, nil
	}
	return []service.MessageBatch{all}, nil
}

// failAll fails every part: a refused one with its own reason, the others with that of the first refused part.
func (g *Guard) failAll(ctx context.Context, given service.MessageBatch, refused map[int]error) service.MessageBatch {
	first := 0
	for refused[first] == nil {
		first++
	}
	other := &otherPartError{number: first + 1, reason: refused[first]}
	all := make(service.MessageBatch, len(given))
	for i, m := range given {
		if reason := refused[i]; reason != nil {
			all[i] = g.refuse(ctx, m, reason)
		} else {
			all[i] = g.refuse(ctx, m, other)
		}
	}
	return all
}

// refuse is fail that replaces an error which is being handled. The catch would remove that one, and deliver a part that has skipped a step.
func (g *Guard) refuse(ctx context.Context, m *service.Message, reason error) *service.Message {
	if !g.onlyReports && uncaught.IsHandled(ctx, m) {
		m = m.Copy()
		m.SetError(nil)
	}
	return g.fail(m, reason)
}

// fail returns a failed copy of a part. An earlier failure stays, because it is the cause.
func (g *Guard) fail(m *service.Message, reason error) *service.Message {
	m = m.Copy()
	message.MakeHoldable(m)
	switch {
	case m.GetError() != nil:
	case g.afterInput:
		message.MarkUnreadable(m, reason)
	default:
		m.SetError(contentError(reason))
	}
	if g.beforeOutput {
		return message.Refuse(m)
	}
	return m
}

// Refusals returns, by index, why the component must not get a part. It prepares the other parts for it.
func (g *Guard) Refusals(given service.MessageBatch) (refused map[int]error) {
	for i, m := range given {
		err := g.refusal(m)
		if err == nil && g.parsesStrings {
			err = g.checkEmbedded(m)
		}
		refused = withRefusal(refused, i, err)
	}
	return g.withFailedChoices(given, refused)
}

func (g *Guard) refusal(m *service.Message) error {
	if g.checksInput {
		if err := message.CheckPart(m); err != nil {
			return err
		}
	}
	if g.readsText && m.HasBytes() {
		content, _ := m.AsBytes() // it has bytes
		text, err := charset.Text(content)
		if err != nil {
			return err
		}
		if len(text) < len(content) {
			m.SetBytes(text)
		}
	}
	if !g.readsJSON && len(g.expressions) == 0 {
		return nil
	}
	if err := g.repeatedKeys.PrepareJSON(m); err != nil && (g.readsJSON || g.wouldParse(m)) {
		return err
	}
	return nil
}

// run runs the processor, and checks its results.
func (g *Guard) run(ctx context.Context, p Processor, given service.MessageBatch) ([]service.MessageBatch, error) {
	rounded := g.roundedNumbers(given)
	before := make([][]byte, 0, 1) // the content of each part, for a processor that overwrites it
	for i := 0; g.overwrites && i < len(given); i++ {
		var content []byte
		if given[i].HasBytes() {
			content, _ = given[i].AsBytes()
		}
		before = append(before, content)
	}
	earlier := errorTexts(given)
	results, err := g.process(ctx, p, given)
	aligned := (g.overwrites || g.copies) && len(results) == 1 && len(results[0]) == len(given)
	for _, batch := range results {
		for i, m := range batch {
			if g.metadataOnly && aligned && before[i] != nil {
				m.SetBytes(before[i])
			}
			builtins.RestoreMethodNames(m)
			explain(m, earlier)
			reason := message.CheckPart(m)
			if reason == nil && g.sharesConstants && m.HasStructured() && !m.HasBytes() {
				content, _ := m.AsStructured() // it is structured
				m.SetStructuredMut(message.Clone(content))
			}
			if reason == nil && rounded != nil && m.GetError() == nil {
				reason = rounded.check(m, i, aligned)
			}
			switch {
			case reason == nil:
				if g.beforeOutput || g.afterInput {
					batch[i] = g.escalate(m)
				}
				continue
			case aligned && g.copies:
				m = given[i]
			case aligned && before[i] != nil:
				m.SetBytes(before[i])
			}
			batch[i] = g.refuse(ctx, m, reason)
		}
	}
	return results, err
}

// errorTexts returns those of the failed parts, or nil.
func errorTexts(parts service.MessageBatch) (texts map[string]bool) {
	for _, m := range parts {
		if err := m.GetError(); err != nil {
			if texts == nil {
				texts = map[string]bool{}
			}
			texts[err.Error()] = true
		}
	}
	return texts
}

// explain adds to the error of a part what is wrong with its content. It leaves an earlier error as it is: that is about other content,
// and a handler would take a changed error for one of its own steps.
func explain(m *service.Message, earlier map[string]bool) {
	if err := m.GetError(); err != nil && !earlier[err.Error()] {
		message.ExplainJSON(m)
		message.ExplainEncoding(m)
	}
}

// escalate treats a part that the processor has failed because of its encoding like one that the guard has failed.
func (g *Guard) escalate(m *service.Message) *service.Message {
	reason := m.GetError()
	if !errors.Is(reason, charset.ErrNotUTF8) || message.IsUnreadable(m) {
		return m
	}
	m = m.Copy()
	m.SetError(nil)
	return g.fail(m, reason)
}

func init() { builtins.ConvertFunction("error_source_path", Hide) }

// contentError marks a refusal as one that a retry cannot help, also if the component sends the part to a server.
func contentError(reason error) error { return &component.ContentError{Err: reason} }

// otherPartError is the failure of a valid part whose result would depend on a refused one.
type otherPartError struct {
	number int
	reason error
}

func (e *otherPartError) Error() string {
	return fmt.Sprintf("the step needs all parts, and cannot read part %d: %v", e.number, e.reason)
}

func (e *otherPartError) Unwrap() error { return e.reason }
