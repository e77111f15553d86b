package ports

import "github.com/understudy-ha/understudy/profiler"

// Weaver selects the agents' hooks for a component. Both methods are called at construction; a nil result means that no agent wants the
// hook. path is adapter/channel/workflow/id, and typ the component's type (fs, mapping, ...).
type Weaver interface {
	Lifecycle(kind profiler.Kind, path, typ string) profiler.Hook
	Steps(kind profiler.Kind, path, typ string) profiler.Sink
}

// MessageWeaver is a Weaver with agents that want to see messages before their steps. It is found by assertion: most weavers have no
// such agents.
type MessageWeaver interface {
	Messages(kind profiler.Kind, path, typ string) profiler.MessageHook
}

// LogWeaver is a Weaver that may want each log line of a message to carry its id. It is found by assertion.
type LogWeaver interface {
	// LogContext returns nil if log lines need no message id.
	LogContext() *profiler.LogContext
}
