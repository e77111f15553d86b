package loader_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/node/loader"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// underDebugger starts a plugin as a debugger does, and returns what it prints for the host.
func underDebugger(t *testing.T, kind string) (command *exec.Cmd, exported string) {
	t.Helper()
	command = exec.Command(filepath.Join(lib(t, kind), kind))
	command.Env = append(os.Environ(), contract.EnvDebug+"=1")
	stdout, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = command.Process.Kill()
		_, _ = io.Copy(io.Discard, stdout)
		_ = command.Wait()
	})
	lines := bufio.NewReader(stdout)
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			t.Fatalf("it did not say what to export: %v", err)
		}
		if _, value, ok := strings.Cut(line, "export "+contract.EnvReattach+"="); ok {
			return command, strings.Trim(strings.TrimSpace(value), "'")
		}
	}
}

func TestAttachToAPluginUnderADebugger(t *testing.T) {
	command, exported := underDebugger(t, "agent")
	reattach, err := contract.ParseReattach(exported)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Remove(reattach["agent"].Address) }) // Killed, it leaves its socket.
	log := newJournal()
	library := open(t, loader.Options{Dir: t.TempDir(), Reattach: reattach, Logger: log.logger()})
	p := launch(t, library, "agent")
	if p.PID != command.Process.Pid || p.Protocol != contract.ProtocolVersion {
		t.Errorf("attached to %+v", p)
	}
	if _, err := agent(t, p).Premain(t.Context(), premain()); err != nil {
		t.Error(err)
	}
	if !strings.Contains(log.String(), "NOT VERIFIED, NOT ENCRYPTED") {
		t.Errorf("no warning:\n%s", log)
	}
	if err := p.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	// It is the debugger's: it lives, and can be attached to again.
	p = launch(t, library, "agent")
	if err := command.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if _, err := command.Process.Wait(); err != nil {
		t.Fatal(err)
	}
	<-p.Exited()
	if err := p.ExitError(); err == nil || !strings.Contains(err.Error(), "which was attached to, is gone") {
		t.Errorf("%v", err)
	}
	if _, err := library.Launch(t.Context(), "agent"); err == nil || !strings.Contains(err.Error(), "start it under the debugger again") {
		t.Errorf("%v", err)
	}
}

func TestParseReattach(t *testing.T) {
	for text, want := range map[string]string{
		"": "",
		`{"a":{"pid":1,"protocol":1,"network":"unix","address":"/x"}}`: "",
		"agent":                       contract.EnvReattach,
		`{"a":{"network":"carrier"}}`: "want unix or tcp",
	} {
		_, err := contract.ParseReattach(text)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
