package e2e_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/internal/freeport"
	"github.com/understudy-ha/understudy/internal/testserver"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// pods runs nodes with the configuration of the example for Kubernetes, as its pods would be.
type pods struct {
	// bootstrap is the program, lib has the plugins, key is the file with the cluster's key, files is what the ConfigMap has.
	bootstrap, lib, key string
	files               map[string]string
}

func newPods(t *testing.T) pods {
	t.Helper()
	whole := binaries(t) // or skip
	p := pods{bootstrap: whole.Bootstrap, lib: t.TempDir(), key: filepath.Join(t.TempDir(), "cluster.key")}
	if err := errors.Join(
		cluster.BuildCommand(t.Context(), filepath.Join(p.lib, "kubernetes"), "plugins/kubernetes"),
		cluster.BuildCommand(t.Context(), filepath.Join(p.lib, "metrics"), "plugins/metrics"),
		copyFile(filepath.Join(whole.Lib, "cachesync"), filepath.Join(p.lib, "cachesync")), cluster.WriteChecksums(p.lib),
		exec.CommandContext(t.Context(), p.bootstrap, "keygen", "-o", p.key).Run(),
	); err != nil {
		t.Fatal(err)
	}
	for decoder := yaml.NewDecoder(strings.NewReader(example(t, "kubernetes.yaml"))); ; {
		var object struct {
			Kind string
			Data map[string]string
		}
		err := decoder.Decode(&object)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if object.Kind == "ConfigMap" {
			p.files = object.Data
		}
	}
	if len(p.files) != 3 {
		t.Fatalf("the example has %d configuration files", len(p.files))
	}
	return p
}

// folder makes the volumes of a pod, and returns them with the arguments of its node. Its addresses are ports of loopback.
func (p pods) folder(t *testing.T, name string) (dir string, args []string) {
	t.Helper()
	dir = t.TempDir()
	address := func() string { return fmt.Sprint("127.0.0.1:", freeport.For(t)) }
	for file, text := range p.files {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(strings.ReplaceAll(text, "0.0.0.0:8080", address())), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir, []string{
		"-cp", dir, "-Dnode.id=" + name, "-Dfailover.interface=lo", "-Dfailover.key.file=" + p.key, "-Dlib.dir=" + p.lib,
		"-Ddata.dir=" + filepath.Join(dir, "data"), "-Dhooks.on.role=" + p.bootstrap + " pod-label",
		"-Dmanagement.listen=" + address(), "-Dmetrics.listen=" + address(),
	}
}

// TestKubernetesExample: nothing is wrong with the configuration in the example for Kubernetes, but that this is no pod.
func TestKubernetesExample(t *testing.T) {
	t.Parallel()
	p := newPods(t)
	dir, args := p.folder(t, "orders-0")
	cmd := exec.CommandContext(t.Context(), p.bootstrap, append(args, "-configcheck", "bootstrap.properties")...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if text := strings.TrimSpace(string(out)); err == nil || strings.Contains(text, "\n") || !strings.Contains(text, "this is no pod of Kubernetes") {
		t.Errorf("%v\n%s", err, text)
	}
}

// TestKubernetes has a real API server take the example, and nodes run as its pods would, with their service account and its rights. The label
// that the Service selects is always on the pod of the master, also after that was told to end.
func TestKubernetes(t *testing.T) {
	t.Parallel()
	kubectl, bwrap := testserver.Program(t, "kubectl"), program(t, "bwrap", "bubblewrap")
	k, p := testserver.StartKubernetes(t, 1), newPods(t)
	must := func(args ...string) string {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), kubectl, k.Admin(args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("kubectl %s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return strings.TrimSpace(string(out))
	}
	must("apply", "--validate=strict", "--dry-run=server", "-f", "../../examples/workers/kubernetes.yaml")
	must("apply", "--validate=strict", "-f", examples+"kubernetes.yaml")
	account := t.TempDir()
	if err := errors.Join(
		os.WriteFile(filepath.Join(account, "token"), []byte(must("create", "token", "orders")), 0o600),
		os.WriteFile(filepath.Join(account, "namespace"), []byte("default"), 0o600), copyFile(k.Authority, filepath.Join(account, "ca.crt")),
	); err != nil {
		t.Fatal(err)
	}
	nodes, probes := map[string]*exec.Cmd{}, map[string]string{}
	for _, name := range []string{"orders-0", "orders-1"} {
		// The pod that the StatefulSet would make.
		pod, err := json.Marshal(map[string]any{
			"apiVersion": "v1", "kind": "Pod", "metadata": map[string]any{
				"name": name, "labels": map[string]string{"app": "orders"},
				"ownerReferences": []any{map[string]any{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "orders", "uid": must("get", "statefulset", "orders", "-o", "jsonpath={.metadata.uid}")}},
			},
			"spec": map[string]any{"serviceAccountName": "orders", "containers": []any{map[string]string{"name": "understudy", "image": "understudy"}}},
		})
		dir, args := p.folder(t, name)
		for _, arg := range args {
			if address, found := strings.CutPrefix(arg, "-Dmanagement.listen="); found {
				probes[name] = "http://" + address + "/readyz"
			}
		}
		if err = errors.Join(err, os.WriteFile(filepath.Join(dir, "pod.json"), pod, 0o600)); err != nil {
			t.Fatal(err)
		}
		must("create", "-f", filepath.Join(dir, "pod.json"))
		inPod := []string{
			"--dev-bind", "/", "/", "--tmpfs", "/run", "--dir", "/run/secrets/kubernetes.io", "--ro-bind", account, "/run/secrets/kubernetes.io/serviceaccount",
			"--chdir", dir, "--setenv", "KUBERNETES_SERVICE_HOST", "127.0.0.1", "--setenv", "KUBERNETES_SERVICE_PORT", k.Port, "--setenv", "POD_NAME", name,
			"--die-with-parent", p.bootstrap,
		}
		out, err := exec.CommandContext(t.Context(), bwrap, append(append(inPod, args...), "-configcheck", "bootstrap.properties")...).CombinedOutput()
		if err != nil || strings.Contains(string(out), "warning") {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
		nodes[name] = background(t, bwrap, append(append(inPod, args...), "bootstrap.properties")...)
	}

	selector := must("get", "service", "orders", "-o", "go-template={{range $k, $v := .spec.selector}}{{$k}}={{$v}},{{end}}")
	// leads waits until the Service leads to one pod, which holds the Lease, and returns its name.
	leads := func(before string) (name string) {
		t.Helper()
		eventually(t, "the Service leads to another master than "+before, func() error {
			selected, holder := must("get", "pods", "-o", "name", "-l", strings.TrimSuffix(selector, ",")), must("get", "lease", "orders", "--ignore-not-found", "-o", "jsonpath={.spec.holderIdentity}")
			if name = strings.TrimPrefix(selected, "pod/"); name == "" || name == before || name != holder {
				return fmt.Errorf("it leads to %q, and %q holds the lease", selected, holder)
			}
			return nil
		})
		return name
	}
	first := leads("")
	// Kubernetes evicts a pod only while the other one is ready. A standby that was never in sync may not lead.
	for name, url := range probes {
		eventually(t, name+" is ready", func() error { return probe(t.Context(), url) })
	}
	if err := childOf(t, nodes[first].Process.Pid).Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	// The hook for the stop needs the API server, and would outlive the test without it.
	check(t, childOf(t, nodes[leads(first)].Process.Pid).Signal(syscall.SIGTERM))
	eventually(t, "the pods have ended", func() error {
		for _, process := range runningFrom(filepath.Dir(p.bootstrap)) {
			if strings.Contains(process, "pod-label") || strings.Contains(process, "-shim of orders-") {
				return errors.New(process)
			}
		}
		return nil
	})
}

// probe returns nil if a GET of the URL is answered with status 200.
func probe(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	return nil
}

// childOf returns the process that another one has started.
func childOf(t *testing.T, pid int) *os.Process {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid))
	if err != nil {
		t.Fatal(err)
	}
	var child int
	if _, err := fmt.Sscan(string(text), &child); err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	process, err := os.FindProcess(child)
	if err != nil {
		t.Fatal(err)
	}
	return process
}
