package benthos

import "github.com/understudy-ha/understudy/bootstrap/components/nested"

// trait is a property of a type of Benthos that the engine relies on. A registered component declares its own in component.Spec.
type trait uint16

const (
	// losesReturned: the source of the input gets no acknowledgement. Benthos keeps a message that was returned in memory, as long as the
	// input is open, and the last messages of a file are not even safe there.
	losesReturned trait = 1 << iota
	// isPushed: the input gets its messages from a sender.
	isPushed
	// makesMessages: the input makes its messages, and may never make the same ones again.
	makesMessages
	// rereadsSource marks an input that starts from the beginning whenever it is opened.
	rereadsSource
	// failsOutside marks a processor that can fail because of a server, a cache or a program, and not only because of the message.
	failsOutside
	// handlesFailures marks a processor or an output that acts on the errors attached to parts.
	handlesFailures
	// answersSender: the processor or the output answers a request.
	answersSender
	// idleUntilWrite: the output does nothing before its first write, so it can be built as a check.
	idleUntilWrite
	// holdsUntilConnected: as long as the output has no connection, nothing of its current message has been sent (AsyncWriter).
	holdsUntilConnected
)

// declarations has the traits of the types of Benthos v4.60.0. An input, a processor and an output of one name share a row.
var declarations = map[string]trait{
	"cache":            failsOutside | idleUntilWrite,
	"cached":           failsOutside,
	"catch":            handlesFailures,
	"command":          failsOutside,
	"csv":              losesReturned | rereadsSource,
	"dedupe":           failsOutside,
	"dynamic":          losesReturned | isPushed, // its inputs are not known
	"file":             losesReturned | rereadsSource | idleUntilWrite,
	"generate":         losesReturned | makesMessages,
	"http_client":      losesReturned | isPushed,
	"rate_limit":       failsOutside,
	"reject_errored":   handlesFailures,
	"socket":           losesReturned | isPushed | idleUntilWrite | holdsUntilConnected,
	"socket_server":    losesReturned | isPushed,
	"stdin":            losesReturned | isPushed,
	"stdout":           idleUntilWrite,
	"subprocess":       losesReturned | makesMessages | rereadsSource | failsOutside,
	"sync_response":    answersSender,
	"websocket":        losesReturned | isPushed | idleUntilWrite | holdsUntilConnected,
	nested.Placeholder: failsOutside,
}

// of reports whether a type has the trait.
func (t trait) of(name string) bool { return declarations[name]&t != 0 }
