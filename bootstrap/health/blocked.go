package health

import (
	"fmt"

	"github.com/understudy-ha/understudy/internal/logid"
)

// Blocked are the messages of a workflow with order-by that wait behind a failed or held one.
type Blocked struct {
	// Keys is the number of values that have such Messages.
	Keys, Messages int64
	// By is the id of the message that blocks the most, and Behind is how many those are.
	By     string
	Behind int64
	// Full is set if they have reached their limit, so that the source waits.
	Full bool
	// All is set if one further message has to follow all earlier ones, so that the source waits.
	All bool `json:",omitempty"`
}

// explain adds the waiting messages to the reason about the failed ones. They are a consequence of those, and no reason of their own.
func (b Blocked) explain(r *Reason) {
	if b.All {
		r.Level = Failing
		r.Text += fmt.Sprintf("; message %s blocks the whole workflow, because a later one must follow all earlier ones: it holds back %s "+
			"in the node, and all later ones at the source", logid.Of(b.By), messages(b.Messages+1))
		r.Remedy += " The workflow continues when none of them is left."
		return
	}
	if b.Keys == 0 {
		return
	}
	r.Text += fmt.Sprintf("; message %s blocks %s with the same value of order-by", logid.Of(b.By), messages(b.Behind))
	if b.Keys > 1 {
		r.Text += fmt.Sprintf(", and %d wait for %d values in all", b.Messages, b.Keys)
	}
	r.Remedy += " The messages behind it then continue."
	if b.Full {
		r.Level, r.Text = Failing, r.Text+"; that is the limit, so no more messages are received"
		r.Remedy += " `memory.max.waiting` sets the limit."
	}
}
