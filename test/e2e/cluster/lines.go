package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Lines is a flow of files with one to five lines, each a message's part. One file in ten has a line that no service takes. Every good
// line has to come out once, and every bad one has to wait for an operator, once. It is used by one goroutine at a time.
type Lines struct {
	// In and Out are the folders of its workflow, Journal is that of its producer, below each node's folder.
	In, Out, Journal string

	files int
	// good says of each line that was fed whether it is.
	good map[string]bool
}

// LinesWorkflow is the id of the workflow.
const LinesWorkflow = "lines"

// refused is what the error of a bad line has before the line.
const refused = "refused: "

// Workflow is the flow in an adapter file, as an item of workflows. Each message takes a moment, so that a fault meets some in flight.
func (l *Lines) Workflow() string {
	return fmt.Sprintf(`- {id: %s, pool: 4, consumer: {fs: {directory: %s, poll: 20ms, quiet: 0s}}, services: [{unarchive: {format: lines}}, `+
		`{mapping: 'root = if content().string().has_suffix("bad") { throw("%s" + content().string()) } else { content() }'}, `+
		`{sleep: {duration: 20ms}}], producer: {fs: {directory: %s, journal: %s}}}`,
		LinesWorkflow, filepath.ToSlash(l.In), refused, filepath.ToSlash(l.Out), l.Journal)
}

// Feed feeds the next file.
func (l *Lines) Feed(c *Cluster) error {
	if l.good == nil {
		l.good = map[string]bool{}
	}
	var content []string
	for i := range 1 + l.files%5 {
		line, good := fmt.Sprintf("file %d line %d", l.files, i+1), l.files%10 != 7 || i != 1
		if !good {
			line += " bad"
		}
		l.good[line] = good
		content = append(content, line)
	}
	name := fmt.Sprintf("lines-%06d", l.files)
	l.files++
	return c.FeedTo(l.In, name, []byte(strings.Join(content, "\n")))
}

// Check compares what has become of the lines with what should have. failures are the errors of the workflow's messages that wait for an
// operator. It is meant for a cluster that has come to rest.
func (l *Lines) Check(c *Cluster, failures []string) (summary string, faults []string, err error) {
	ends, err := l.written(c)
	if err != nil {
		return "", nil, err
	}
	for line := range ends {
		if !l.good[line] {
			faults = append(faults, fmt.Sprintf("%q has come out", line))
		}
	}
	for _, failure := range failures {
		_, line, _ := strings.Cut(failure, refused)
		if good, known := l.good[line]; good || !known {
			faults = append(faults, "a message waits for an operator: "+failure)
		}
		ends[line]++
	}
	lost, twice, bad := 0, 0, 0
	for line, good := range l.good {
		if !good {
			bad++
		}
		switch n := ends[line]; {
		case n == 0:
			lost++
			faults = append(faults, fmt.Sprintf("%q is lost", line))
		case n > 1:
			twice += n - 1
			faults = append(faults, fmt.Sprintf("%q has come to its end %d times", line, n))
		}
	}
	slices.Sort(faults)
	return fmt.Sprintf("lines=%d bad=%d lost=%d duplicated=%d", len(l.good), bad, lost, twice), faults, nil
}

// written says how often each line was written.
func (l *Lines) written(c *Cluster) (times map[string]int, err error) {
	times = map[string]int{}
	lines := map[string]string{} // by file
	err = eachFile(l.Out, func(name string) error {
		content, err := os.ReadFile(filepath.Join(l.Out, name))
		if lines[name] = string(content); !strings.HasPrefix(name, ".") {
			times[lines[name]]++
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	writes, err := c.JournalsAt(l.Journal).Next()
	noted := map[string]int{}
	for _, write := range writes {
		noted[lines[filepath.Base(write.File)]]++
	}
	for line, n := range noted { // A crash between a write and its line in the journal leaves a file alone.
		times[line] = max(times[line], n)
	}
	return times, err
}
