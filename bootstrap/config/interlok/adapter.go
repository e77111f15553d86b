package interlok

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"
)

// adapter is the state of the translation of a whole file.
type adapter struct {
	root *element
	id   string
	// files are the files of variables.
	files []string
	// common is copied into the scope of each workflow.
	common   scope
	channels []*channel
	// parts are the elements whose findings belong to the workflows that use them.
	parts                   map[*element]bool
	channelIDs, workflowIDs ids
}

// channel is a translated channel.
type channel struct {
	at        *element
	id        string
	starts    bool
	workflows []*workflow
}

func newAdapter(root *element, p *preprocessor) *adapter {
	return &adapter{
		root: root, files: p.files, parts: map[*element]bool{}, channelIDs: ids{}, workflowIDs: ids{},
		common: scope{
			sharedConnections: map[string]*element{}, sharedServices: map[string]*element{},
			variables: p.variables, configDir: p.dir, system: p.system, imported: !p.options.forNode, claimed: map[string]*element{},
		},
	}
}

func (a *adapter) translate() *Result {
	e := a.root
	e.required("unique-id")
	a.id = ids{}.unique(e, "adapter")
	a.common.adapterID = a.id
	// Events are discarded unless the event handler has a producer, and the digester only serves JMX.
	e.ignore("start-up-event-imp", "heartbeat-event-imp", "heartbeat-event-interval", "message-error-digester", "comments")
	inactive(e.child("log-handler"), "null-log-handler")
	inactive(e.child("failed-message-retrier"), "no-retries")
	if events := e.child("event-handler"); events != nil {
		inactive(events, "default-event-handler")
		inactive(events.child("connection"), "null-connection")
		inactive(events.child("producer"), "null-message-producer")
		events.ignore("log-all-exceptions", "shutdown-wait-seconds")
	}
	a.readShared(e.child("shared-components"))
	list := e.child("channel-list")
	list.ignore("lifecycle-strategy")
	for _, c := range list.all("lifecycle-strategy") {
		a.channels = append(a.channels, a.channel(c))
	}
	a.common.system.report(e)
	return a.result()
}

// inactive accepts a component only if it is the one that does nothing.
func inactive(e *element, kind string) {
	if e.ignore("unique-id"); e.kind() != kind {
		e.unsupported("this component is not supported; supported here: %s", kind)
	}
}

func (a *adapter) readShared(e *element) {
	e.ignore("lifecycle-strategy")
	for name, shared := range map[string]map[string]*element{"connections": a.common.sharedConnections, "services": a.common.sharedServices} {
		for _, component := range e.child(name).all() {
			if shared[component.id()] != nil {
				component.parent.gap("two shared components have the id %q", component.id())
			}
			shared[component.id()], a.parts[component] = component, true
		}
	}
}

func (a *adapter) channel(e *element) *channel {
	c := &channel{at: e, id: a.channelIDs.unique(e, "channel"), starts: e.boolean("auto-start", true)}
	e.ignore("comments")
	if e.kind() != "channel" {
		e.unsupported("this kind of channel is not supported")
	}
	if !c.starts {
		e.differs("auto-start is false, so the channel does not run; it is a comment in the imported file")
		if e.id() == "" {
			e.differs("Interlok starts this channel nevertheless, because it has no unique-id; remove auto-start to run it here")
		}
	}
	for _, name := range []string{"consume-connection", "produce-connection", "message-error-handler"} {
		a.parts[e.child(name)] = true
	}
	a.parts[a.root.child("message-error-handler")] = true
	list := e.child("workflow-list")
	list.ignore("lifecycle-strategy")
	for _, w := range list.all("lifecycle-strategy") {
		a.parts[w] = true
		s := a.common
		s.use(e)
		c.workflows = append(c.workflows, translateWorkflow(&s, w, a.workflowIDs.unique(w, "workflow"), c.id))
	}
	if len(c.workflows) > 0 {
		a.parts[e] = true
	}
	return c
}

// result collects the findings. That comes last, because workflows may read different options of a component that they share.
func (a *adapter) result() *Result {
	r, used, runs := &Result{}, map[*element]bool{}, false
	for _, c := range a.channels {
		for _, w := range c.workflows {
			seen := map[*element]bool{}
			for _, e := range append(w.scope.used, w.at) {
				if !seen[e] {
					w.findings, used[e], seen[e] = append(w.findings, collect(e, a.parts)...), true, true
				}
			}
			w.findings, runs = sorted(w.findings), runs || c.starts
			r.Workflows = append(r.Workflows, Workflow{ID: c.id + "/" + w.id, Findings: w.findings})
		}
	}
	if r.runs = runs; len(r.Workflows) == 0 {
		a.root.gap("the adapter has no workflow")
	} else if !runs {
		a.root.differs("no channel starts automatically, so there is nothing to run until you enable one")
	}
	r.Findings = collect(a.root, a.parts)
	for e := range a.parts {
		if e != nil && !used[e] && !strings.HasPrefix(e.kind(), "null-") {
			r.Findings = append(r.Findings, Finding{File: e.file, Line: e.line, Component: e.kind(), Text: "left out, because no translated part uses it"})
		}
	}
	r.Findings = sorted(r.Findings)
	return r
}

// ids makes the ids of one list valid and unique.
type ids map[string]bool

// unique returns the id for a component. An id that had to be changed is a difference.
func (taken ids) unique(e *element, fallback string) string {
	written := e.id()
	id := taken.add(cmp.Or(written, fmt.Sprintf("%s-%d", fallback, len(taken)+1)))
	if written != "" && id != written {
		e.differs("the id is %s here, because ids must be unique and cannot contain spaces or slashes", id)
	}
	return id
}

func (taken ids) add(wanted string) string {
	const longest = 180
	wanted = strings.Join(strings.FieldsFunc(wanted, func(r rune) bool {
		return r == '/' || unicode.IsSpace(r) || unicode.IsControl(r) || r == unicode.ReplacementChar
	}), "-")
	wanted = cmp.Or(strings.ToValidUTF8(wanted[:min(len(wanted), longest)], ""), "id")
	id := wanted
	for n := 2; taken[id]; n++ {
		id = fmt.Sprintf("%s-%d", wanted, n)
	}
	taken[id] = true
	return id
}
