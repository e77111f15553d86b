package netns_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// keyedFlow appends numbered lines to a file, with order-by on their last digit. One line of the first file is refused, so the later
// lines of its key wait in the mirror through all faults. Like a groupedFlow, it gets one file just before each fault.
type keyedFlow struct {
	in, out string
	fed     int
	// released counts the lines that were held as possibly outdated.
	released int
}

const (
	keyedPerFile = 200
	blockingLine = "000000017"
)

func newKeyedFlow(dir string) keyedFlow {
	return keyedFlow{in: filepath.Join(dir, "keyed-in"), out: filepath.Join(dir, "keyed-out")}
}

// workflow continues the list of workflows in chaosAdapter.
func (f *keyedFlow) workflow() string {
	return fmt.Sprintf(`        - id: keyed
          order-by: content().string().slice(-1)
          pool: 4
          consumer: {fs: {directory: %s, create: true, records: lines, order: name, poll: 20ms, quiet: 0s}}
          services:
            - mapping: 'root = if content().string() == %q { throw("refused") } else { content() }'
            - sleep: {duration: 20ms}
          producer: {file: {path: %s/lines, codec: lines}}
`, f.in, blockingLine, f.out)
}

// blocked returns the lines that wait behind blockingLine: every tenth, except that line and the one before it.
func (f *keyedFlow) blocked() map[string]int { return map[string]int{"keyed": f.fed/10 - 2} }

func (c *chaos) feedKeyed() {
	c.t.Helper()
	var content []byte
	for range keyedPerFile {
		content = append(content, groupedLine(c.keyed.fed)+"\n"...)
		c.keyed.fed++
	}
	if err := c.FeedTo(c.keyed.in, fmt.Sprintf("keyed-%09d", c.keyed.fed), content); err != nil {
		c.t.Fatal(err)
	}
}

// freeKey drops the refused line, after it has checked that nothing has overtaken it. It releases the lines that are held.
func (c *chaos) freeKey() {
	c.t.Helper()
	overtook := func(line string) bool { return line > blockingLine && keyOf(line) == keyOf(blockingLine) }
	if lines := c.keyedLines(); slices.ContainsFunc(lines, overtook) && !c.wasTorn() {
		c.t.Errorf("keyed: %s has overtaken the failed line", lines[slices.IndexFunc(lines, overtook)])
	}
	master := c.settled()
	waiting, err := waitingFor(c.within(), master)
	if err != nil {
		c.t.Errorf("keyed: %v", err)
	}
	for _, m := range waiting {
		if m.GetWorkflow() != "keyed" {
			continue
		}
		command := []string{"failed", "drop", m.GetMessageId()}
		if m.GetHeld() {
			command = []string{"inflight", "release", m.GetMessageId()}
			c.keyed.released++
		}
		if out, err := master.Command(c.within(), command...); err != nil {
			c.t.Errorf("keyed: %v: %s", err, out)
		}
	}
}

func (c *chaos) wasTorn() bool {
	return slices.ContainsFunc(c.ordeals, func(o ordeal) bool { return o.torn })
}

func keyOf(line string) byte { return line[len(line)-1] }

func (c *chaos) keyedLines() []string {
	c.t.Helper()
	content, err := os.ReadFile(filepath.Join(c.keyed.out, "lines"))
	if err != nil {
		c.t.Error(err)
	}
	return strings.Fields(string(content))
}

// countKeyed requires each line but the dropped one once, and in order within its key. After two masters, lines may be repeated,
// reordered or held.
func (c *chaos) countKeyed() {
	c.t.Helper()
	lines, byKey, seen := c.keyedLines(), map[byte][]string{}, map[string]bool{blockingLine: true}
	for _, line := range lines {
		byKey[keyOf(line)], seen[line] = append(byKey[keyOf(line)], line), true
	}
	lost, overtaken := 0, 0
	for i := range c.keyed.fed {
		if !seen[groupedLine(i)] {
			lost++
		}
	}
	for _, own := range byKey {
		overtaken += countOvertaken(own)
	}
	surplus := len(lines) + 1 + lost - c.keyed.fed
	summary := fmt.Sprintf("keyed: messages=%d lost=%d duplicated=%d overtaken=%d held=%d", c.keyed.fed, lost, surplus, overtaken, c.keyed.released)
	if c.t.Log(summary); lost > 0 || surplus+overtaken+c.keyed.released > 0 && !c.wasTorn() {
		c.t.Error(summary)
	}
}
