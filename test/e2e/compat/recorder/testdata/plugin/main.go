// Command plugin writes down what its host tells it, one JSON object a line, in the node's data folder: recorded-NAME.jsonl. By the
// name of its file it is the election (failover), the mirror (cachesync) or an agent. It talks to no other node: its election
// promotes the node at once. Option end of an agent ends the node as soon as its settings are written down, start when the adapter
// is about to start.
//
// It is no part of the module: package recorder compiles it against the contract of the released version and against that of this
// tree, as plugins of users are.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/contract/contracttest"
	"github.com/understudy-ha/understudy/profiler"
)

func main() {
	name := strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
	records := &records{name: name}
	plugin := contract.Plugin{Name: name, Version: "1.0.0"}
	switch name {
	case "failover":
		plugin.Agent, plugin.Failover = &agent{records: records}, &contracttest.Failover{}
	case "cachesync":
		plugin.CacheSync = &mirror{Mirror: contracttest.NewMirror(), records: records}
	default:
		plugin.Agent = &agent{records: records}
	}
	contract.Serve(plugin)
}

// records is the file that a plugin writes.
type records struct {
	name string
	mu   sync.Mutex // guards file
	file *os.File
}

func (r *records) open(dataDir string) (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.file, err = os.OpenFile(filepath.Join(dataDir, "recorded-"+r.name+".jsonl"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	return err
}

// add writes a line. Fields are those of package recorder's Record.
func (r *records) add(fields map[string]any) {
	line, err := json.Marshal(fields)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		_, err = r.file.Write(append(line, '\n'))
	}
	if err != nil {
		contract.NewLogger(r.name, nil).Error("a record is lost", "error", err)
	}
}

type agent struct {
	records *records
	options map[string]string
}

// Premain asks to see everything.
func (a *agent) Premain(_ context.Context, premain contract.Premain) (contract.Manifest, error) {
	if err := a.records.open(premain.DataDir); err != nil {
		return contract.Manifest{}, err
	}
	a.records.add(map[string]any{
		"what": "settings", "properties": premain.Properties, "cluster": premain.Cluster, "node": premain.NodeID, "adapter": premain.AdapterDigest,
	})
	manifest := contract.Manifest{Name: a.records.name, Version: "1.0.0"}
	if a.records.name == "failover" {
		manifest.Interests = []contract.Interest{{Kind: profiler.KindAdapter, Lifecycle: true}}
		return manifest, nil
	}
	var err error
	if a.options, err = contract.ParseOptions(premain.Options, "end"); err != nil {
		return manifest, err
	}
	if a.options["end"] == "settings" {
		return manifest, errors.New("the settings are recorded")
	}
	for kind := profiler.KindAdapter; kind <= profiler.KindProducer; kind++ {
		interest := contract.Interest{Kind: kind, Lifecycle: true, Steps: kind.HasSteps()}
		if kind.HasSteps() {
			interest.Messages = &profiler.MessageInterest{Payload: true, Timeout: time.Minute, Late: profiler.LateFail}
		}
		manifest.Interests = append(manifest.Interests, interest)
	}
	return manifest, nil
}

func (a *agent) Before(_ context.Context, at profiler.Joinpoint) error {
	a.records.add(map[string]any{"what": "before " + at.Transition.String(), "at": at.Kind.String() + " " + at.Path})
	if at.Transition == profiler.TransitionStart && a.options["end"] == "start" {
		return &contract.VetoError{Reason: "the start is recorded"}
	}
	return nil
}

func (a *agent) After(_ context.Context, at profiler.Joinpoint, failure error) error {
	a.records.add(map[string]any{"what": "after " + at.Transition.String(), "at": at.Kind.String() + " " + at.Path, "failed": failure != nil})
	return nil
}

func (a *agent) Steps(_ context.Context, events []profiler.StepEvent, _ uint64) error {
	for _, e := range events {
		a.records.add(map[string]any{
			"what": fmt.Sprintf("step %d", e.Order), "at": fmt.Sprintf("%s %s/%s (%s)", e.StepType, e.WorkflowID, e.StepInstanceID, e.StepName),
			"message": e.MessageID, "failed": e.Failed,
		})
	}
	return nil
}

// Message adds metadata, which the steps behind this one have to see.
func (a *agent) Message(_ context.Context, m profiler.Message) (profiler.MessageChange, error) {
	var parts []string
	for _, part := range m.Parts {
		parts = append(parts, string(part))
	}
	a.records.add(map[string]any{
		"what": "message", "at": fmt.Sprintf("%s %s/%s", m.Kind, m.WorkflowID, m.ID), "message": m.MessageID, "metadata": m.Metadata, "parts": parts,
	})
	return profiler.MessageChange{Set: map[string]string{"seen-by": a.records.name}}, nil
}

func (a *agent) Shutdown(context.Context) error { return nil }

type mirror struct {
	*contracttest.Mirror
	records *records
}

func (m *mirror) Configure(ctx context.Context, config contract.MirrorConfig) (contract.MirrorInfo, error) {
	if err := m.records.open(config.DataDir); err != nil {
		return contract.MirrorInfo{}, err
	}
	m.records.add(map[string]any{
		"what": "settings", "properties": config.Properties, "defaults": config.Defaults, "cluster": config.Cluster, "node": config.NodeID,
	})
	return m.Mirror.Configure(ctx, config)
}
