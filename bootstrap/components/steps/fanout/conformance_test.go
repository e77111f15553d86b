package fanout_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/fanout"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/component/componenttest"
)

func init() { componenttest.ServeIfPlugin(fanout.Definition()) }

// TestConformance has two fs producers, which remove duplicates and fence. An outage affects only the second.
func TestConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("the suite starts processes")
	}
	const bad, member = "a name that leaves the folder", `{fs: {directory: %q, fsync: false, name: '${! meta("message-id") }'}}`
	componenttest.Run(t, fanout.Definition(), func(t *testing.T) componenttest.Fixture {
		first, second := t.TempDir(), t.TempDir()
		rename := func(from, to string) {
			if err := os.Rename(from, to); err != nil {
				t.Error(err)
			}
		}
		return componenttest.Fixture{
			Options: fmt.Sprintf("["+member+", "+member+"]", first, second), Members: fs.Components(), Bad: []byte(bad),
			Evaluate: func(part *component.Message) map[string][]any {
				if string(part.Content) == bad {
					return map[string][]any{"name": {"../outside"}}
				}
				return map[string][]any{"name": {strings.ReplaceAll(part.Key, "/", "-")}}
			},
			Outage: func() func() {
				rename(second, second+".away")
				return func() { rename(second+".away", second) }
			},
			Received: func() ([][]byte, error) {
				inFirst, err := filesIn(first)
				inSecond, failed := filesIn(second)
				if !slices.EqualFunc(inFirst, inSecond, slices.Equal) {
					return nil, fmt.Errorf("the first producer has written %q, and the second %q", inFirst, inSecond)
				}
				return inFirst, errors.Join(err, failed)
			},
		}
	})
}

func filesIn(dir string) (contents [][]byte, err error) {
	files, err := filepath.Glob(filepath.Join(dir, "[^.]*"))
	for _, file := range files {
		content, failed := os.ReadFile(file)
		contents, err = append(contents, content), errors.Join(err, failed)
	}
	return contents, err
}
