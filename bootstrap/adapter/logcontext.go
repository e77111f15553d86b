package adapter

import (
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/profiler"
)

// LogWeaver is a Weaver that may want each log line of a message to carry its id. It is found by assertion.
type LogWeaver interface {
	// LogContext returns nil if it does not.
	LogContext() *profiler.LogContext
}

// MetaParentID is the metadata key for the id of the message that this message came from.
const MetaParentID = profiler.LogParentID

func (a *Adapter) logContext() *profiler.LogContext {
	if weaver, ok := a.weaver.(LogWeaver); ok {
		return weaver.LogContext()
	}
	return nil
}

// HeaderMessageID is the metadata with the id of a message that another workflow has sent over JetStream. Over HTTP metadata
// are headers, and these are written so: Message-Id.
const (
	HeaderMessageID     = "Understudy-Message-Id"
	httpHeaderMessageID = "Message-Id"
)

// parentOf returns the id of the message that this message came from: MetaParentID, or else the id under which another workflow has
// sent it. It is empty if neither is known.
func parentOf(id string, batch Batch) (parent string) {
	defer func() { _ = recover() }() // it is only for log lines
	if batch == nil {
		return ""
	}
	if parent = batch.Meta(MetaParentID); parent != "" {
		return redact.Shorten(parent, redact.MaxName)
	}
	for _, key := range [...]string{MetaMessageID, HeaderMessageID, httpHeaderMessageID} {
		if sent := batch.Meta(key); sent != "" && sent != id {
			return redact.Shorten(sent, redact.MaxName)
		}
	}
	return ""
}
