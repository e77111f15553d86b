package fs_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/plugins/component"
)

// readConsumer reads a consumer's options as they stand in an adapter file.
func readConsumer(t *testing.T, dir, text string) (fs.ConsumerConfig, error) {
	t.Helper()
	options := parse(t, consumerType, text)
	config := fs.ReadConsumerConfig(options, component.Env{Dir: dir})
	return config, options.Err()
}

// Filters take what people plainly mean, and what they say besides.
func TestFiltersAsPeopleTypeThem(t *testing.T) {
	files := []string{"a,b.csv", "a.json", "a.xml", "a.xmlx", "b.JSON", "orders1.csv"}
	for filter, want := range map[string][]string{
		`'*.xml, *.json'`:     {"a.json", "a.xml"},
		`'*.xml;*.json'`:      {"a.json", "a.xml"},
		`'a.xml, a.json'`:     {"a.json", "a.xml"},
		`'.*\.xml'`:           {"a.xml"},
		`'^a\.(xml|json)$'`:   {"a.json", "a.xml"},
		`'orders\d+\.csv'`:    {"orders1.csv"},
		`“*.xml”`:             {"a.xml"},
		`' *.xml '`:           {"a.xml"},
		`'a,b.csv'`:           {"a,b.csv"},
		`'{a,b}.*'`:           {"a.json", "a.xml", "a.xmlx", "b.JSON"},
		`['*.xml', '*.json']`: {"a.json", "a.xml"},
		`'regexp:xml$'`:       {"a.xml"},
	} {
		dir := t.TempDir()
		for _, name := range files {
			write(t, join(dir, name), name)
		}
		config, err := readConsumer(t, dir, "{directory: ., quiet: 0, filter: "+filter+"}")
		if err != nil {
			t.Errorf("%s: %v", filter, err)
			continue
		}
		config.Logger = consumerConfig(dir).Logger
		got := delivered(t, openConsumer(t, config), len(want))
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s takes %q, want %q", filter, got, want)
		}
		if left := names(t, dir); len(left) != len(files)-len(want) {
			t.Errorf("%s leaves %q", filter, left)
		}
	}
}

// Files that no filter takes are reported once; not those that another workflow takes.
func TestFilesThatStayAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, out := t.TempDir(), &log{}
		config := consumerConfig(dir)
		config.Neighbours, config.Filter, config.Logger, config.Poll = &files.Neighbours{}, filter(t, "*.xml", "!*.md"), out.logger(), time.Second
		for _, name := range []string{"A.XML", "0a.json", "read.md", ".hidden"} {
			write(t, join(dir, name), "x")
		}
		first := openConsumer(t, config)
		config.Filter = filter(t, "*.json")
		openConsumer(t, config)
		time.AfterFunc(time.Minute, func() { write(t, join(dir, "end.xml"), "") })
		receiveLate(t, first)
		if out.count("a.json") != 0 || out.count("A.XML") != 1 || out.count("upper and lower case differ") != 1 || out.count("file stays") != 1 {
			t.Error(out.text.String())
		}
	})
}

// A folder that a shell, Interlok or YAML would read in another way is refused with what to write, unless it is there.
func TestFoldersAsPeopleTypeThem(t *testing.T) {
	dir := t.TempDir()
	for typed, remedy := range map[string]string{
		`~/in`:                  "write ${HOME}/in",
		`$HOME/in`:              "write ${HOME}/in",
		`'%TEMP%\in'`:           `write ${TEMP}\in`,
		`file://localhost/./in`: "write " + filepath.FromSlash("./in"),
		`file:///srv/in`:        "write " + filepath.FromSlash("/srv/in"),
		`'file:in'`:             "write in",
		`"C:\temp"`:             "without quotes",
		`in`:                    "",
		`/srv/in`:               "",
		`'in$'`:                 "",
	} {
		_, err := readConsumer(t, dir, "{create: true, directory: "+typed+"}")
		if (err == nil) != (remedy == "") || err != nil && !strings.Contains(err.Error(), remedy) {
			t.Errorf("%s: %v, want %q", typed, err, remedy)
		}
	}
	must(t, os.MkdirAll(join(dir, "~", "in"), 0o755))
	if _, err := readConsumer(t, dir, "{directory: ~/in}"); err != nil {
		t.Errorf("a folder that is there: %v", err)
	}
}
