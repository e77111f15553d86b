package versions_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/config/versions"
)

// configure writes an adapter file with an included file, whose mapping is root = n, and reads them.
func configure(t *testing.T, dir string, n int) *spec.Config {
	t.Helper()
	file := filepath.Join(dir, "adapter.yaml")
	err := errors.Join(os.WriteFile(file, []byte("adapter: {id: a, channels: [{workflows: [{id: w, benthos: w.yaml}]}]}"), 0o600),
		os.WriteFile(filepath.Join(dir, "w.yaml"), fmt.Appendf(nil, "input: {stdin: {}}\npipeline: {processors: [{mapping: root = %d}]}\noutput: {drop: {}}", n), 0o600))
	cfg, invalid := spec.Load(file)
	if err = errors.Join(err, invalid); err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestRollBackThroughAllKeptVersions(t *testing.T) {
	dir, store := t.TempDir(), versions.Store{Dir: filepath.Join(t.TempDir(), "versions")}
	const newest = versions.Kept + 2
	var cfg *spec.Config
	for n := 1; n <= newest; n++ {
		cfg = configure(t, dir, n)
		if err := errors.Join(store.Save(cfg), store.Save(cfg)); err != nil { // a restart adds no version
			t.Fatal(err)
		}
	}
	for n := newest - 1; n > newest-versions.Kept; n-- {
		previous, err := store.Previous(cfg.Digest)
		if err != nil {
			t.Fatal(err)
		}
		if cfg, err = previous.Load(cfg.File); err != nil || !strings.Contains(spec.Canonical(cfg.Channels[0].Workflows[0].Services[0].Node), fmt.Sprintf(`"root = %d"`, n)) {
			t.Fatalf("version %d: %v", n, err)
		}
		if err := store.RollBack(previous, "rejected"); err != nil {
			t.Fatal(err)
		}
		if current, err := store.Current(); err != nil || current.Digest != cfg.Digest || current.InsteadOf != "rejected" {
			t.Fatalf("%+v, %v", current, err)
		}
	}
	if _, err := store.Previous(cfg.Digest); !errors.Is(err, versions.ErrNoPrevious) {
		t.Errorf("before the oldest version: %v", err)
	}
	if err := store.Save(cfg); err != nil {
		t.Fatal(err)
	}
	if current, err := store.Current(); err != nil || current.InsteadOf != "" {
		t.Errorf("a reload did not end the rollback: %+v, %v", current, err)
	}
}

func TestChangedVersionIsRefused(t *testing.T) {
	store := versions.Store{Dir: t.TempDir()}
	cfg := configure(t, t.TempDir(), 1)
	err := errors.Join(store.Save(cfg), os.WriteFile(filepath.Join(store.Dir, "1", "included-1.yaml"), []byte("input: {stdin: {}}\noutput: {drop: {}}"), 0o600))
	kept, unreadable := store.Current()
	if err = errors.Join(err, unreadable); err != nil {
		t.Fatal(err)
	}
	if _, err := kept.Load(cfg.File); err == nil || !strings.Contains(err.Error(), "has been changed since it was kept") {
		t.Error(err)
	}
}

func diffOf(before, after string) string {
	return versions.Diff([]spec.Source{{Path: "a.yaml", Text: []byte(before)}}, []spec.Source{{Path: "a.yaml", Text: []byte(after)}})
}

func TestDiff(t *testing.T) {
	got := diffOf("http: {url: 'http://a/x', token: '${TOKEN}', password: one}", "http: {url: 'http://b/x', token: '${TOKEN}', password: two} # new")
	want := "--- a.yaml (in use)\n+++ a.yaml (after the reload)\n@@\n http:\n-  url: http://a/x\n+  url: http://b/x\n   token: ${TOKEN}\n" +
		"-  password: '***'\n+  password: '***'\n"
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got := diffOf("a: 1", "{a: 1} # one"); !strings.Contains(got, "only comments or the layout differ") {
		t.Error(got)
	}
	if got := diffOf("a: 1", "a: 1"); got != "" {
		t.Error(got)
	}
	dir := t.TempDir()
	if got := versions.Diff(configure(t, dir, 1).Sources, configure(t, dir, 2).Sources); !strings.HasPrefix(got, "--- w.yaml") || !strings.Contains(got, "+    - mapping: root = 2\n") {
		t.Error(got)
	}
}

func TestDiffHidesCredentials(t *testing.T) {
	t.Setenv("DIFF_PASSWORD", "XYZfromenv")
	for _, text := range []string{
		"password: XYZ", "password: XYZabc", `password: "XY\x5Aabc"`, "password: 'XYZ''a, b}'", "password: >\n  abc\n  XYZ\n", "password: [XYZabc]",
		"password: ${DIFF_PASSWORD}", "password: ${UNSET:XYZabc}", "url: http://h/?a=${API_TOKEN:XYZabc}", "a: 1 # password was XYZabc",
		"x: &p XYZabc\npassword: *p", "x: &p XYZ\npassword: *p", "url: https://user:XYZ@host/", "url: https://host/?api_key=XYZabc123", "dsn: user:XYZabc@tcp(db)/d",
		"dsn: host=db password=XYZabc", "url: https://hooks.example/services/T0/B0/XYZ0123456789abcdefgh", "headers: {X-Api-Key: XYZabc, Authorization: Bearer XYZdef}",
		"key: |\n  -----BEGIN PRIVATE KEY-----\n  XYZabc\n  -----END PRIVATE KEY-----\n", `mapping: 'meta Authorization = "Bearer XYZabc"'`,
		"mapping: |\n  root = this\n  root.password = \"XYZabc\"\n", "args: [--password, XYZabc]", "env: {DB_KEY: XYZabc123}", "x: {password:XYZabc}",
		"secret_access_key: XYZabc", `mapping: 'root.sig = content().hash("hmac_sha256", "XYZabc")'`, `mapping: 'root = content().encrypt_aes("ctr", "XYZabc", "iv")'`,
		"password: ${UNSET:XYZabc}${! meta(\"a\") }", "headers: {Authorization: 'Bearer XYZabc ${! meta(\"a\") }'}",
	} {
		for _, got := range []string{diffOf("a: 0", text), diffOf(text, "a: 0"), diffOf(text+"\nz: 1", text+"\nz: 2")} {
			if strings.Contains(got, "XYZ") || strings.Contains(got, "_hidden_") || !strings.Contains(got, "@@") {
				t.Errorf("%s:\n%s", text, got)
				break
			}
		}
	}
}
