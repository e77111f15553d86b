package netns_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// groupedFlow is an untuned workflow that takes the numbered lines of files, and refuses those that end with refusedEnd. Groups need a
// backlog, so it gets one file just before each fault.
type groupedFlow struct {
	in, out, producer string
	// appends says that all lines go to one file. Otherwise each becomes a file.
	appends bool
	// perFile is the number of lines in an input file, fed that in all files so far.
	perFile, fed int
	// interrupted counts the faults that struck before the last file was finished.
	interrupted int
	// refused are the lines in the failed-message store.
	refused []string
}

const refusedEnd = "077"

func groupedLine(number int) string { return fmt.Sprintf("%09d", number) }

type groupedFlows map[string]*groupedFlow

func newGroupedFlows(dir string) groupedFlows {
	flows := groupedFlows{
		"grouped-lines": {producer: "{file: {path: %s/lines, codec: lines}}", appends: true, perFile: 600},
		"grouped-files": {producer: "{fs: {directory: %s}}", perFile: 300},
	}
	for id, flow := range flows {
		flow.in, flow.out = filepath.Join(dir, id+"-in"), filepath.Join(dir, id+"-out")
	}
	return flows
}

// workflows continues the list of workflows in chaosAdapter.
func (g groupedFlows) workflows() string {
	var text strings.Builder
	for id, flow := range g {
		fmt.Fprintf(&text, `        - id: %s
          consumer: {fs: {directory: %s, create: true, records: lines, poll: 20ms, quiet: 0s}}
          services: [{mapping: 'root = if content().string().has_suffix(%q) { throw(content().string()) } else { content() }'}]
          producer: %s
`, id, flow.in, refusedEnd, fmt.Sprintf(flow.producer, flow.out))
	}
	return text.String()
}

// takeRefused records the failed messages of these flows, and returns all other messages.
func (g groupedFlows) takeRefused(all []*controlv1.FailedMessage) (others []*controlv1.FailedMessage) {
	for _, flow := range g {
		flow.refused = nil
	}
	for _, m := range all {
		if flow, text := g[m.GetWorkflow()], m.GetError(); flow != nil && !m.GetHeld() {
			flow.refused = append(flow.refused, text[strings.LastIndexByte(text, ' ')+1:])
		} else {
			others = append(others, m)
		}
	}
	return others
}

// burst feeds each grouped flow a file, and returns when their windows have had time to grow.
func (c *chaos) burst() {
	c.t.Helper()
	appended := func() int {
		info, err := os.Stat(filepath.Join(c.grouped["grouped-lines"].out, "lines"))
		if err != nil {
			return 0
		}
		return int(info.Size()) / len(groupedLine(0)+"\n")
	}
	name, before := fmt.Sprintf("burst-%06d", len(c.ordeals)), appended()
	for _, flow := range c.grouped {
		var content []byte
		for range flow.perFile {
			content = append(content, groupedLine(flow.fed)+"\n"...)
			flow.fed++
		}
		if err := c.FeedTo(flow.in, name, content); err != nil {
			c.t.Fatal(err)
		}
	}
	for began := time.Now(); appended() < before+100 && time.Since(began) < time.Second; {
		<-time.After(time.Millisecond)
	}
	for _, flow := range c.grouped {
		if _, err := os.Stat(filepath.Join(flow.in, name)); err == nil {
			flow.interrupted++
		}
	}
}

// written returns the lines of all output files.
func (f *groupedFlow) written() (lines []string, err error) {
	files, err := filepath.Glob(filepath.Join(f.out, "[^.]*"))
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		lines = append(lines, strings.Fields(string(content))...)
	}
	return lines, err
}

// countGrouped requires that each line was either written or refused, once, and that the appended lines are in order. Nothing fences an
// append, so two masters may repeat lines there.
func (c *chaos) countGrouped() {
	c.t.Helper()
	torn := slices.ContainsFunc(c.ordeals, func(o ordeal) bool { return o.torn })
	for id, flow := range c.grouped {
		written, err := flow.written()
		if err != nil {
			c.t.Error(err)
		}
		seen := map[string]bool{}
		for _, line := range written {
			seen[line] = true
		}
		var lost []string
		for i := range flow.fed {
			line := groupedLine(i)
			if !seen[line] && (!strings.HasSuffix(line, refusedEnd) || !slices.Contains(flow.refused, line)) {
				lost = append(lost, line)
			}
		}
		surplus := len(written) + len(flow.refused) + len(lost) - flow.fed
		c.t.Logf("%s: messages=%d refused=%d lost=%d duplicated=%d; %d faults struck in the middle of a file",
			id, flow.fed, len(flow.refused), len(lost), surplus, flow.interrupted)
		switch {
		case len(lost) > 0:
			c.t.Errorf("%s: %d lines are lost, the first is %s", id, len(lost), lost[0])
		case flow.appends && torn:
		case surplus > 0:
			c.t.Errorf("%s: %d lines are duplicated or were never fed", id, surplus)
		case flow.appends && countOvertaken(written) > 0:
			c.t.Errorf("%s: %d lines were overtaken", id, countOvertaken(written))
		}
	}
}

// countOvertaken counts the lines that come after a later one.
func countOvertaken(lines []string) (n int) {
	var latest string
	for _, line := range lines {
		if latest = max(latest, line); line < latest {
			n++
		}
	}
	return n
}
