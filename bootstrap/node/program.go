package node

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
	"github.com/understudy-ha/understudy/failover"
)

// programConfig describes the program of workload.command; false if the node has none.
func (s *setup) programConfig() (supervisor.Config, bool) {
	w := s.cfg.Workload
	if !w.Enabled() || s.cfg.Witness {
		return supervisor.Config{}, false
	}
	signal := w.StopSignal
	if s.cfg.Origin("workload.stop.signal") == "default" {
		signal = supervisor.StopSignalOf(w.Command, signal)
	}
	return supervisor.Config{
		Command: w.Command, Dir: w.Dir, Env: w.Env, StopSignal: signal, StopTimeout: w.StopTimeout,
		NoCgroup: w.Cgroup == config.ToggleOff, Restart: supervisor.Restart(w.Restart), RestartMax: w.RestartMax,
		RestartWindow: w.RestartWindow, CoolDown: w.CoolDown,
		Warm: supervisor.WarmConfig{
			Promote: w.Promote, Demote: w.Demote, Ready: w.Ready, Demoted: w.Demoted, Position: w.Position, PromoteTimeout: w.PromoteTimeout,
			ProbeInterval: s.cfg.Check.Interval, ProbeTimeout: s.cfg.Check.Timeout,
		},
	}, true
}

// checkProgram checks the properties of workload.command.
func (s *checker) checkProgram() error {
	cfg, ok := s.programConfig()
	if !ok {
		return nil
	}
	faults := []error{cfg.Validate()}
	if s.checkOnly && faults[0] == nil { // A node that starts waits for what is missing: it may be on a disk that comes later.
		path, err := cfg.Find()
		if err != nil {
			faults = append(faults, s.placed(err.Error()))
		} else if err := checkScript(path); err != nil {
			faults = append(faults, s.placed("workload.command: "+err.Error()))
		}
	}
	if s.cfg.ClusterName == "" && s.cfg.WithoutAdapter && len(s.cfg.Factories) > 0 {
		faults = append(faults, errors.New("cluster.name: a cluster that runs a program has no default name; set it to a name that no other cluster on "+
			"this network has"))
	}
	if len(s.cfg.Factories) > 0 {
		if err := s.fit(cfg.StopTimeout); err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", s.cfg.Origin("workload.stop.timeout"), err))
		}
	}
	return errors.Join(faults...)
}

// fit checks that a program can be stopped before the lease of its master has ended, so that it never runs beside that of the next master.
func (s *checker) fit(stop time.Duration) error {
	if i := s.cfg.Interlok; i != nil {
		return supervisor.FitPings(stop, i.Interval, s.cfg.FailoverLease())
	}
	drift := 0.0
	if s.cfg.FailoverMembers > 0 {
		election, _ := failover.ConfigFromProperties(s.cfg.Properties()) // checkElection, or the plugin, says what is wrong with them.
		drift = election.Drift
	}
	return supervisor.Fit(stop, s.cfg.FailoverDelay, s.cfg.FailoverRetries, drift)
}

// workloadID names the workload at joinpoints and in the log: by its adapter, or else by its program. It is empty on a witness.
func (s *setup) workloadID() string {
	program, hasProgram := s.programConfig()
	switch {
	case s.adapter != nil:
		return s.adapter.ID
	case hasProgram:
		return program.Name()
	case len(s.floating) > 0:
		return "floating-address"
	}
	return ""
}

// workloadDigest identifies the adapter file and the command. Nodes compare their digests to find out whether they run the same workload.
func (s *setup) workloadDigest(file *spec.Config) string {
	program, hasProgram := s.programConfig()
	words := program.Command
	switch {
	case file == nil && !hasProgram:
		return ""
	case !hasProgram:
		return file.Digest
	case file != nil:
		words = append([]string{file.Digest}, words...)
	}
	sum := sha256.Sum256([]byte(strings.Join(words, "\x00")))
	return hex.EncodeToString(sum[:])
}

// describeWorkload lists what the node runs, for -configcheck.
func (s *setup) describeWorkload() string {
	var parts []string
	if s.adapter != nil {
		parts = append(parts, fmt.Sprintf("adapter %s (%s)", s.adapter.ID, s.adapter.File))
	}
	if program, ok := s.programConfig(); ok {
		parts = append(parts, fmt.Sprintf("program %q", s.hideAll(program.Command)))
	}
	for _, address := range s.floating {
		parts = append(parts, "floating address "+address.String())
	}
	return cmp.Or(strings.Join(parts, ", "), "a witness without an adapter")
}

// checkScript reports why the system could not start a script that is there and may be run: it takes the first line literally, with the
// line end and the byte order mark that Windows editors leave. A shell is more tolerant, so that such a script works when it is tried by
// hand.
func checkScript(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil // A program need not be readable.
	}
	defer file.Close()
	head, err := io.ReadAll(io.LimitReader(file, 512))
	if err != nil || len(head) == 0 {
		return err
	}
	if bytes.HasPrefix(head, []byte("\uFEFF")) || bytes.HasPrefix(head, []byte("\xff\xfe")) {
		return fmt.Errorf("%s begins with a byte order mark, so that the system does not see its #! line; save it as UTF-8 without BOM", path)
	}
	line, _, _ := bytes.Cut(head, []byte("\n"))
	interpreter, isScript := strings.CutPrefix(string(line), "#!")
	switch {
	case !isScript && !bytes.ContainsFunc(head, notText):
		return fmt.Errorf("%s is a text without a #! line, which the system cannot start; begin it with #!/bin/sh", path)
	case !isScript:
		return nil
	case strings.HasSuffix(interpreter, "\r"):
		return fmt.Errorf("%s has the line ends of Windows (CRLF), so that its interpreter is not found; save it with LF, or run dos2unix %s", path, path)
	}
	return checkInterpreter(path, strings.Fields(interpreter))
}

func notText(r rune) bool {
	return r == utf8.RuneError || r < ' ' && !strings.ContainsRune("\t\r\n\f", r)
}

func checkInterpreter(path string, words []string) error {
	if len(words) == 0 {
		return fmt.Errorf("%s has a #! line without an interpreter", path)
	}
	program := words[0]
	if strings.HasSuffix(program, "/env") && len(words) > 1 && !strings.HasPrefix(words[1], "-") {
		program = words[1]
	}
	if _, err := exec.LookPath(program); err != nil && !errors.Is(err, exec.ErrDot) {
		return fmt.Errorf("the interpreter of %s cannot be run: %w", path, err)
	}
	return nil
}
