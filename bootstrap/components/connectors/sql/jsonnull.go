package sql

import (
	"bytes"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/metadata"
)

// A message has one null for both NULL and the JSON value null. That matters only if it is written to a JSON column again, so with
// if-ambiguous: fail a read marks the message, and such a write refuses it.

// metaJSONNull is set on a message for which a JSON column with the value null has been read.
const metaJSONNull = metadata.JSONNull

// storedNullMark follows such a result in understudy_done. It is white space, so the result stays valid JSON for every version.
const storedNullMark = "\n"

// fieldNull is a null that an expression has taken unchanged from such a message.
type fieldNull struct{}

var errAmbiguousNull = contentFault("null for a JSON column may be NULL, or the JSON value null that was read for this message: " +
	"select the column as text to keep the two apart, or end the expression with .format_json() for the JSON value")

// hasJSONNull reports whether a row needs metaJSONNull.
func hasJSONNull(columns []column, cells [][]byte) bool {
	for i, c := range columns {
		if c.marksNull && string(bytes.TrimSpace(cells[i])) == "null" {
			return true
		}
	}
	return false
}

// markNulls replaces the null fields among values by fieldNull. fields is the result of fieldsAmong.
func markNulls(values []any, fields []bool) {
	for i := range min(len(values), len(fields)) {
		if fields[i] && values[i] == nil {
			values[i] = fieldNull{}
		}
	}
}
