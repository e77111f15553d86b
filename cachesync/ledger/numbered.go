package ledger

import "github.com/understudy-ha/understudy/internal/cluster"

// numbered is a Finished in the compact form of the dedupe window, which is most of the heap of a busy mirror.
type numbered struct {
	MessageID string
	UnixMilli int64
	index     uint64
	// number is the value of window.added at its time.
	number uint64
	*attributes
}

// attributes are the fields of a Finished that are usually equal for consecutive ids. Those ids share them, so they are never modified.
type attributes struct {
	term                cluster.Term
	WorkflowID, Receipt string
	Elsewhere           bool
}

// newNumbered uses the attributes of the previous id if they are equal. previous may be nil.
func newNumbered(f Finished, number uint64, previous *attributes) numbered {
	id := numbered{MessageID: f.MessageID, UnixMilli: f.UnixMilli, index: f.Position.Index, number: number, attributes: previous}
	own := attributes{term: f.Position.Term, WorkflowID: f.WorkflowID, Receipt: f.Receipt, Elsewhere: f.Elsewhere}
	if previous == nil || *previous != own {
		id.attributes = new(own)
	}
	return id
}

func (id *numbered) finished() Finished {
	return Finished{
		MessageID: id.MessageID, UnixMilli: id.UnixMilli, Position: cluster.Position{Term: id.term, Index: id.index},
		WorkflowID: id.WorkflowID, Receipt: id.Receipt, Elsewhere: id.Elsewhere,
	}
}

func (id *numbered) setReceipt(receipt string) {
	id.attributes = new(*id.attributes)
	id.Receipt = receipt
}
