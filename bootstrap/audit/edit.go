package audit

import auditv1 "github.com/understudy-ha/understudy/proto/gen/understudy/audit/v1"

const (
	// editContext is how many unchanged bytes are kept on each side of a change, so that the name of the field is visible.
	editContext = 60
	// maxEdit is how many bytes an entry keeps of the old content, and of the new one.
	maxEdit = 128 << 10
)

// Difference describes the replacement of a part's content: the range from the first byte that differs to the last.
func Difference(part uint32, before, after []byte) *auditv1.Edit {
	shorter := min(len(before), len(after))
	var head, tail int
	for head < shorter && before[head] == after[head] {
		head++
	}
	for head+tail < shorter && before[len(before)-1-tail] == after[len(after)-1-tail] {
		tail++
	}
	head, tail = max(0, head-editContext), max(0, tail-editContext)
	before, after = before[head:len(before)-tail], after[head:len(after)-tail]
	return &auditv1.Edit{
		Part: part, Offset: uint64(head), Truncated: max(len(before), len(after)) > maxEdit,
		Before: append([]byte{}, before[:min(len(before), maxEdit)]...), After: after[:min(len(after), maxEdit)],
	}
}

// Contents describes an edit of which only the result is known.
func Contents(parts [][]byte) (edits []*auditv1.Edit) {
	room := maxEdit
	for i, content := range parts {
		edits = append(edits, &auditv1.Edit{Part: uint32(i), After: content[:min(len(content), room)], Truncated: len(content) > room})
		if room -= len(content) + editContext; room < 0 { // empty parts take room too
			edits[i].Truncated = edits[i].Truncated || i+1 < len(parts)
			break
		}
	}
	return edits
}
