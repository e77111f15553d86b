// Package docs_test runs the examples of the manual, README.md and docs, with real nodes on loopback:
//
//   - console: each line that begins with a prompt is run by bash, in the folder of a node of one cluster of three. The prompt says where:
//     node-1$, master$, standby$, or $ for any node. A line of output that the page shows must begin with a word that the command has printed,
//     and a command must succeed, unless the page shows its error. etcdctl has a server of its own. An example with a name needs another
//     setting than that cluster: see recipes_test.go.
//   - properties and yaml: bootstrap -configcheck finds nothing wrong with them. A part of an adapter file is completed. What is named
//     adapter.yaml is what the cluster runs from then on.
//   - go: it is written into the node's folder under its name, for the commands that follow.
//   - ini, sql, xml and json: see formats_test.go.
//
// Any other example must be listed in notrun_test.go. Folders, interfaces and ports of the pages are replaced by those of the test.
package docs_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/internal/freeport"
	"github.com/understudy-ha/understudy/internal/testserver"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// patience bounds every wait.
const patience = 3 * time.Minute

// token is an operator's login at every node, and $TOKEN in the examples.
const token = "0123456789abcdef0123456789abcdef"

// stage is the cluster that the examples run on.
type stage struct {
	*cluster.Cluster
	// checkout stands for a clone of the project, with the binaries in its dist folder.
	checkout string
	binaries cluster.Binaries
	// scratch is a node's folder in which examples are checked, and nothing runs.
	scratch string
	// shared replaces what all nodes have in common, own what each has of its own.
	shared *strings.Replacer
	own    map[string]*strings.Replacer
	// master is the node that leads; nil when it has to be found out.
	master *cluster.Node
}

func TestExamples(t *testing.T) {
	if testing.Short() {
		t.Skip("whole-system tests take their time; run without -short")
	}
	if runtime.GOOS != "linux" {
		t.Skip("the pages show commands of Linux")
	}
	pages := manual(t)
	s := newStage(t, pages[0])
	for _, page := range pages {
		t.Run(strings.TrimSuffix(filepath.Base(page.name), ".md"), func(t *testing.T) {
			for _, block := range page.blocks() {
				run := runner(block)
				if run == nil { // TestNoExampleIsLeftOut sees that it is listed
					continue
				}
				if !t.Run("line "+strconv.Itoa(block.line), func(t *testing.T) { run(s, t, block) }) && block.language == "console" {
					t.FailNow() // what follows may need it
				}
			}
		})
	}
	if err := s.Stop(within(t)); err != nil {
		t.Error(err)
	}
	s.checkHelp(t, read(t, "docs/commands.md").text)
	s.checkSettings(t, read(t, "docs/workflows.md").text)
}

var settings = regexp.MustCompile(`unknown key; want (.*)`)

// checkSettings looks for each setting of adapters and workflows on the page about them. The program names them when there is one that it
// does not know.
func (s *stage) checkSettings(t *testing.T, page string) {
	t.Helper()
	file := filepath.Join(s.scratch, "config", "adapter.yaml")
	text := "adapter: {id: a, nonsense: 1, channels: [{nonsense: 1, workflows: [{nonsense: 1, consumer: {stdin: {}}, producer: {drop: {}}}]}]}\n"
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	out, _ := shell(t, s.scratch, "bin/bootstrap -configcheck bootstrap.properties")
	lists := settings.FindAllStringSubmatch(out, -1)
	if len(lists) != 3 {
		t.Fatal("which settings are there?", out)
	}
	for _, list := range lists {
		for name := range strings.SplitSeq(list[1], ", ") {
			if !strings.Contains(page, "`"+name) {
				t.Errorf("docs/workflows.md: the setting %s is missing", name)
			}
		}
	}
}

var (
	commandList = regexp.MustCompile(`there are: (.*)`)
	subcommands = regexp.MustCompile(`(?s)Available Commands:\n(.*?)\n\n`)
	flag        = regexp.MustCompile(`--[a-z-]+`)
)

// checkHelp looks for each command and flag that the program has on the page about them.
func (s *stage) checkHelp(t *testing.T, page string) {
	t.Helper()
	out, _ := shell(t, s.scratch, "bin/bootstrap no-such-command")
	found := commandList.FindStringSubmatch(out)
	if found == nil {
		t.Fatal("which commands are there?", out)
	}
	for waiting := strings.Split(found[1], ", "); len(waiting) > 0; waiting = waiting[1:] {
		name := waiting[0]
		help, err := shell(t, s.scratch, "bin/bootstrap "+name+" --help")
		if err != nil {
			t.Fatal(err, help)
		}
		if !strings.Contains(page, name) {
			t.Errorf("docs/commands.md: bootstrap %s is missing", name)
		}
		if below := subcommands.FindStringSubmatch(help); below != nil {
			for line := range strings.Lines(below[1]) {
				waiting = append(waiting, name+" "+strings.Fields(line)[0])
			}
		}
		for _, flag := range flag.FindAllString(help, -1) {
			if flag != "--help" && flag != "--output" && !strings.Contains(page, flag) {
				t.Errorf("docs/commands.md: %s of bootstrap %s is missing", flag, name)
			}
		}
	}
}

// newStage lays out the cluster that a page describes.
func newStage(t *testing.T, page page) *stage {
	t.Helper()
	dir := t.TempDir()
	s := &stage{checkout: filepath.Join(dir, "checkout"), own: map[string]*strings.Replacer{}}
	s.makeDist(t)
	http, receiver, collector := freeport.For(t), freeport.For(t), freeport.For(t)
	s.shared = strings.NewReplacer("/srv/", filepath.Join(dir, "srv")+"/", "eth0", "lo",
		"0.0.0.0:8080", fmt.Sprint("127.0.0.1:", http), "127.0.0.1:8080", fmt.Sprint("127.0.0.1:", http),
		"127.0.0.1:8081", fmt.Sprint("127.0.0.1:", receiver), "collector:4318", fmt.Sprint("127.0.0.1:", collector))

	properties := map[string]string{"failover.delay": "200", "failover.interface": ""}
	adapter := ""
	for _, block := range page.blocks() {
		switch block.name {
		case "bootstrap.properties":
			for line := range strings.Lines(block.text) {
				key, value, given := strings.Cut(strings.TrimSpace(line), "=")
				if given && key != "node.id" {
					properties[key] = s.shared.Replace(value)
				}
			}
		case "adapter.yaml":
			adapter = s.shared.Replace(block.text)
		}
	}
	var err error
	s.Cluster, err = cluster.New(cluster.Options{
		Dir: filepath.Join(dir, "cluster"), Binaries: s.binaries, Nodes: 3, Properties: properties, Adapter: adapter,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := writeModule(s.Dir); err != nil {
		t.Fatal(err)
	}
	for _, node := range s.Nodes {
		s.own[node.ID] = strings.NewReplacer("127.0.0.1:9180", fmt.Sprint("127.0.0.1:", freeport.For(t)),
			"127.0.0.1:9464", fmt.Sprint("127.0.0.1:", freeport.For(t)))
		s.furnish(t, node.Dir)
	}
	s.scratch = filepath.Join(dir, "scratch")
	if err := os.CopyFS(filepath.Join(s.scratch, "config"), os.DirFS(filepath.Join(s.Nodes[0].Dir, "config"))); err != nil {
		t.Fatal(err)
	}
	s.furnish(t, s.scratch)
	for name, secret := range map[string]string{"slack.key": "http://127.0.0.1/hook\n", "smtp.key": "password\n"} { // only -configcheck reads them
		if err := os.WriteFile(filepath.Join(s.scratch, "config", name), []byte(secret), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, node := range s.Nodes {
		if err := os.WriteFile(node.ConfigFile("operators.key"), []byte("bob "+token+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// writeModule makes a folder a module of Go that uses this one, as that of an agent's author does.
func writeModule(dir string) error {
	top, err1 := filepath.Abs(root)
	module, err2 := os.ReadFile(filepath.Join(root, "go.mod"))
	sums, err3 := os.ReadFile(filepath.Join(root, "go.sum"))
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	const ours = "github.com/understudy-ha/understudy"
	text := strings.Replace(string(module), "module "+ours, "module example.com/agents", 1) +
		"\nrequire " + ours + " v0.0.0\nreplace " + ours + " => " + top + "\n"
	return errors.Join(os.WriteFile(filepath.Join(dir, "go.mod"), []byte(text), 0o644), os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o644))
}

// makeDist fills the checkout with links to the project's files, and runs make dist there. If UNDERSTUDY_DIST names a folder that make dist
// has filled, the binaries are copied from that.
func (s *stage) makeDist(t *testing.T) {
	t.Helper()
	top, err1 := filepath.Abs(root)
	entries, err2 := os.ReadDir(root)
	err := errors.Join(err1, err2, os.Mkdir(s.checkout, 0o755))
	for _, entry := range entries {
		if name := entry.Name(); name != "dist" && !strings.HasPrefix(name, ".") {
			err = errors.Join(err, os.Symlink(filepath.Join(top, name), filepath.Join(s.checkout, name)))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	dist := filepath.Join(s.checkout, "dist")
	if made := os.Getenv("UNDERSTUDY_DIST"); made != "" {
		for name, from := range map[string]string{"bin": made + "/bin", "lib": made + "/lib", "config": top + "/bootstrap/example"} {
			err = errors.Join(err, os.CopyFS(filepath.Join(dist, name), os.DirFS(from)))
		}
		if err != nil {
			t.Fatal(err)
		}
	} else if out, err := exec.CommandContext(t.Context(), "make", "-C", s.checkout, "dist").CombinedOutput(); err != nil {
		t.Fatalf("make dist: %v\n%s", err, out)
	}
	if s.binaries, err = cluster.InDist(dist); err != nil {
		t.Fatal(err)
	}
}

// furnish gives a node's folder the bin and lib that users have there.
func (s *stage) furnish(t *testing.T, dir string) {
	t.Helper()
	for name, target := range map[string]string{"bin": filepath.Dir(s.binaries.Bootstrap), "lib": s.binaries.Lib} {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
}

// runner returns the function that runs or checks an example, or nil if there is none.
func runner(b block) func(*stage, *testing.T, block) {
	if excuseFor(b.text) != nil && b.language != "sh" { // a script that is not run is still wanted by the properties that name it
		return nil
	}
	runners := map[string]func(*stage, *testing.T, block){
		"console":                       (*stage).onCluster,
		"console checkout":              (*stage).inCheckout,
		"console dist":                  (*stage).inDist,
		"console init":                  (*stage).onNewMachines,
		"console kubernetes":            (*stage).inKubernetes,
		"console stopped":               (*stage).onStoppedCluster,
		"properties *":                  (*stage).checkProperties,
		"yaml *":                        (*stage).checkYAML,
		"go */*.go":                     (*stage).write,
		"sh move-address":               (*stage).checkScript,
		"ini *.service":                 (*stage).checkUnit,
		"ini override.conf":             (*stage).checkDropIn,
		"sql":                           (*stage).runTransaction,
		"xml META-INF/profiler-aop.xml": (*stage).checkWeave,
		"xml order.xml":                 (*stage).write,
		"xml *.xs[dl]":                  (*stage).writeConfig,
		"json order.xml":                (*stage).convertXML,
		"json takeover-report":          (*stage).checkReport,
	}
	for pattern, run := range runners {
		language, name, _ := strings.Cut(pattern, " ")
		if matches, _ := path.Match(name, b.name); matches && language == b.language {
			return run
		}
	}
	return nil
}

// write puts a file of the page where the commands that follow it find it: into the folder of each node.
func (s *stage) write(t *testing.T, block block) {
	t.Helper()
	for _, node := range s.Nodes {
		writeFile(t, filepath.Join(node.Dir, filepath.FromSlash(block.name)), block.text)
	}
}

// writeFile writes a file, and makes its folder if need be.
func writeFile(t *testing.T, file, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// checkProperties checks lines of a bootstrap.properties.
func (s *stage) checkProperties(t *testing.T, block block) {
	t.Helper()
	if block.name != "" { // the cluster runs with it
		return
	}
	text := block.text
	if !strings.Contains(text, "cluster.name") {
		text = "cluster.name=orders\n" + text
	}
	s.check(t, s.shared.Replace(text), "", election(t, text)...)
}

// election returns the options by which the check of an example finds the servers that hold the role in it.
func election(t *testing.T, text string) []string {
	t.Helper()
	switch {
	case strings.Contains(text, "etcd."):
		return []string{"-Dprofiler.plugin.factory=etcd", "-Detcd.endpoints=" + testserver.StartEtcd(t, 1).Members[0].URL}
	case strings.Contains(text, "nats."):
		broker, err := server.NewServer(&server.Options{
			ServerName: "test", Host: "127.0.0.1", Port: freeport.For(t), JetStream: true, StoreDir: t.TempDir(), NoSigs: true, NoLog: true,
		})
		if err != nil {
			t.Fatal(err)
		}
		broker.Start()
		t.Cleanup(func() {
			broker.Shutdown()
			broker.WaitForShutdown()
		})
		if !broker.ReadyForConnections(patience) {
			t.Fatal("the NATS server does not start")
		}
		return []string{"-Dprofiler.plugin.factory=nats", "-Dnats.replicas=1", "-Dnats.url=" + broker.ClientURL()}
	}
	return nil
}

// checkYAML checks an adapter file, or the part of one that a page shows.
func (s *stage) checkYAML(t *testing.T, block block) {
	t.Helper()
	text := s.shared.Replace(block.text)
	var content any
	if err := yaml.Unmarshal([]byte(text), &content); err != nil {
		t.Fatal(err)
	}
	requireXMLPrograms(t, text)
	whole, ours := complete(content)
	if !ours {
		if block.name == "" {
			t.Fatal("this is no part of an adapter file; name it behind the backquotes, and use it in an adapter file that follows")
		}
		writeFile(t, filepath.Join(s.scratch, "config", block.name), text)
		return
	}
	if whole != nil {
		written, err := yaml.Marshal(whole)
		if err != nil {
			t.Fatal(err)
		}
		text = string(written)
	}
	properties := "cluster.name=orders\n"
	if strings.Contains(text, "nodes: all") {
		key := filepath.Join(t.TempDir(), "cluster.key")
		if out, err := shell(t, s.scratch, "bin/bootstrap keygen -o '"+key+"'"); err != nil {
			t.Fatal(err, out)
		}
		properties += "failover.key.file=" + key + "\n"
		file := filepath.Join(s.scratch, "config", "adapter.yaml")
		before, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		defer writeFile(t, file, string(before)) // later examples of properties have no key
	}
	s.check(t, properties, text)
	if block.name != "adapter.yaml" || !s.Nodes[0].Running() {
		return
	}
	for _, node := range s.Nodes {
		if err := os.WriteFile(node.ConfigFile("adapter.yaml"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := node.Command(within(t), "reload"); err != nil {
			t.Fatal(err)
		}
	}
}

// complete makes an adapter file of a part of one: settings of a workflow, or a list of services. It returns nil for a whole one, and
// false for what is no part of any.
func complete(content any) (whole map[string]any, ours bool) {
	workflow := map[string]any{}
	switch content := content.(type) {
	case []any:
		workflow["services"] = content
	case map[string]any:
		if content["adapter"] != nil {
			return nil, true
		}
		settings := []string{"id", "consumer", "services", "producer", "on-error", "pool", "retry", "restart", "throttle", "metrics", "health", "message-id",
			"acknowledge", "on-takeover", "max-takeovers", "window", "benthos"}
		for key, value := range content {
			if !slices.Contains(settings, key) {
				return nil, false
			}
			workflow[key] = value
		}
	}
	if workflow["benthos"] == nil {
		for key, component := range map[string]any{
			"consumer": map[string]any{"generate": map[string]any{"mapping": "root = {}"}}, "producer": map[string]any{"drop": map[string]any{}},
		} {
			if workflow[key] == nil {
				workflow[key] = component
			}
		}
	}
	channels := []any{map[string]any{"workflows": []any{workflow}}}
	return map[string]any{"adapter": map[string]any{"id": "orders", "channels": channels}}, true
}

var (
	folder = regexp.MustCompile(`directory: *"?([^\s,"}]+)`)
	// password matches a variable that the reader is meant to set.
	password = regexp.MustCompile(`\$\{(\w+_PASSWORD)\}`)
	unknown  = regexp.MustCompile(`(?m)^.*(not a key|did you mean).*$`)
)

const exampleHostKey = "sftp.example.com ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB\n"

// check has a configuration checked in the scratch folder. An adapter file that is empty stays as it was.
func (s *stage) check(t *testing.T, properties, adapter string, options ...string) {
	t.Helper()
	files := map[string]string{"bootstrap.properties": properties}
	if adapter != "" {
		files["adapter.yaml"] = adapter
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(s.scratch, "config", name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, found := range folder.FindAllStringSubmatch(adapter, -1) {
		path := found[1]
		if !filepath.IsAbs(path) {
			path = filepath.Join(s.scratch, path)
		}
		if err := os.MkdirAll(path, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	var passwords string
	for _, found := range password.FindAllStringSubmatch(adapter, -1) {
		passwords += found[1] + "=example "
	}
	if strings.Contains(adapter, "known-hosts: known_hosts") {
		writeFile(t, filepath.Join(s.scratch, "known_hosts"), exampleHostKey)
	}
	out, err := shell(t, s.scratch, passwords+"bin/bootstrap "+strings.Join(options, " ")+" -configcheck bootstrap.properties")
	if err != nil || unknown.MatchString(out) {
		t.Errorf("%v: %s\n%s%s", err, out, properties, adapter)
	}
}

var (
	prompt = regexp.MustCompile(`^([\w-]*)\$ (.*)`)
	// moves are commands after which another node may lead, or is not in sync for a moment.
	moves = regexp.MustCompile(`handover|restart|members`)
	start = regexp.MustCompile(`^bin/bootstrap (.* )?bootstrap\.properties$`)
	// plain is a first word of a line that is the same each time: no id, time or number.
	plain = regexp.MustCompile(`^[A-Za-z]+:?$`)
)

// onCluster runs an example on the nodes of the cluster.
func (s *stage) onCluster(t *testing.T, block block) {
	t.Helper()
	if strings.Contains(block.text, "$ etcdctl") {
		t.Setenv("PATH", filepath.Dir(testserver.Program(t, "etcdctl"))+":"+os.Getenv("PATH"))
		t.Setenv("ETCDCTL_ENDPOINTS", testserver.StartEtcd(t, 1).Members[0].URL)
	}
	console(t, block.text, func(where, line string) (string, error) { return s.command(t, where, line) })
	s.copyKeys(t)
}

// console gives each command of an example to run, with the name in its prompt, and looks for what the page says that it prints.
func console(t *testing.T, text string, run func(where, line string) (string, error)) {
	t.Helper()
	out := ""
	var failed error
	where := ""
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\n")
		if excuseFor(line) != nil {
			continue
		}
		if found := prompt.FindStringSubmatch(line); found != nil {
			if failed != nil {
				t.Fatalf("%s: %v\n%s", where, failed, out)
			}
			where = line
			out, failed = run(found[1], found[2])
			t.Logf("%s\n%s", line, out)
			continue
		}
		if where == "" {
			t.Fatalf("%q is neither a command behind a prompt nor its output", line)
		}
		word, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		if plain.MatchString(word) && !strings.Contains(out, word) {
			t.Errorf("%s: the page shows %q, and it printed:\n%s", where, line, out)
		}
		if word == "bootstrap:" {
			failed = nil
		}
	}
	if failed != nil {
		t.Errorf("%s: %v\n%s", where, failed, out)
	}
}

// copyKeys gives all nodes the keys and certificates that were made on the first one.
func (s *stage) copyKeys(t *testing.T) {
	t.Helper()
	made, _ := filepath.Glob(s.Nodes[0].ConfigFile("*.[kp]e[ym]"))
	for _, file := range made {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, dir := range []string{s.Nodes[1].Dir, s.Nodes[2].Dir, s.scratch} {
			if err := os.WriteFile(filepath.Join(dir, "config", filepath.Base(file)), content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// command runs a line at a prompt. The one that starts a node leaves it running.
func (s *stage) command(t *testing.T, where, line string) (string, error) {
	t.Helper()
	node := s.Node(where)
	if options := start.FindStringSubmatch(line); options != nil && !strings.Contains(line, "-configcheck") {
		if node == nil { // the witness, whose properties have just been checked
			startNode(t, s.scratch, "exec "+line, "-Ddata.dir="+t.TempDir(), "-Dfailover.port="+strconv.Itoa(freeport.For(t)))
			return "", nil
		}
		return "", s.start(node, strings.Fields(options[1])...)
	}
	if s.master == nil && s.Nodes[0].Running() {
		var err error
		if s.master, err = s.Settled(within(t)); err != nil {
			t.Fatal(err)
		}
	}
	switch {
	case where == "standby":
		node = s.Nodes[slices.IndexFunc(s.Nodes, func(n *cluster.Node) bool { return n != s.master })]
	case node == nil:
		node = cmp.Or(s.master, s.Nodes[0])
	}
	if moves.MatchString(line) {
		s.master = nil
	}
	return shell(t, node.Dir, s.own[node.ID].Replace(s.shared.Replace(line)))
}

// start starts a node of the cluster, with all that the pages about monitoring ask of it.
func (s *stage) start(node *cluster.Node, options ...string) error {
	own := s.own[node.ID]
	return node.Start(append(options, "-Dmanagement.listen="+own.Replace("127.0.0.1:9180"), "-Dmanagement.token.file=operators.key",
		"-agent:metrics=listen="+own.Replace("127.0.0.1:9464"))...)
}

// prelude stands in for what is not on every machine, or must not be done to it. A test that runs in a pod must not label that pod.
const prelude = `set -o pipefail
unset KUBERNETES_SERVICE_HOST
TOKEN=` + token + `
sudo() { if [ "$1" = -u ]; then shift 2; fi; "$@"; }
scp() { cp "$1" "../${2%:}"; }
`

func shell(t *testing.T, dir, line string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(within(t), "bash", "-c", prelude+line)
	cmd.Dir, cmd.WaitDelay = dir, time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// eventually waits until try succeeds.
func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	ctx := within(t)
	for err := try(); err != nil; err = try() {
		select {
		case <-ctx.Done():
			t.Fatalf("this does not happen: %s: %v", what, err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func within(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}
