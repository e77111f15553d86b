package ledger

import (
	"slices"
	"strings"
)

// ReceiptDetail begins the end of a receipt that the dedupe window keeps only for the newest ids, such as the content of a reply.
const ReceiptDetail = "\ndetail:"

// When the details of a workflow exceed maxDetails bytes, the oldest are dropped until keptDetails remain.
const maxDetails, keptDetails = 32 << 20, 24 << 20

func detailSize(receipt string) int {
	short, _, _ := strings.Cut(receipt, ReceiptDetail)
	return len(receipt) - len(short)
}

// dropDetails shortens the oldest receipts of a queue. The result does not depend on its blocks, so it is the same on every replica.
func (w *window) dropDetails(q *queue) {
	for b := 0; q.details > keptDetails; b++ {
		if !slices.ContainsFunc(q.blocks[b], func(id numbered) bool { return detailSize(id.Receipt) > 0 }) {
			continue
		}
		q.blocks[b] = slices.Clone(q.blocks[b]) // a snapshot may share it
		for i := 0; i < len(q.blocks[b]) && q.details > keptDetails; i++ {
			id := &q.blocks[b][i]
			size := detailSize(id.Receipt)
			if size == 0 {
				continue
			}
			id.setReceipt(strings.Clone(id.Receipt[:len(id.Receipt)-size]))
			if w.ids[id.MessageID] == id.UnixMilli { // otherwise the id was finished again later
				w.receipts[id.MessageID] = id.Receipt
			}
			q.details, w.bytes = q.details-size, w.bytes-size
		}
	}
}
