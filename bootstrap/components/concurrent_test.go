package components_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/profiler"
)

// The workers of a pool share each service and each mapping. These tests run them from several goroutines, and compare the results with
// those of one goroutine. The race detector finds shared state that does not show in the results.

// numbered returns different contents of one kind: # stands for a number.
func numbered(content string) (all []string) {
	for _, n := range []string{"1", "22", "333"} {
		all = append(all, strings.ReplaceAll(content, "#", n))
	}
	return all
}

// compareConcurrently compares what each input gives alone with what it gives beside the others. fresh returns a new instance: a result must
// not depend on the messages before, and lazy initialization has to happen concurrently, too.
func compareConcurrently(t *testing.T, name string, inputs []string, fresh func() func(input string) string) {
	t.Helper()
	want := make([]string, len(inputs))
	serial := fresh()
	for i, input := range slices.Backward(inputs) {
		want[i] = serial(input)
	}
	shared := fresh()
	var workers sync.WaitGroup
	for worker := range 4 {
		workers.Go(func() {
			for round := range 2 * len(inputs) {
				i := (worker + round) % len(inputs)
				if got := shared(inputs[i]); got != want[i] {
					t.Errorf("%s, for %q: %.300q beside others, %.300q alone", name, inputs[i], got, want[i])
					return
				}
			}
		})
	}
	workers.Wait()
}

// describeParts returns the content and the metadata of parts.
func describeParts(parts service.MessageBatch) string {
	var text strings.Builder
	for _, m := range parts {
		content, _ := m.AsBytes()
		fmt.Fprintf(&text, "%s %v %v\n", content, message.NewBatch(service.MessageBatch{m}).Metadata(), m.GetError())
	}
	return text.String()
}

func TestEveryServiceHasASample(t *testing.T) {
	for _, name := range factory(t, components.Options{}).Types(profiler.KindService) {
		if len(serviceSamples[name]) == 0 && servicesWithoutSample[name] == "" {
			t.Errorf("add the service %s to serviceSamples; if it reads content as text, see also guard/traits.go", name)
		}
	}
}

func TestServicesConcurrently(t *testing.T) {
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // an error shows in the result
		_, _ = w.Write(body)
	}))
	defer echo.Close()
	dir := t.TempDir()
	for name, content := range sampleFiles {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	made := factory(t, components.Options{Dir: dir, Logger: new(logBuffer).logger(), Resources: parse(t, sampleResources)})
	for _, name := range slices.Sorted(maps.Keys(serviceSamples)) {
		t.Run(name, func(t *testing.T) {
			for _, sample := range serviceSamples[name] {
				if _, err := exec.LookPath(sample.program); sample.program != "" && err != nil {
					t.Skipf("it needs %s", sample.program)
				}
				text := name + ": " + strings.ReplaceAll(sample.options, "URL", echo.URL)
				compareConcurrently(t, text, numbered(sample.content), func() func(string) string {
					s := processor(t, made, text)
					return func(input string) string { return serveSample(t, s, input) }
				})
			}
		})
	}
}

// serveSample runs a service over two parts, which must not fail.
func serveSample(t *testing.T, s ports.Service, input string) (result string) {
	out, err := s.Process(t.Context(), batch(input, input))
	for _, b := range out {
		if err == nil {
			err = b.Err()
		}
		parts, _ := message.From(b)
		result += describeParts(parts) + "\n"
	}
	if err != nil {
		t.Errorf("the sample %q fails: %v", input, err)
	}
	return result
}

// Each function and method is run with the examples of its documentation and with mappingSamples.
func TestMappingsConcurrently(t *testing.T) {
	check := func(name string, examples []bloblang.TemplateExampleData) {
		samples := 0
		for _, example := range examples {
			var inputs []string
			for _, pair := range example.Results {
				inputs = append(inputs, pair[0])
			}
			if compareMapping(t, example.Mapping, append(inputs, numbered(sampleDocument)[0])) {
				samples++
			}
		}
		own := strings.TrimPrefix(name, string(exact.Benthos))
		for _, expression := range mappingSamples[own] {
			if own != name && own == "bytes" && strings.HasPrefix(expression, own) { // the function, not the method
				continue
			}
			expression = strings.Replace(expression, own+"(", name+"(", 1)
			samples++
			if !strings.Contains(expression, name+"(") || !compareMapping(t, "root = "+expression, numbered(sampleDocument)) {
				t.Errorf("the sample %s does not run %s without an error", expression, name)
			}
		}
		if samples == 0 {
			t.Errorf("add %s to mappingSamples", name)
		}
	}
	bloblang.GlobalEnvironment().WalkFunctions(func(name string, view *bloblang.FunctionView) {
		if name != "boom" { // see TestMain
			check(name, view.TemplateData().Examples)
		}
	})
	bloblang.GlobalEnvironment().WalkMethods(func(name string, view *bloblang.MethodView) {
		data := view.TemplateData()
		for _, category := range data.Categories {
			data.Examples = append(data.Examples, category.Examples...)
		}
		check(name, data.Examples)
	})
}

// compareMapping reports whether the mapping succeeds for at least one of the inputs.
func compareMapping(t *testing.T, text string, inputs []string) (succeeds bool) {
	t.Helper()
	first, err := bloblang.Parse(text)
	if err != nil { // an example that imports a file, say
		return false
	}
	compareConcurrently(t, text, inputs, func() func(string) string {
		mapping, _ := bloblang.Parse(text) // as above
		return func(input string) string {
			result, err := service.NewMessage([]byte(input)).BloblangQuery(mapping)
			if err != nil || result == nil || varyingResult.MatchString(text) {
				return fmt.Sprint(err != nil)
			}
			return describeParts(service.MessageBatch{result})
		}
	})
	return slices.ContainsFunc(inputs, func(input string) bool {
		_, err := service.NewMessage([]byte(input)).BloblangQuery(first)
		return err == nil
	})
}
