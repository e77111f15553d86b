package components_test

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	mirrorledger "github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/cachesync/store"
	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// releaseSample is what a release has reported about the data folder of its sample, and the keys that it has sent.
type releaseSample struct {
	Term     uint64
	Voters   []string
	Messages []struct{ ID, Workflow, State, Step string }
	Keys     []struct {
		Cluster, Workflow string
		Keys              []string
	}
}

// TestSamplesOfReleases opens what each release has stored, and compares the keys with those that it has sent. make samples has recorded
// both, from the master that TestStored in test/e2e/compat/data kills. Each of its workflows has three messages in one state.
func TestSamplesOfReleases(t *testing.T) {
	releases, err := os.ReadDir("testdata/releases")
	must(t, err)
	for _, release := range releases {
		t.Run(release.Name(), func(t *testing.T) {
			folder, data := filepath.Join("testdata/releases", release.Name()), t.TempDir()
			var sample releaseSample
			must(t, json.Unmarshal([]byte(readFile(t, filepath.Join(folder, "sample.json"))), &sample))
			archive, err := zip.OpenReader(filepath.Join(folder, "data.zip"))
			must(t, err)
			defer archive.Close()
			must(t, os.CopyFS(data, archive))

			sample.checkMirror(t, filepath.Join(data, "mirror"))
			sample.checkFailed(t, filepath.Join(data, "failed"))
			sample.checkElection(t, filepath.Join(data, "failover"))
			for _, sent := range sample.Keys {
				if keys := keysSent(t, sent.Cluster, sent.Workflow); len(keys) == 0 || !slices.Equal(keys, sent.Keys) {
					t.Errorf("the keys of {%s} are %v, but the release has sent %v", sent.Workflow, keys, sent.Keys)
				}
			}
		})
	}
}

func (s releaseSample) checkMirror(t *testing.T, dir string) {
	mirror, err := store.Open(store.Options{Dir: dir})
	must(t, err)
	defer func() { must(t, mirror.Close()) }()
	var table *mirrorledger.Table
	var finished []string
	restorer := mirrorledger.NewRestorer(mirrorledger.Limits{DedupeCount: 1000, DedupeTime: time.Hour})
	_, err = mirror.Load(func(chunk *mirrorledger.Chunk) (err error) {
		for _, f := range chunk.Finished {
			finished = append(finished, f.MessageID)
		}
		table, err = restorer.Add(chunk)
		return err
	})
	if err != nil || table == nil {
		t.Fatalf("the mirror has no table: %v", err)
	}
	if len(finished) != 1 || !strings.Contains(finished[0], "post") {
		t.Errorf("the mirror remembers %q as finished, want the request with the key post", finished)
	}
	if !slices.ContainsFunc(table.Entries(), func(e cluster.Entry) bool { return strings.HasPrefix(e.MessageID, ports.StopPrefix) }) {
		t.Error("the mirror has lost the memo of the stopped workflow")
	}
	payloads := map[string][][]byte{}
	for _, m := range s.Messages {
		entry, found := table.Entry(m.ID)
		state := map[cluster.EntryState]string{cluster.EntryReceived: "received", cluster.EntryProducing: "producing", cluster.EntryHeld: "held"}[entry.State]
		if record.HasFailed(&entry) {
			state = "failed"
		}
		if !found || state != m.State || entry.Step != m.Step {
			t.Fatalf("message %s is %q after the step %q, but the release has reported %+v", m.ID, state, entry.Step, m)
		}
		payloads[m.Workflow] = append(payloads[m.Workflow], entry.Payload)
	}
	for _, workflow := range []string{"received", "stepped", "source", "held", "producing", "failed"} {
		checkSamplePayloads(t, workflow, payloads[workflow])
	}
}

func (s releaseSample) checkFailed(t *testing.T, dir string) {
	failed, err := failedstore.Open(dir, failedstore.Limits{MaxMessages: 100, MaxBytes: 1 << 30})
	must(t, err)
	var payloads [][]byte
	for _, m := range s.Messages {
		if m.State != "failed" {
			continue
		}
		f, err := failed.Get(t.Context(), m.ID)
		must(t, err)
		// 0.8.0 has hidden the last word, which is also the content of a private file.
		hasError := strings.Contains(f.Error, "the door is broken") || strings.Contains(f.Error, "the door is ***")
		if f.Workflow != m.Workflow || f.ErrorStep != "door" || !hasError || !f.Edited.IsZero() {
			t.Errorf("the store has %+v, but the release has reported %+v", f, m)
		}
		payloads = append(payloads, f.Payload)
	}
	checkSamplePayloads(t, "failed", payloads)
}

// checkSamplePayloads checks that payloads are the three files of a workflow, as they were received or as its step wrap has encoded them.
func checkSamplePayloads(t *testing.T, workflow string, payloads [][]byte) {
	t.Helper()
	var got, want []string
	for _, payload := range payloads {
		batches, err := message.Codec{}.Unmarshal(payload)
		must(t, err)
		_, err = record.ParseEnvelope(message.Codec{}.Envelope(payload))
		must(t, err)
		for _, batch := range batches {
			for _, content := range contents(t, batch) {
				var wrapped struct{ Content []byte }
				if json.Unmarshal([]byte(content), &wrapped) == nil {
					content = string(wrapped.Content)
				}
				got = append(got, content)
			}
		}
	}
	for i := range 3 {
		want = append(want, fmt.Sprintf("content of %s-%d", workflow, i))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("the messages of the workflow %s are %q, want %q", workflow, got, want)
	}
}

func (s releaseSample) checkElection(t *testing.T, dir string) {
	files, err := failover.OpenFileStore(dir)
	must(t, err)
	saved, err := files.Load()
	must(t, err)
	if saved.Term < s.Term || !saved.Pause.On || !slices.Equal(saved.Vote.Voters.IDs, s.Voters) {
		t.Errorf("the election has %+v, but the release has reported a pause, the term %d and the voters %v", saved, s.Term, s.Voters)
	}
}
