package cluster

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// Result is what became of the files that were fed.
type Result struct {
	// Messages is how many there were. Lost are those without a right output, Duplicated is how many real writes
	// there were beyond one for each.
	Messages, Lost, Duplicated int
	// Terms are the masterships that wrote, in order of their first write.
	Terms []string
	// LostNames and DuplicatedNames are the messages behind the counts, sorted.
	LostNames, DuplicatedNames []string
	// Faults is everything that was not as it should be, one sentence each, counted above or not.
	Faults []string
}

// Takeovers is how often the work went over to another mastership.
func (r Result) Takeovers() int { return max(0, len(r.Terms)-1) }

// output is what the adapter file of this package makes of a file.
type output struct {
	Name    string `json:"name"`
	SHA256  string `json:"sha256"`
	Content []byte `json:"content"`
}

// Flow is a way from a source to an output folder.
type Flow struct {
	// In is the folder of the source, in which nothing may be left; empty if the source is no folder.
	In string
	// Out is the folder of the fs producer.
	Out string
	// Journal is the path of that producer's journal below each node's folder.
	Journal string
	// Optional says of a message that it may, and need not, come out; nil: all must.
	Optional func(name string) bool
}

// Verify compares what came out with what went in, for the files that Feed has fed: want has the SHA-256, in hex, of each
// file by its name. Files and journals are read anew. It is meant for a cluster that has come to rest.
func (c *Cluster) Verify(want map[string]string) (Result, error) {
	return c.VerifyFlow(Flow{In: c.In, Out: c.Out, Journal: c.journal}, want)
}

// VerifyFlow does the same for any flow whose outputs have the form of this package's adapter file.
func (c *Cluster) VerifyFlow(flow Flow, want map[string]string) (Result, error) {
	result := Result{Messages: len(want)}
	fault := func(format string, args ...any) {
		result.Faults = append(result.Faults, fmt.Sprintf(format, args...))
	}

	outputs := map[string][]string{} // source name -> output files
	source := map[string]string{}    // output file -> source name
	err := eachFile(flow.Out, func(name string) error {
		content, err := os.ReadFile(filepath.Join(flow.Out, name))
		if err != nil {
			return err
		}
		var out output
		if err := json.Unmarshal(content, &out); err != nil {
			fault("output %s is not what the adapter makes: %v", name, err)
			return nil
		}
		source[name] = out.Name
		sum := sha256.Sum256(out.Content)
		switch digest, known := want[out.Name]; {
		case !known:
			fault("output %s comes from %q, which was never fed", name, out.Name)
		case out.SHA256 != digest || hex.EncodeToString(sum[:]) != digest:
			fault("output %s: digest of %s is wrong", name, out.Name)
		default:
			outputs[out.Name] = append(outputs[out.Name], name)
		}
		return nil
	})
	if err != nil {
		return result, fmt.Errorf("verify: %w", err)
	}

	writes, err := c.JournalsAt(flow.Journal).Next()
	if err != nil {
		return result, fmt.Errorf("verify: %w", err)
	}
	slices.SortStableFunc(writes, func(a, b Write) int { return int(a.TimeUnixNano - b.TimeUnixNano) })
	counts := map[string]int{}   // source name, or message id when the file is not there -> writes
	names := map[string]string{} // message id -> source name
	journaled := map[string][]Write{}
	for _, write := range writes {
		if !slices.Contains(result.Terms, write.Term) {
			result.Terms = append(result.Terms, write.Term)
		}
		key, found := source[filepath.Base(write.File)]
		if !found {
			key = "message " + write.MessageID
			fault("%s has written %s, which is not there", write.Node, write.File)
		}
		counts[key]++
		journaled[key] = append(journaled[key], write)
		if other, seen := names[write.MessageID]; seen && other != key {
			fault("message id %s stands for %s and %s", write.MessageID, other, key)
		}
		names[write.MessageID] = key
	}

	for name := range want {
		files := outputs[name]
		if len(files) == 0 && (flow.Optional == nil || !flow.Optional(name)) {
			result.Lost++
			result.LostNames = append(result.LostNames, name)
			fault("%s is lost", name)
		}
		// A crash between the write and its line in the journal leaves a file without a line.
		counts[name] = max(counts[name], len(files))
	}
	for key, count := range counts {
		if count > 1 {
			result.Duplicated += count - 1
			result.DuplicatedNames = append(result.DuplicatedNames, key)
			fault("%s was written %d times: %v", key, count, journaled[key])
		}
	}
	if flow.In != "" {
		err = eachFile(flow.In, func(name string) error {
			fault("%s is still in the in folder", name)
			return nil
		})
		if err != nil {
			return result, fmt.Errorf("verify: %w", err)
		}
	}
	slices.Sort(result.LostNames)
	slices.Sort(result.DuplicatedNames)
	slices.Sort(result.Faults)
	return result, nil
}

// Waiting is the number of files in the in folder, those that are being worked on included.
func (c *Cluster) Waiting() (int, error) { return WaitingIn(c.In) }

// WaitingIn is the same for the in folder of another flow.
func WaitingIn(folder string) (int, error) {
	n := 0
	err := eachFile(folder, func(string) error { n++; return nil })
	return n, err
}

// eachFile calls visit with the name of every file in dir. What lies in folders below it is nobody's output: the
// fs producer prepares its files there.
func eachFile(dir string, visit func(name string) error) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if entry.IsDir() {
			continue
		}
		if err := visit(entry.Name()); err != nil {
			return err
		}
	}
	return nil
}
