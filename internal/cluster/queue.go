package cluster

import "strings"

// The entries of the members of queues.
const (
	// MemberPrefix begins the id of each. They may be in a Backlog, where they have no Family.
	MemberPrefix = "understudy//queue/"
	// QueueWorkflowPrefix, followed by the name of the queue, is their workflow. So each queue has its own share of the dedupe window.
	QueueWorkflowPrefix = "queue:"
	// memberOverhead is about the memory of a member without its payload.
	memberOverhead = 512
)

// IsMember reports whether an id is that of a member of a queue.
func IsMember(id string) bool { return strings.HasPrefix(id, MemberPrefix) }

// MemberSize is how many bytes of its queue's capacity a member with this payload takes.
func MemberSize(payload []byte) int64 { return int64(len(payload)) + memberOverhead }
