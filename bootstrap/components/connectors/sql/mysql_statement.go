package sql

import (
	"fmt"
	"regexp"
	"strings"
)

// mysqlStatement is what the text of a statement shows: how it can be batched, and which columns its placeholders are for. The protocol
// reports no types of parameters.
//
// In MariaDB a batch is a compound statement that repeats the statement. In MySQL it is an insert with several rows; other statements run
// one by one.
type mysqlStatement struct {
	text         string
	placeholders int
	// single is set for a statement that cannot be batched.
	single bool
	// oneResult says that each execution returns at most one result set.
	oneResult bool
	// noResult says that it returns no result set. hasTimestamp is set once a result has had a TIMESTAMP.
	noResult, hasTimestamp bool
	// counted is set for an update or a delete without a result set.
	counted bool
	// rowStart and rowEnd are the offsets of the parentheses after VALUES, if repeating them is the same as repeating the statement.
	rowStart, rowEnd int
	// table is the only table of an insert or update, or "".
	table string
	// targets has an element for each placeholder, and so has clues after its first use. called has the names of the procedures.
	targets []target
	clues   []clue
	called  []string
	// types has the results of mysqlSession.typesBy.
	types map[string]map[target]string
}

// target is the column that a placeholder is for: its name in lower case, or its position from 1. It is zero if that is not known.
type target struct {
	name     string
	position int
}

const (
	// rowVariable has the index of the execution that a compound statement has reached.
	rowVariable = "@understudy_row"
	// changesVariable has a digit for each execution of a counted statement: 0 if it has changed no row.
	changesVariable = "@understudy_changes"
	// maxRepeats limits the memory that the server needs for a prepared batch.
	maxRepeats      = 128
	maxPlaceholders = 1<<16 - 1

	mysqlName  = "(?:[\\pL\\d_$]+|`[^`]+`)"
	mysqlTable = `(` + mysqlName + `(?:\.` + mysqlName + `)?)`
)

var (
	mysqlTexts  = regexp.MustCompile(`(?s)'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|` + "`[^`]*`" + `|(?:--\s|#)[^\n]*|/\*[^!M].*?\*/`)
	mysqlVerb   = regexp.MustCompile(`(?i)^[\s(]*(?:select|with|insert|replace|update|delete)\b`)
	mysqlWrite  = regexp.MustCompile(`(?i)^\s*(?:(?:insert|replace)\s+(?:ignore\s+)?(?:into\s+)?` + mysqlTable + `|update\s+` + mysqlTable + `\s+set\b)`)
	mysqlValues = regexp.MustCompile(`(?i)^\s*(?:\(([^()]*)\))?\s*values?\s*\(`)
	mysqlCall   = regexp.MustCompile(`(?i)\bcall\s+` + mysqlTable)
	mysqlQuery  = regexp.MustCompile(`(?i)\bselect\b`)
	// mysqlStateful matches what would see another state in an insert with several rows.
	mysqlStateful = regexp.MustCompile(`(?i)\b(?:returning|last_insert_id|row_count)\b|@`)
	// mysqlPlaceholder matches each placeholder, and captures the column if it is a whole side of an assignment or a comparison.
	mysqlPlaceholder = regexp.MustCompile(`(?i)(?:\b(?:set|update|where|and|or)\s|,)\s*(` + mysqlName + `)\s*=\s*\?|\?`)
	mysqlValueEnd    = regexp.MustCompile(`(?i)^\s*(?:$|[,;)]|(?:where|and|or|on|order|limit|returning)\b)`)
)

// maskMySQL replaces strings and comments, and the question marks in quoted names, with blanks. Offsets stay the same.
func maskMySQL(statement string) string {
	return mysqlTexts.ReplaceAllStringFunc(statement, func(text string) string {
		if text[0] == '`' {
			return strings.ReplaceAll(text, "?", " ")
		}
		return strings.Repeat(" ", len(text))
	})
}

func analyseMySQL(text string) *mysqlStatement {
	masked := maskMySQL(text)
	s := &mysqlStatement{text: text, placeholders: strings.Count(masked, "?"), oneResult: mysqlVerb.MatchString(masked)}
	s.targets, s.types = make([]target, s.placeholders), map[string]map[target]string{}
	for _, call := range mysqlCall.FindAllStringSubmatch(masked, -1) {
		s.called = append(s.called, call[1])
	}
	s.counted = searches.MatchString(masked) && !strings.Contains(strings.ToLower(masked), "returning")
	write := mysqlWrite.FindStringSubmatch(masked)
	if write == nil {
		return s
	}
	s.table, s.noResult = write[1]+write[2], !strings.Contains(strings.ToLower(masked), "returning")
	hasQuery := mysqlQuery.MatchString(masked)
	for i, at := range mysqlPlaceholder.FindAllStringSubmatchIndex(masked, -1) {
		if at[2] >= 0 && !hasQuery && mysqlValueEnd.MatchString(masked[at[1]:]) {
			s.targets[i].name = strings.ToLower(strings.Trim(masked[at[2]:at[3]], "`"))
		}
	}
	if values := mysqlValues.FindStringSubmatch(masked[len(write[0]):]); values != nil {
		start := len(write[0]) + len(values[0]) - 1
		end := s.readRow(masked, start, values[1])
		rest := strings.TrimSpace(masked[end:])
		if end > start && !hasQuery && !mysqlStateful.MatchString(masked) && !strings.Contains(rest, "?") && !strings.HasPrefix(rest, ",") {
			s.rowStart, s.rowEnd = start, end
		}
	}
	return s
}

// clue returns that of the i-th placeholder.
func (s *mysqlStatement) clue(i int) clue {
	if s.clues == nil {
		s.clues = cluesOf(maskMySQL(s.text))
	}
	if i >= len(s.clues) {
		return clue{}
	}
	return s.clues[i]
}

// readRow sets the targets of the placeholders that are a whole value in the parentheses at start. names is the list of columns, if the
// statement has one. It returns the offset after the parentheses, or start if they are not closed.
func (s *mysqlStatement) readRow(masked string, start int, names string) int {
	columns := strings.FieldsFunc(names, func(r rune) bool { return r == ',' })
	depth, position, from := 0, 0, start+1
	for i := start; i < len(masked); i++ {
		switch masked[i] {
		case '(':
			depth++
		case ')':
			depth--
		}
		if depth > 0 && (depth > 1 || masked[i] != ',') {
			continue
		}
		if strings.TrimSpace(masked[from:i]) == "?" {
			own := &s.targets[strings.Count(masked[:from], "?")]
			if len(columns) == 0 {
				own.position = position + 1
			} else if position < len(columns) {
				own.name = strings.ToLower(strings.Trim(columns[position], "` \t\r\n"))
			}
		}
		if position, from = position+1, i+1; depth == 0 {
			return i + 1
		}
	}
	return start
}

// batchSize returns how many executions fit into one batch. blocks says that the server has compound statements.
func (s *mysqlStatement) batchSize(blocks, wantsResults bool) int {
	if s.single || blocks && wantsResults && !s.oneResult || !blocks && (wantsResults || s.rowEnd == 0) {
		return 1
	}
	return max(1, min(maxRepeats, maxPlaceholders/max(1, s.placeholders), maxBatchBytes/len(s.text)))
}

// batch returns the text of a batch of n executions.
func (s *mysqlStatement) batch(n int, blocks bool) string {
	if !blocks {
		return s.text[:s.rowEnd] + strings.Repeat(", "+s.text[s.rowStart:s.rowEnd], n-1) + s.text[s.rowEnd:]
	}
	var block strings.Builder
	block.WriteString("begin not atomic ")
	if s.counted {
		block.WriteString("set " + changesVariable + " = ''; ")
	}
	for i := range n {
		fmt.Fprintf(&block, "set %s = %d; %s\n; ", rowVariable, i, strings.TrimRight(s.text, "; \t\r\n"))
		if s.counted {
			fmt.Fprintf(&block, "set %s = concat(%[1]s, row_count() > 0); ", changesVariable)
		}
	}
	return block.String() + "end"
}
