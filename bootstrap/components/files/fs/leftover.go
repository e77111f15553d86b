package fs

import "time"

// leftovers counts the files that stay in the folder because no filter takes them, and has them reported: a filter that was mistyped takes
// nothing, and the cause would otherwise be invisible.
type leftovers struct {
	count   int
	example string
	since   time.Time
	// loggedCount is the count that was reported last.
	loggedCount int
}

// leftoverAfter lets all consumers of the adapter open first.
const leftoverAfter = time.Second

// note counts a file that the filter does not take, unless it is excluded, or for another consumer.
func (l *leftovers) note(s *scan, entry string) {
	if isClaimed(entry) || s.config.Filter.Excludes(entry) || s.config.Claims.wanted(s.path(entry), s) {
		return
	}
	if l.count++; l.example == "" {
		l.example = entry
	}
}

// report logs the files that no filter selects, at the end of a pass: once, and again when there are ten times as many.
func (l *leftovers) report(s *scan) {
	count, example := l.count, l.example
	l.count, l.example = 0, ""
	if count == 0 {
		l.since = time.Time{}
		return
	}
	if l.since.IsZero() {
		l.since = time.Now()
	}
	if time.Since(l.since) < leftoverAfter || count < 10*l.loggedCount {
		return
	}
	l.loggedCount = count
	advice := "correct the filter, or exclude them"
	if s.config.Filter.MatchesFolded(example) {
		advice = "upper and lower case differ: add a pattern with the other, or exclude them"
	}
	s.config.Logger.Warn("files stay in the folder, as no filter takes them", "files", count, "example", s.path(example), "remedy", advice)
}
