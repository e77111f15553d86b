package ledger

import (
	"fmt"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/logid"
)

// GapError is the error for a log entry whose index does not directly follow the table's position.
type GapError struct{ Have, Got cluster.Position }

func (e *GapError) Error() string {
	return fmt.Sprintf("log entry %v does not follow %v: want index %d", e.Got, e.Have, e.Have.Index+1)
}

// LowerTermError is the error for a log entry whose term is lower than the table's.
type LowerTermError struct{ Have, Got cluster.Term }

func (e *LowerTermError) Error() string {
	return fmt.Sprintf("log entry of term %v, but term %v has begun", e.Got, e.Have)
}

// InvalidError is the error for an operation that is malformed or not allowed in the table's state.
type InvalidError struct {
	Op cluster.OpKind
	// MessageID is the id as the log shows it. It may be empty, or cut short if it is too long.
	MessageID string
	Reason    string
}

func (e *InvalidError) Error() string {
	return fmt.Sprintf("%v of message %q: %s", e.Op, e.MessageID, e.Reason)
}

// SnapshotError is the error for a snapshot whose chunks do not form a valid table.
type SnapshotError struct{ Reason string }

func (e *SnapshotError) Error() string { return "snapshot: " + e.Reason }

func invalid(op *cluster.Op, format string, args ...any) error {
	id := logid.Of(op.MessageID)
	if len(id) > 200 {
		id = id[:200]
	}
	return &InvalidError{Op: op.Kind, MessageID: id, Reason: fmt.Sprintf(format, args...)}
}
