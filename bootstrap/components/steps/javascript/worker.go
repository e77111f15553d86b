package javascript

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"time"
	_ "time/tzdata" // must be initialised before this package

	"github.com/understudy-ha/understudy/bootstrap/components/formats/datepattern"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/child"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// workerArgument, followed by the node's time zone, makes a binary a worker.
	workerArgument = "--javascript-worker"
	// maxStack ends the recursion of a built-in function, such as Array.prototype.flat.
	maxStack = 64 << 20
	// maxIdleHeap is the heap above which a worker is replaced after a script, to return the memory.
	maxIdleHeap = 64 << 20
	// ballastSize lets garbage accumulate. Otherwise the small heap of a worker is collected after every few dozen scripts.
	ballastSize = 12 << 20
	// fixedFields is the number of fields of a request before its metadata.
	fixedFields = 4
)

// request is the first field of a frame to a worker, in JSON. The script, the content and the id follow, and then each key of the
// metadata with its value.
type request struct {
	limits
	Interlok bool `json:",omitzero"`
	Strict   bool
	LogLevel slog.Level `json:",omitzero"`
	Index    int        `json:",omitzero"`
}

// reply is the first field of a frame from a worker, in JSON. The text for the log, or the content if it has changed, follows.
type reply struct {
	// Next is child.More for a line of the log.
	Next     child.Next
	LogLevel slog.Level `json:",omitzero"`
	// Ignored is the warning about the first locale that was not applied.
	Ignored string `json:",omitzero"`
	Failure string `json:",omitzero"`
	// Thrown is set if the script has written the text of Failure.
	Thrown bool `json:",omitzero"`
	// Metadata has the changes; nil removes a key.
	Metadata map[string]*string `json:",omitempty"`
}

// init takes over the process if it was started as a worker. So every binary that has the service, including a test, can be its own worker.
func init() {
	if len(os.Args) != 3 || os.Args[1] != workerArgument {
		return
	}
	if zone, err := datepattern.Zone(os.Args[2]); err == nil {
		time.Local = zone
	}
	runtime.GOMAXPROCS(2) // the script, and what watches it
	debug.SetMaxStack(maxStack)
	go newWorker(os.Stdin, os.Stdout).serve()
	select {}
}

// worker is the state of a worker process. One goroutine reads the requests and runs the scripts, because waking another one costs more than
// a short script. A timer finds the scripts that need to be watched.
type worker struct {
	scripts  scripts
	requests *bufio.Reader
	// ballast is never touched, so it takes no physical memory.
	ballast []byte

	mu      sync.Mutex
	replies *bufio.Writer
	// current is nil between scripts.
	current *execution
	// armed is set while the timer for inspect runs.
	armed bool
}

func newWorker(requests io.Reader, replies io.Writer) *worker {
	return &worker{requests: bufio.NewReader(requests), replies: bufio.NewWriter(replies), scripts: scripts{}, ballast: make([]byte, ballastSize)}
}

// execution is one run of a script.
type execution struct {
	limits
	// heapBefore is the size of the heap at the start.
	heapBefore int64
	// done is closed when the script has ended.
	done chan struct{}
	// peeking has the goroutine that reads the requests while the script is watched.
	peeking sync.WaitGroup
}

func (w *worker) serve() {
	for {
		frame, err := child.ReadFrame(w.requests, func(int64) error { return nil })
		if err != nil || w.answer(frame) != nil {
			os.Exit(1)
		}
	}
}

func (w *worker) answer(frame child.Frame) error {
	var r request
	if len(frame) < fixedFields || len(frame)%2 != 0 || json.Unmarshal(frame[0], &r) != nil {
		return errors.New("invalid request")
	}
	code, content, id, metadata := frame[1], frame[2], frame[3], frame[fixedFields:]
	part := &component.Message{Content: content, ID: string(id), Index: r.Index, Metadata: make(map[string]any, len(metadata)/2)}
	for pair := range slices.Chunk(metadata, 2) {
		part.Metadata[string(pair[0])] = pair[1]
	}
	log := logObject(r.LogLevel, func(level slog.Level, line string) { w.send(reply{Next: child.More, LogLevel: level}, []byte(line)) })
	result := reply{Next: child.Ready}
	var warn func(string)
	if !r.Strict {
		warn = func(text string) { result.Ignored = cmp.Or(result.Ignored, text) }
	}
	e := w.begin(r.limits)
	if err := w.scripts.run(string(code), part, r.Interlok, log, warn); err != nil {
		result.Failure, result.Thrown = "script: "+err.Error(), errors.As(err, &thrownError{})
	}
	w.end(e)
	if result.Metadata = changes(metadata, part.Metadata); heapSize() > maxIdleHeap {
		result.Next = child.Replace
	}
	if result.Failure != "" || bytes.Equal(part.Content, content) {
		w.send(result)
	} else {
		w.send(result, part.Content)
	}
	e.peeking.Wait()
	return nil
}

// begin makes sure that inspect runs within watchInterval. Scripts that follow each other share the timer.
func (w *worker) begin(l limits) *execution {
	e := &execution{limits: l, heapBefore: heapSize(), done: make(chan struct{})}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.current = e
	if !w.armed {
		w.armed = true
		time.AfterFunc(watchInterval, w.inspect)
	}
	return e
}

func (w *worker) end(e *execution) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.current = nil
	close(e.done)
}

// inspect watches the current script until it ends. The process exits if the script exceeds a limit, or if the node exits.
func (w *worker) inspect() {
	w.mu.Lock()
	e := w.current
	w.armed = false
	if e == nil {
		w.mu.Unlock()
		return
	}
	e.peeking.Go(func() {
		if _, err := w.requests.Peek(1); err != nil {
			os.Exit(1)
		}
	})
	w.mu.Unlock()

	err := e.watch(e.done, e.heapBefore)
	w.mu.Lock()
	if err != nil && w.current == e { // after the end of the script, the reply would go to the next request
		w.write(reply{Next: child.Replace, Failure: "script: " + err.Error()})
		os.Exit(1)
	}
	w.mu.Unlock()
}

// changes relies on the types of the values: those of the request are bytes, and a script sets strings.
func changes(before child.Frame, after map[string]any) map[string]*string {
	changed := map[string]*string{}
	for pair := range slices.Chunk(before, 2) {
		if after[string(pair[0])] == nil {
			changed[string(pair[0])] = nil
		}
	}
	for key, value := range after {
		if text, is := value.(string); is {
			changed[key] = &text
		}
	}
	return changed
}

func (w *worker) send(r reply, more ...[]byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.write(r, more...)
}

// write needs the lock.
func (w *worker) write(r reply, more ...[]byte) {
	if header, err := json.Marshal(r); err != nil || append(child.Frame{header}, more...).Send(w.replies) != nil {
		os.Exit(1)
	}
}
