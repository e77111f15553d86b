package components_test

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/profiler"
)

// after is the factory of a file that comes after that of another one.
func after(t *testing.T, before *components.Factory, options components.Options) *components.Factory {
	t.Helper()
	options.After = before
	return factory(t, options)
}

// A reload keeps the resources that are as they were, with what is in them, and changes the others when nobody uses them.
func TestReloadKeepsResources(t *testing.T) {
	const (
		kept    = "cache_resources: [{label: kept, memory: {}}, {label: changed, memory: {default_ttl: %s}}, {label: %s, memory: {}}]\n"
		through = "processor_resources: [{label: through, cache: {resource: changed, operator: get, key: a}}]"
	)
	one := factory(t, components.Options{Resources: parse(t, fmt.Sprintf(kept, "5m", "gone")+through)})
	add := func(from *components.Factory, cache string) ports.Service {
		return processor(t, from, "cache: {resource: "+cache+", operator: add, key: a, value: x}")
	}
	// isNew says whether a cache does not have the key yet; afterwards it has.
	isNew := func(s ports.Service) bool {
		t.Helper()
		out, err := s.Process(t.Context(), batch("x"))
		must(t, err)
		return out[0].Err() == nil
	}
	oldKept, oldChanged := add(one, "kept"), add(one, "changed")
	if !isNew(oldKept) || !isNew(oldChanged) || isNew(oldKept) {
		t.Fatal("an empty cache has something, or a full one nothing")
	}

	two := after(t, one, components.Options{Resources: parse(t, "# moved\n"+fmt.Sprintf(kept, "6m", "added")+through)})
	newKept, newChanged, added := add(two, "kept"), add(two, "changed"), add(two, "added")
	if isNew(newKept) || isNew(oldChanged) || !isNew(added) {
		t.Error("before the change: a cache is not what it was")
	}
	must(t, errors.Join(two.ChangeOver(t.Context()), one.Close(t.Context())))
	if isNew(newKept) || isNew(oldKept) || isNew(added) || !isNew(newChanged) {
		t.Error("after the change: one that is as it was has lost what it had, or one that differs has not")
	}
	out, err := processor(t, two, "resource: through").Process(t.Context(), batch(""))
	must(t, err)
	if got := contents(t, out[0]); got[0] != "x" {
		t.Errorf("through another resource: %q", got)
	}

	// What was made for a file that is not taken in the end leaves nothing behind.
	three := after(t, two, components.Options{Resources: parse(t, strings.Replace(fmt.Sprintf(kept, "6m", "other"), "kept, memory", "kept, lru", 1))})
	if !isNew(add(three, "other")) || isNew(add(three, "kept")) {
		t.Error("a cache is not what it should be")
	}
	must(t, three.Close(t.Context()))
	if isNew(newKept) {
		t.Error("a reload that was given up has changed a cache")
	}
	if !isNew(add(after(t, two, components.Options{Resources: parse(t, fmt.Sprintf(kept, "6m", "other"))}), "other")) {
		t.Error("a cache outlives a reload that was given up")
	}
}

func TestReloadRecreatesAResourceWhoseFileHasChanged(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	resources := fmt.Sprintf("processor_resources: [{label: login, mapping: 'root = file(%q).string()'}]", filepath.ToSlash(path))
	must(t, os.WriteFile(path, []byte("old"), 0o600))
	one := factory(t, components.Options{Resources: parse(t, resources)})
	token := func(from *components.Factory) string {
		t.Helper()
		out, err := processor(t, from, "resource: login").Process(t.Context(), batch(""))
		must(t, err)
		return contents(t, out[0])[0]
	}
	if got := token(one); got != "old" {
		t.Errorf("before the rotation: %q", got)
	}
	must(t, os.WriteFile(path, []byte("rotated"), 0o600))
	two := after(t, one, components.Options{Resources: parse(t, resources)})
	must(t, errors.Join(two.ChangeOver(t.Context()), one.Close(t.Context())))
	if got := token(two); got != "rotated" {
		t.Errorf("after the reload: %q", got)
	}
}

// A resource that cannot be made shows before anything is changed.
func TestReloadTriesResources(t *testing.T) {
	const text = "cache_resources: [{label: c, %s}]"
	one := factory(t, components.Options{Resources: parse(t, fmt.Sprintf(text, "memory: {}"))})
	processor(t, one, "cache: {resource: c, operator: add, key: a, value: x}")
	two := after(t, one, components.Options{Resources: parse(t, fmt.Sprintf(text, "lru: {cap: -1}"))})
	if _, err := two.Service(spec(t, profiler.KindService, "noop: {}")); err == nil || !strings.Contains(err.Error(), "adapter.yaml:1: cache_resources: c: ") {
		t.Error(err)
	}
}

// What an input or an output has open is free for the one that takes its place.
func TestReloadOfConnections(t *testing.T) {
	address := nobody(t)
	const text = "input_resources: [{label: in, socket_server: {network: tcp, address: '%s'}, processors: [{mapping: 'root = \"%s \" + content()'}]}]\n" +
		"output_resources: [{label: out, socket: {network: tcp, address: '%s'}}]"
	made := factory(t, components.Options{Resources: parse(t, fmt.Sprintf(text, address, "one", address))})
	for _, name := range []string{"one", "two"} {
		if name == "two" {
			next := after(t, made, components.Options{Resources: parse(t, fmt.Sprintf(text, address, name, address))})
			must(t, errors.Join(next.ChangeOver(within(t)), made.Close(within(t))))
			made = next
			// The output is unchanged, so it keeps its connection to the old input. TCP accepts writes on that until the reset arrives.
			writeUntilFailure(t, producer(t, made, "resource: out"))
		}
		input, output := consumer(t, made, "resource: in"), producer(t, made, "resource: out")
		must(t, errors.Join(input.Open(t.Context()), output.Open(t.Context())))
		send := func(text string) { // as often as it takes, as the engine does
			for ctx := within(t); output.Produce(ctx, batch(text)) != nil; {
				must(t, ctx.Err())
			}
		}
		send("x")
		delivery, err := input.Receive(within(t))
		must(t, err)
		if got := contents(t, delivery.Batch); got[0] != name+" x" {
			t.Errorf("%q", got)
		}
		send("nobody reads this")
		must(t, delivery.Settle(t.Context(), nil))
		must(t, errors.Join(output.Close(within(t)), input.Close(within(t))))
	}
}

// writeUntilFailure makes an output detect that its receiver has closed the connection.
func writeUntilFailure(t *testing.T, output ports.Producer) {
	t.Helper()
	ctx := within(t)
	must(t, output.Open(ctx))
	for err := error(nil); err == nil; {
		err = output.Produce(ctx, batch("probe"))
	}
	must(t, errors.Join(ctx.Err(), output.Close(ctx)))
}

// An input resource that has the next message ready when its workflow stops keeps neither the stop waiting nor the message from
// the workflow's next start.
func TestResourceOfABusyInput(t *testing.T) {
	made := factory(t, components.Options{Resources: parse(t, "input_resources: [{label: in, generate: {mapping: 'root = counter()', interval: ''}}]")})
	seen := map[string]bool{}
	for round := range 5 {
		input := consumer(t, made, "resource: in")
		must(t, input.Open(t.Context()))
		ctx := within(t)
		for i := 0; i < 2 || round == 4 && (!seen["1"] || !seen["2"] || !seen["3"]); i++ { // what was ready comes again, at once or later
			delivery, err := input.Receive(ctx)
			if ctx.Err() != nil {
				t.Fatalf("a message is lost: %d others have come", len(seen))
			}
			must(t, err)
			seen[contents(t, delivery.Batch)[0]] = true
			must(t, delivery.Settle(t.Context(), nil))
		}
		must(t, input.Close(within(t)))
	}
}

// What an input with processors or batching in it has read ahead is given back when it closes, and does not keep it open.
func TestBusyInputsClose(t *testing.T) {
	made := factory(t, components.Options{})
	for _, text := range []string{
		"broker: {inputs: [{generate: {mapping: 'root = counter()', interval: ''}, processors: [{noop: {}}]}]}",
		"broker: {inputs: [{generate: {mapping: 'root = counter()', interval: ''}}], batching: {count: 2}}",
		"batched: {child: {generate: {mapping: 'root = counter()', interval: 1ms}}, policy: {count: 2, period: 1h}}",
	} {
		input := consumer(t, made, text)
		must(t, input.Open(t.Context()))
		delivery, err := input.Receive(within(t))
		must(t, err)
		must(t, delivery.Settle(t.Context(), nil))
		must(t, input.Close(within(t)))
	}
}

// A resource input that waits until its batch is full can be changed, and does not keep the node from ending.
func TestReloadOfAnUnfilledBatch(t *testing.T) {
	resources := func(count int) components.Options {
		const text = "input_resources: [{label: in, broker: {inputs: [{generate: {mapping: 'root = counter()', interval: 1ms}}], batching: {count: %d, period: 1h}}}]"
		return components.Options{Resources: parse(t, fmt.Sprintf(text, count))}
	}
	receive := func(from *components.Factory, count int) {
		t.Helper()
		input := consumer(t, from, "resource: in")
		must(t, input.Open(t.Context()))
		delivery, err := input.Receive(within(t))
		must(t, err)
		if got := len(contents(t, delivery.Batch)); got != count {
			t.Errorf("a batch of %d, want %d", got, count)
		}
		must(t, errors.Join(delivery.Settle(t.Context(), nil), input.Close(within(t))))
	}
	one := factory(t, resources(50))
	receive(one, 50)
	two := after(t, one, resources(60))
	must(t, errors.Join(two.ChangeOver(within(t)), one.Close(within(t))))
	receive(two, 60)
	must(t, two.Close(within(t)))
}

// The shared server and its paths go on over a reload, until its settings differ; then all that are served change.
func TestReloadOfTheSharedServer(t *testing.T) {
	address := nobody(t)
	one := factory(t, components.Options{HTTP: parse(t, "address: "+address)})
	input := consumer(t, one, "http_server: {path: /one}")
	must(t, input.Open(t.Context()))
	uses := func(f *components.Factory) string {
		return f.Traits(spec(t, profiler.KindConsumer, "http_server: {path: /one}")).Uses
	}
	two := after(t, one, components.Options{HTTP: parse(t, "# here\naddress: '"+address+"'"), Resources: parse(t, "cache_resources: [{label: c, memory: {}}]")})
	other := consumer(t, two, "http_server: {path: /two}")
	must(t, errors.Join(two.ChangeOver(t.Context()), other.Open(t.Context()), one.Close(t.Context())))
	for _, path := range []string{"/one", "/two"} {
		from := map[string]ports.Consumer{"/one": input, "/two": other}[path]
		answer := make(chan error, 1)
		go func() {
			response, err := http.Post("http://"+address+path, "text/plain", strings.NewReader("x"))
			if err == nil && response.StatusCode != http.StatusOK {
				err = errors.New(response.Status)
			}
			if err == nil {
				err = response.Body.Close()
			}
			answer <- err
		}()
		delivery, err := from.Receive(within(t))
		must(t, err)
		must(t, errors.Join(delivery.Settle(t.Context(), nil), <-answer))
	}
	http.DefaultClient.CloseIdleConnections()
	three := after(t, two, components.Options{HTTP: parse(t, "{address: '"+address+"', read-header-timeout: 1s}")})
	if uses(one) != uses(two) || uses(two) == uses(three) {
		t.Errorf("%q, %q, %q", uses(one), uses(two), uses(three))
	}
	must(t, errors.Join(input.Close(within(t)), other.Close(within(t))))
	if listener, err := net.Listen("tcp", address); err != nil {
		t.Error("the server listens on:", err)
	} else {
		must(t, listener.Close())
	}
}
