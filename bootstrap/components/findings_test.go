package components_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
)

const manyKinds = `adapter:
  id: a
  http: {address: "127.0.0.1:8080"}
  resources:
    processor_resources: [{label: shared, mapping: root = this}]
  channels:
  - id: c
    workflows:
    - id: variable
      consumer: {fs: {directory: "${FOLDER}", temporary: .part}}
      producer: {drop: {}}
    - id: key
      consumer: {http: {path: /key}}
      producer: {sftp: {url: "sftp://shop@127.0.0.1:2222", key-file: DIR/key, known-hosts: DIR/hosts, directory: out}}
    - id: certificate
      consumer: {http: {path: /certificate}}
      producer: {http: {url: "https://127.0.0.1:8443", tls: {enabled: true, root_cas_file: DIR/tls.pem}}}
    - id: imported
      consumer: {http: {path: /imported}}
      services: [{mapping: 'from "DIR/lib/outer.blobl"'}, {resource: shared}]
      producer: {drop: {}}
    - id: table
      consumer: {sql: {url: "postgres://shop:s3cret-word@127.0.0.1/shop", table: orders, key: id, where: done_at is null}}
      producer: {sql: {url: "postgres://shop:s3cret-word@127.0.0.1/shop", statement: "update copies set seen = true"}}
`

// installation is an adapter file with the files and the variables that it uses.
type installation struct {
	*testing.T
	dir, text string
	variables map[string]string
	// checked is the last analysis if the next one activates the same file.
	checked *analysis
}

func newInstallation(t *testing.T) *installation {
	t.Helper()
	dir := t.TempDir()
	in := &installation{T: t, dir: dir, text: manyKinds, variables: map[string]string{"FOLDER": filepath.Join(dir, "lib")}}
	must(t, os.Mkdir(filepath.Join(dir, "lib"), 0o700))
	renew(t, dir)
	in.write("hosts", "[127.0.0.1]:2222 "+in.writeKey(1))
	in.write("lib/outer.blobl", "import \"inner.blobl\"\nroot = this.apply(\"shape\")\n")
	in.write("lib/inner.blobl", "map shape { root = this }\n")
	return in
}

func (in *installation) write(name, text string) {
	must(in.T, os.WriteFile(filepath.Join(in.dir, name), []byte(text), 0o600))
}

// writeKey writes a private key for SSH, and returns its public key.
func (in *installation) writeKey(seed byte) string {
	private := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize))
	encoded, err := x509.MarshalPKCS8PrivateKey(private)
	must(in.T, err)
	in.write("key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded})))
	public, err := ssh.NewPublicKey(private.Public())
	must(in.T, err)
	return string(ssh.MarshalAuthorizedKey(public))
}

func (in *installation) replace(old, text string) { in.text = strings.Replace(in.text, old, text, 1) }

// analysis has all that a node takes from a factory.
type analysis struct {
	report   string
	findings *components.Findings
	work     components.Work
	cfg      *adapterfile.Config
	// running is the factory that both a dry run and its activation come after.
	running, factory *components.Factory
}

func (in *installation) analyse(known *components.Findings) *analysis {
	in.Helper()
	in.write("adapter.yaml", strings.ReplaceAll(in.text, "DIR", filepath.ToSlash(in.dir)))
	cfg, err := adapterfile.Load(filepath.Join(in.dir, "adapter.yaml"))
	must(in.T, err)
	a := &analysis{cfg: cfg}
	var checked *components.Factory
	if in.checked != nil {
		cfg, checked, a.running = in.checked.cfg, in.checked.factory, in.checked.running
	} else {
		a.running, err = components.New(components.Options{})
		must(in.T, err)
		in.Cleanup(func() { must(in.T, a.running.Close(context.Background())) })
	}
	factory, broken := components.New(components.Options{
		After: a.running, Checked: checked,
		File: cfg.File, Resources: cfg.Resources, HTTP: cfg.HTTP, Specs: cfg.Specs, Known: known, Work: &a.work,
		LookupEnv: func(name string) (string, bool) {
			value, found := in.variables[name]
			return value, found
		},
	})
	defer func() { must(in.T, factory.Close(in.Context())) }()
	a.findings, a.factory = factory.Findings(), factory
	if err := errors.Join(broken, adapterfile.Check(cfg, factory)); err != nil {
		a.report = "error: " + err.Error()
		return a
	}
	faults, _ := factory.SurveyChanges(cfg.Specs)
	for _, fault := range append(faults, factory.Build(in.Context(), cfg.Specs)...) {
		a.report += fmt.Sprintln("error:", fault)
	}
	for _, n := range factory.Needs(cfg.Specs) {
		a.report += fmt.Sprintln(n.Path, n.Kind, n.Value, n.Check != nil && n.Check() != nil)
	}
	for _, inbox := range factory.Inboxes(cfg.Specs) {
		a.report += fmt.Sprintln(inbox.Directory())
	}
	for spec := range cfg.Specs {
		a.report += fmt.Sprintln(spec.Path, factory.Traits(spec), factory.Places(spec))
	}
	return a
}

func TestKnownFindingsEqualFreshOnes(t *testing.T) {
	const all = 12
	const rival = `    - {id: rival, consumer: {sql: {url: "postgres://127.0.0.1/shop", table: orders, key: id, where: done_at is null}}, producer: {drop: {}}}`
	for name, c := range map[string]struct {
		change func(*installation)
		// checks is the number of steps that are checked again.
		checks int64
		fault  string
	}{
		"nothing":            {change: func(*installation) {}},
		"lines":              {change: func(in *installation) { in.replace("  channels:", "\n# a comment\n  channels:") }},
		"variable":           {change: func(in *installation) { in.variables["FOLDER"] = in.dir }, checks: 2},
		"missing folder":     {change: func(in *installation) { in.variables["FOLDER"] += "2" }, checks: 2, fault: "does not exist"},
		"missing variable":   {change: func(in *installation) { clear(in.variables) }, checks: 2, fault: "FOLDER"},
		"key":                {change: func(in *installation) { in.writeKey(2) }, checks: 2},
		"damaged key":        {change: func(in *installation) { in.write("key", "text") }, checks: 2, fault: "not a private key"},
		"certificate":        {change: func(in *installation) { renew(in.T, in.dir) }, checks: 2},
		"no certificate":     {change: func(in *installation) { must(in.T, os.Remove(filepath.Join(in.dir, "tls.pem"))) }, checks: 2, fault: "tls.pem"},
		"import":             {change: func(in *installation) { in.write("lib/outer.blobl", "root = (") }, checks: 4, fault: "outer.blobl"},
		"import of import":   {change: func(in *installation) { in.write("lib/inner.blobl", "map shape {") }, checks: 4, fault: "inner.blobl"},
		"resource":           {change: func(in *installation) { in.replace("label: shared", "label: other") }, checks: all, fault: `"shared"`},
		"shared server":      {change: func(in *installation) { in.replace(":8080", ":8081") }, checks: all},
		"on-error":           {change: func(in *installation) { in.replace("    workflows:", "    on-error: {drop: {}}\n    workflows:") }, checks: all + 1},
		"setting":            {change: func(in *installation) { in.replace("id: key\n", "id: key\n      message-id: this.(\n") }, checks: 2, fault: "message-id"},
		"path of an earlier": {change: func(in *installation) { in.replace("/certificate", "/key") }, checks: 2, fault: "belongs to a/c/key"},
		"path of a later":    {change: func(in *installation) { in.replace("path: /key", "path: /imported") }, checks: 3, fault: "belongs to a/c/key"},
		"rival":              {change: func(in *installation) { in.text += rival }, checks: 2, fault: "a/c/table/consumer has the same"},
		"own table":          {change: func(in *installation) { in.replace("update copies", "update orders") }, checks: 2, fault: "updates its own table"},
	} {
		t.Run(name, func(t *testing.T) {
			in := newInstallation(t)
			first := in.analyse(nil)
			if strings.Contains(first.report, "error:") || first.work.Checks.Load() != all {
				t.Fatalf("%d checks before the change:\n%s", first.work.Checks.Load(), first.report)
			}
			c.change(in)
			cached, fresh := in.analyse(first.findings), in.analyse(nil)
			if cached.report != fresh.report {
				t.Errorf("with findings:\n%s\nwithout:\n%s", cached.report, fresh.report)
			}
			if failed := strings.Contains(cached.report, "error:"); failed != (c.fault != "") || !strings.Contains(cached.report, c.fault) {
				t.Errorf("want the error %q, got\n%s", c.fault, cached.report)
			}
			if checks, builds := cached.work.Checks.Load(), cached.work.Builds.Load(); checks != c.checks || checks == 0 && builds > 0 {
				t.Errorf("%d checks and %d builds, want %d checks", checks, builds, c.checks)
			}
			if again := in.analyse(cached.findings); again.report != fresh.report {
				t.Errorf("with the findings about the changed file:\n%s\nwithout:\n%s", again.report, fresh.report)
			}
		})
	}
}

func TestActivationReadsTheFilesAgain(t *testing.T) {
	for name, change := range map[string]func(*installation){
		"nothing":        func(*installation) {},
		"key":            func(in *installation) { in.writeKey(2) },
		"damaged key":    func(in *installation) { in.write("key", "text") },
		"no certificate": func(in *installation) { must(in.T, os.Remove(filepath.Join(in.dir, "tls.pem"))) },
		"other import":   func(in *installation) { in.write("lib/inner.blobl", "map shape { root = 1 }") },
		"damaged import": func(in *installation) { in.write("lib/inner.blobl", "map shape {") },
	} {
		t.Run(name, func(t *testing.T) {
			in := newInstallation(t)
			dryRun := in.analyse(nil)
			change(in)
			fresh := in.analyse(nil)
			if changed := fresh.report != dryRun.report; changed != (name != "nothing") {
				t.Fatalf("the change has this effect:\n%s", fresh.report)
			}
			in.checked = dryRun
			activation := in.analyse(dryRun.findings)
			if activation.report != fresh.report {
				t.Errorf("after the dry run:\n%s\nwithout:\n%s", activation.report, fresh.report)
			}
			if trees := activation.work.Trees.Load(); trees != 0 {
				t.Errorf("the activation has parsed %d components again", trees)
			}
		})
	}
}

func TestEqualStepsEachGetTheirError(t *testing.T) {
	in := newInstallation(t)
	in.replace("{resource: shared}]", "{mapping: root = (},\n        {mapping: root = (}]")
	if report := in.analyse(nil).report; !strings.Contains(report, "adapter.yaml:20:") || !strings.Contains(report, "adapter.yaml:21:") {
		t.Errorf("want an error in the lines 20 and 21, got\n%s", report)
	}
}

func TestFindingsDoNotHideTheLossOfAFileThatAMappingReads(t *testing.T) {
	const step = "{resource: shared}"
	for name, change := range map[string]func(*installation){
		"in an object":     func(in *installation) { in.replace(step, `{mapping: 'root = {"a":file("DIR/rates")}'}`) },
		"in an expression": func(in *installation) { in.replace(step, `{log: {message: '${!file("DIR/rates")}'}}`) },
		"computed":         func(in *installation) { in.replace(step, `{mapping: 'root = file("DIR/" + "rates")'}`) },
		"in a resource":    func(in *installation) { in.replace("root = this}", `'root = [file("DIR/rates")]'}`) },
		"in an import": func(in *installation) {
			in.write("lib/inner.blobl", fmt.Sprintf("map shape { root = [file(%q)] }\n", filepath.Join(in.dir, "rates")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := newInstallation(t)
			in.write("rates", "1")
			change(in)
			first := in.analyse(nil)
			if strings.Contains(first.report, "error:") {
				t.Fatal(first.report)
			}
			must(t, os.Remove(filepath.Join(in.dir, "rates")))
			if cached, fresh := in.analyse(first.findings), in.analyse(nil); cached.report != fresh.report || !strings.Contains(fresh.report, "error:") {
				t.Errorf("with findings:\n%s\nwithout:\n%s", cached.report, fresh.report)
			}
		})
	}
}

func TestFindingsOfAnEarlierVersionAreDropped(t *testing.T) {
	in := newInstallation(t)
	first := in.analyse(nil)
	in.writeKey(2)
	second := in.analyse(first.findings)
	in.writeKey(1)
	if checks := in.analyse(second.findings).work.Checks.Load(); checks != 2 {
		t.Errorf("the return to the first key has made %d checks, want 2", checks)
	}
}

func TestVerdictsKeepNoComponent(t *testing.T) {
	in := newInstallation(t)
	first := in.analyse(nil)
	next := in.analyse(first.findings.Verdicts())
	if checks, builds := next.work.Checks.Load(), next.work.Builds.Load(); checks != 0 || builds != 4 || next.report != first.report {
		t.Errorf("%d checks and %d builds, want only the builds of fs, sftp and sql for their needs:\n%s", checks, builds, next.report)
	}
}
