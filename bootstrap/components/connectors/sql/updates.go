package sql

import (
	"net/url"
	"regexp"
	"strings"
	"sync"
)

// Updates records which tables the statements of an adapter file update. The columns of a row that its own workflow updates cannot
// identify it. The zero value is ready for use. It is safe for concurrent use.
type Updates struct {
	tables sync.Map // the keys are of type updatedTable
}

// updatedTable is a table as one workflow uses it. name is in lower case, without schema and quotes.
type updatedTable struct{ workflow, database, name string }

var updateClause = regexp.MustCompile("(?i)\\b(?:update|merge\\s+into)\\s+(?:(?:only|ignore|low_priority)\\s+)*((?:[\\pL\\d_$.]|\"[^\"]+\"|`[^`]+`)+)")

func (c *connectionConfig) tableNamed(name string) updatedTable {
	path := strings.Split(c.Path, "/")
	table := updatedTable{workflow: strings.Join(path[:min(3, len(path))], "/"), database: c.url, name: strings.ToLower(columnName(name))}
	if u, err := url.Parse(c.url); err == nil { // the user and the parameters may differ
		table.database = u.Host + u.Path
	}
	return table
}

// record notes the tables that a statement of a component updates.
func (u *Updates) record(c *connectionConfig, statement string) {
	for _, match := range updateClause.FindAllStringSubmatch(statement, -1) {
		u.tables.Store(c.tableNamed(match[1]), true)
	}
}

// has reports whether the workflow of a component updates a table.
func (u *Updates) has(c *connectionConfig, table string) bool {
	_, found := u.tables.Load(c.tableNamed(table))
	return found
}
