package clusters_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/e2e/cluster"
	"github.com/understudy-ha/understudy/bootstrap/e2e/compat/released"
	"github.com/understudy-ha/understudy/bootstrap/e2e/compat/trial"
	"github.com/understudy-ha/understudy/internal/freeport"
)

// linesAdapter makes a batch of each line of a request, whose sender has chosen its id.
const linesAdapter = `adapter:
  id: forms
  channels:
    - id: requests
      workflows:
        - id: lines
          message-id: meta("Idempotency-Key")
          consumer: {http_server: {address: "127.0.0.1:PORT", path: /post}}
          services:
            - {id: lines, unarchive: {format: lines}}
            - {id: check, mapping: 'root = if content().string() == "bad" { throw("it is bad") } else { content() }'}
            - {id: each, split: {size: 1}}
          producer: {fs: {directory: DIR/out}}
          on-error: {fs: {directory: DIR/bad}}
`

// TestForms: what nodes of this version call the batches of a message, and what becomes of a message with one bad part, is as in the
// released version for as long as a node of that is in the cluster: it may have to go on with the message.
func TestForms(t *testing.T) {
	t.Parallel()
	old, current := released.Old(t).Binaries, released.Current(t).Binaries
	dir, port := trial.Folder(t), freeport.For(t)
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	text := strings.NewReplacer("DIR", filepath.ToSlash(dir), "PORT", fmt.Sprint(port)).Replace(linesAdapter)
	r := trial.New(t, cluster.Options{Nodes: 2, Dir: dir, Binaries: old, Adapter: text, Properties: map[string]string{"failover.delay": "500"}})
	// post sends a message with two lines, and returns what has become of them: the names of its files after the key.
	post := func(key, body string) (out, bad []string) {
		t.Helper()
		r.Eventually("a request is answered", func() error {
			request, err := http.NewRequestWithContext(r.Within(), http.MethodPost, fmt.Sprintf("http://127.0.0.1:%d/post", port), strings.NewReader(body))
			if err != nil {
				return err
			}
			request.Header.Set("Idempotency-Key", key)
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			_, err = io.Copy(io.Discard, response.Body)
			return err
		})
		r.Eventually("each line is somewhere", func() error { // the mirror has the message, so the answer does not wait for that
			out, bad = filesOf(t, r.Out, key), filesOf(t, filepath.Join(dir, "bad"), key)
			if len(out)+len(bad) < 2 {
				return fmt.Errorf("there are %q and %q", out, bad)
			}
			return nil
		})
		return out, bad
	}
	expect := func(key, body, wantOut, wantBad string) {
		t.Helper()
		if out, bad := post(key, body); strings.Join(out, " ") != wantOut || strings.Join(bad, " ") != wantBad {
			t.Errorf("broken promise: a form of data is used when all nodes understand it: %q became %q, and on-error got %q; want %q and %q",
				body, out, bad, wantOut, wantBad)
		}
	}
	r.Start()
	first := r.Settled("the released version works")
	expect("old-1", "a\nb", "old-1 old-1#2", "")
	expect("old-2", "a\nbad", "", "old-2-1 old-2-2")

	second := r.Others(first)[0]
	r.Replace("a node of this version joins a released cluster", second, current)
	r.HandOver("a released master hands over to this version", second)
	expect("mixed-1", "a\nb", "mixed-1 mixed-1#2", "")
	expect("mixed-2", "a\nbad", "", "mixed-2-1 mixed-2-2")

	r.Replace("the last node changes", first, current)
	attempt := 0
	r.Eventually("all nodes understand the new forms, and use them", func() error {
		attempt++
		key := fmt.Sprintf("new-%d", attempt)
		if out, _ := post(key, "a\nb"); !slices.Equal(out, []string{key, key + "!0.2"}) {
			return fmt.Errorf("the files are %q", out)
		}
		return nil
	})
	expect("last", "a\nbad", "last!%2F1", "last!2.2")
	if err := r.Stop(r.Within()); err != nil {
		t.Error(err)
	}
}

// filesOf are the names of the files that have a key in them, from there on, in their order.
func filesOf(t *testing.T, dir, key string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if at := strings.Index(entry.Name(), key); at >= 0 {
			names = append(names, entry.Name()[at:])
		}
	}
	return names
}
