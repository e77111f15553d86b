package windows_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// alone makes the node of a site run without an election.
func alone(t *testing.T) (s site, self string) {
	s = install(t)
	s.write(`config\profiler.properties`, "")
	self, err := os.Executable()
	must(t, err)
	return s, self
}

func (s site) startProgram(self, mode string) *exec.Cmd {
	return s.start("node", s.command("bootstrap.properties", "--", self, "program", mode))
}

// TestProgram uses a program whose child ignores Ctrl-C.
func TestProgram(t *testing.T) {
	s, self := alone(t)
	s.write(`config\bootstrap.properties`, "workload.stop.timeout=100ms\n")
	node := s.startProgram(self, "parent")
	parent, oldChild := s.watchProgram("parent"), s.watchProgram("child")
	s.await("its output is logged", func() bool { return strings.Contains(s.read("node.log"), `"parent is running"`) })

	parent.kill()
	parent, child := s.watchProgram("parent"), s.watchProgram("child")
	if !oldChild.exited() {
		t.Error("the program was restarted while a process of its last run was left")
	}

	must(t, node.Process.Kill())
	s.await("the program has died with its node", func() bool { return parent.exited() && child.exited() })
}

func TestWarmProgramAndCleanStop(t *testing.T) {
	s, self := alone(t)
	properties := "workload.stop.timeout=1m\nstop.timeout=3m\nworkload.promote.timeout=1m\nfailover.check.timeout=1m\n"
	for _, action := range []string{"ready", "promote", "demote"} {
		properties += fmt.Sprintf("workload.%s='%s' program %[1]s\n", action, filepath.ToSlash(self))
	}
	s.write(`config\bootstrap.properties`, properties)
	node := s.startProgram(self, "single")
	program := s.watchProgram("single")
	s.await("it is promoted", func() bool { return len(s.glob("promote.done")) == 1 })
	s.awaitStatus("data", `[^g] promoted`) // not "being promoted"

	s.pressCtrlC(node)
	if len(s.glob("demote.done")) != 1 || len(s.glob("single.interrupted")) != 1 {
		t.Error("the program was not both demoted and sent Ctrl-C")
	}
	s.await("the program has exited", program.exited)
}

func TestCommandStep(t *testing.T) {
	s, self := alone(t)
	s.write(`config\adapter.yaml`, fmt.Sprintf(`adapter:
  id: a
  channels:
    - id: c
      workflows:
        - id: w
          consumer: {fs: {directory: in, create: true}}
          services:
            - command: {name: '%s', args_mapping: '["program", "upper"]'}
          producer: {fs: {directory: out, create: true}}
`, self))
	node := s.start("node", s.command("bootstrap.properties"))
	s.write(`in\a.txt`, "order")
	s.await("the result is written", func() bool { return len(s.glob(`out\*.txt`)) == 1 })
	var text []byte
	s.await("the node has closed the renamed file", func() bool {
		var err error
		text, err = os.ReadFile(s.glob(`out\*.txt`)[0])
		return err == nil
	})
	if string(text) != "ORDER" {
		t.Errorf("got %q, want ORDER", text)
	}

	s.write(`in\b.txt`, "hang")
	step, child := s.watchProgram("upper"), s.watchProgram("child")
	must(t, node.Process.Kill())
	s.await("the step has died with its node", func() bool { return step.exited() && child.exited() })
}

// Windows finds a batch file also by its name without the extension.
func TestBatchFileGetsNoCommandsAsArguments(t *testing.T) {
	s, _ := alone(t)
	s.write("convert.bat", "@echo converted\r\n")
	s.write(`config\adapter.yaml`, fmt.Sprintf(`adapter:
  id: a
  channels:
    - id: c
      workflows:
        - id: w
          consumer: {fs: {directory: in, create: true}}
          services:
            - command: {name: '%s', args_mapping: '[content().string()]'}
          producer: {fs: {directory: out, create: true}}
          on-error: {fs: {directory: refused, create: true}}
`, strings.TrimSuffix(s.glob("convert.bat")[0], ".bat")))
	s.start("node", s.command("bootstrap.properties"))
	s.write(`in\a.txt`, "order")
	s.write(`in\b.txt`, "order&exit")
	s.await("both messages have ended", func() bool { return len(s.glob(`out\*.txt`))+len(s.glob(`refused\*.txt`)) == 2 })
	if refused := s.glob(`refused\*.txt`); len(refused) != 1 || !strings.HasSuffix(refused[0], "b.txt") {
		t.Errorf("refused %q, want only b.txt", refused)
	}
}

// TestService needs the rights of an administrator.
func TestService(t *testing.T) {
	s, _ := alone(t)
	service := func(verb string) []string {
		return []string{"service", verb, "--name", fmt.Sprint("UnderstudyTest", os.Getpid()), "-Dnode.id=as-service"}
	}
	s.run(service("install")...)
	t.Cleanup(func() { _ = s.command(service("remove")...).Run() }) // in case the test fails
	if out, err := s.command(service("install")...).CombinedOutput(); err == nil || !strings.Contains(string(out), "already installed") {
		t.Errorf("a second install: %v: %s", err, out)
	}

	s.run(service("start")...)
	node := s.watch(s.awaitStatus("data", "as-service"))
	s.write(`in\a.txt`, "order")
	s.await("the result is written", func() bool { return len(s.glob(`out\*.txt`)) == 1 })
	if os.Getenv("UNDERSTUDY_UNDER_WINE") == "" { // Wine ignores recovery actions
		node.kill()
		s.await("the node has exited", node.exited)
		node = s.watch(s.awaitStatus("data", "as-service"))
		s.run(service("start")...) // waits until the service is running
	}
	s.run(service("stop")...)
	s.await("the node has exited", node.exited)
	if !strings.Contains(s.read(`data\service.log`), "has stopped") {
		t.Error("the node has not logged a clean stop")
	}

	s.write(`config\adapter.yaml`, "adapter: [")
	if out, err := s.command(service("start")...).CombinedOutput(); err == nil {
		t.Errorf("it has started with a wrong adapter file: %s", out)
	}
	s.run(service("remove")...)
	if out, err := s.command(service("start")...).CombinedOutput(); err == nil {
		t.Errorf("it has started after its removal: %s", out)
	}
}
