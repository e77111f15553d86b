package e2e_test

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"path"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

const module = "github.com/understudy-ha/understudy"

type goPackage struct {
	ImportPath, Dir                    string
	Standard                           bool
	Imports, TestImports, XTestImports []string
	Deps                               []string
}

// confined are the modules that a rule has to name.
var confined = []string{"github.com/redpanda-data/benthos/...", "github.com/hashicorp/go-plugin/..."}

// TestImports holds every package of the module to its rule.
func TestImports(t *testing.T) {
	t.Parallel()
	packages := listPackages(t, "list", "-json=ImportPath,Imports,TestImports,XTestImports", module+"/...")
	if len(packages) < 10 {
		t.Fatalf("go list shows %d packages", len(packages))
	}
	for _, p := range packages {
		name := relative(p.ImportPath)
		rule, found := ruleFor(name)
		if !found {
			t.Errorf("%s: no rule says what it may import; add one to importRules in test/e2e/imports_test.go", name)
			continue
		}
		for _, imported := range p.Imports {
			if !rule.allows(imported) {
				t.Errorf("%s must not import %s: %s", name, imported, rule.why)
			}
		}
		// Tests may use anything of the standard library and the package's own folder, and otherwise what the package
		// may, or what its neighbours below may.
		for _, imported := range append(p.TestImports, p.XTestImports...) {
			if isStandard(imported) || matches(testImports, imported) || matches(rule.inTests, relative(imported)) || rule.allows(imported) {
				continue
			}
			if top, _, _ := strings.Cut(name, "/"); strings.HasPrefix(relative(imported), top+"/") || relative(imported) == top {
				continue
			}
			t.Errorf("a test of %s must not import %s: %s", name, imported, rule.why)
		}
	}
}

// engineLibraries are the clients of the engines' servers, by the only plugin that links each.
var engineLibraries = map[string]string{"github.com/nats-io/": "plugins/nats", "go.etcd.io/": "plugins/etcd"}

// TestPluginsStayLight: a plugin that links Benthos starts 50 ms later and is three times as large, and no plugin carries what another needs.
func TestPluginsStayLight(t *testing.T) {
	t.Parallel()
	for _, p := range listPackages(t, "list", "-json=ImportPath,Deps", module+"/plugins/...") {
		for _, dep := range p.Deps {
			others := false
			for library, plugin := range engineLibraries {
				others = others || strings.HasPrefix(dep, library) && !strings.HasPrefix(relative(p.ImportPath), plugin)
			}
			if others || strings.HasPrefix(dep, "github.com/redpanda-data/") || strings.HasPrefix(dep, module+"/bootstrap") {
				t.Errorf("%s links %s, directly or not; see go mod why", relative(p.ImportPath), dep)
			}
		}
	}
}

func listPackages(t *testing.T, args ...string) []goPackage {
	t.Helper()
	if err := cluster.TrackSources(); err != nil {
		t.Fatal(err)
	}
	var stderr strings.Builder
	cmd := exec.Command("go", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	var packages []goPackage
	for decoder := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p goPackage
		err := decoder.Decode(&p)
		if errors.Is(err, io.EOF) {
			return packages
		}
		if err != nil {
			t.Fatalf("go list: %v", err)
		}
		packages = append(packages, p)
	}
}

func ruleFor(name string) (importRule, bool) {
	for _, rule := range importRules {
		if matches(rule.packages, name) {
			return rule, true
		}
	}
	return importRule{}, false
}

func (r importRule) allows(imported string) bool {
	switch {
	case imported == "C":
		return false
	case imported == module+"/internal/cluster", strings.HasPrefix(imported, module+"/internal/cluster/"):
		return true // the words that all parts share
	case matches([]string{"internal/certs", "internal/configerr", "internal/connect", "internal/wait", "internal/retention", "bootstrap/internal/yamltree", "internal/natscreds", "internal/oserr", "internal/portlist", "internal/osfile", "bootstrap/internal/jobobject"}, relative(imported)):
		return len(r.std) == 0 // shared helpers, for every package that is not a pure core
	case imported == module+"/bootstrap/replicated":
		return len(r.std) == 0 && strings.HasPrefix(r.packages[0], "bootstrap/") // a shared helper inside bootstrap
	case imported == module+"/internal/stabletext":
		return true // every part that makes an id must make the same one in each release
	case imported == module+"/internal/redact", imported == module+"/internal/logid":
		return true // every part that reports errors must keep secrets and values out of them
	case imported == module || strings.HasPrefix(imported, module+"/"):
		return matches(r.ours, relative(imported))
	case isStandard(imported):
		return !matches(r.std, imported)
	default:
		return r.anyThird && !matches(confined, imported) || matches(r.third, imported)
	}
}

func matches(patterns []string, name string) bool {
	for _, pattern := range patterns {
		if stem, deep := strings.CutSuffix(pattern, "/..."); deep {
			if name == stem || strings.HasPrefix(name, stem+"/") {
				return true
			}
		} else if ok, err := path.Match(pattern, name); ok && err == nil {
			return true
		}
	}
	return false
}

func relative(importPath string) string {
	return strings.TrimPrefix(strings.TrimPrefix(importPath, module), "/")
}

// isStandard: other modules have a dot in the first element of their path.
func isStandard(importPath string) bool {
	first, _, _ := strings.Cut(importPath, "/")
	return !strings.Contains(first, ".")
}
