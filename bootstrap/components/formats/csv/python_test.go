package csv

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// job is a table and a text, for testdata/peer.py and from it.
type job struct {
	Separator, Ending string
	QuoteAll          bool
	Rows              [][]string
	Text              string
}

func python(t *testing.T, jobs []job) (results []job) {
	t.Helper()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("the comparison needs python3")
	}
	command := exec.CommandContext(t.Context(), "python3", "-I", "testdata/peer.py")
	var stderr strings.Builder
	command.Stdin, command.Stderr = bytes.NewReader(must(json.Marshal(jobs))), &stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, &stderr)
	}
	must(0, json.Unmarshal(out, &results))
	return results
}

func comparisons() int {
	if testing.Short() {
		return 150
	}
	return 3000
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

// generate returns a table with a header. Its cells have what is special in CSV or JSON, and what a reader might take for a total or units.
func generate(random *rand.Rand) job {
	j := job{Separator: pick(random, ",", ";", "\t", "|"), Ending: pick(random, "\n", "\r\n", "\r"), QuoteAll: random.IntN(4) == 0}
	header := []string{"name", "price, net", "Größe", "5\" size", "a;b", "two\nlines", "id", "Total", "city"}
	random.Shuffle(len(header), func(a, b int) { header[a], header[b] = header[b], header[a] })
	j.Rows = [][]string{header[:1+random.IntN(5)]}
	for range random.IntN(7) {
		cells := make([]string, len(j.Rows[0]))
		for i := range cells {
			for range pick(random, 0, 1, 1, 1, 2, 4) {
				cells[i] += pick(random, "Bolt", "Total", "EUR", "0", "1", "1,50", "007", "12345678901234567890.5", "2024-03-01", ",", ";", "\t", "|",
					" ", `"`, "\r\n", "\n", "\r", `\`, "ü", "語", "😀", "\u2028", "\x01", "<&>", "=", "#")
			}
		}
		j.Rows = append(j.Rows, cells)
	}
	return j
}

// objects returns the JSON of the rows below a header, with before and after around them, and between between them.
func objects(rows [][]string, before, between, after string) string {
	var all []string
	for _, cells := range rows[1:] {
		object := map[string]string{}
		for i, name := range rows[0] {
			object[name] = cells[i]
		}
		var text strings.Builder
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		must(0, encoder.Encode(object))
		all = append(all, strings.TrimSuffix(text.String(), "\n"))
	}
	return before + strings.Join(all, between) + after
}

// withoutUnits leaves out the row below the header if it has nothing but the unit that generate uses.
func withoutUnits(rows [][]string) [][]string {
	if len(rows) < 2 || strings.Join(rows[1], "") != "EUR" {
		return rows
	}
	return slices.Concat(rows[:1], rows[2:])
}

func TestReadsWhatPythonWrites(t *testing.T) {
	random := rand.New(rand.NewPCG(31, 1))
	jobs := make([]job, comparisons())
	for i := range jobs {
		jobs[i] = generate(random)
	}
	refused := 0
	for i, written := range python(t, jobs) {
		j, text := jobs[i], written.Text
		what, array, lines := fmt.Sprintf("%q", text), objects(j.Rows, "[", ",", "]"), objects(j.Rows, "", "\n", "")
		const exact = "trim: false, empty-rows: keep"
		expect(t, "csv "+what, read(t, fmt.Sprintf("%s, separator: %q, header-row: 1, footer: none", exact, j.Separator), text), array)
		expect(t, "parse_csv "+what, query(fmt.Sprintf("content().parse_csv(delimiter: %q)", j.Separator), text), array)
		expect(t, "unarchive "+what, unarchive(t, "csv:"+j.Separator, text), lines)
		expect(t, "scanner "+what, outcome(scan(t, fmt.Sprintf("custom_delimiter: %q", j.Separator), text)), lines)
		if len(j.Rows[0]) == 1 {
			continue // such a file does not contain its separator
		}
		// With detection the result is the same, except for a row of units, or an error that names an option.
		if got := read(t, exact, text); got != array && got != objects(withoutUnits(j.Rows), "[", ",", "]") {
			refused++
			expect(t, "csv with detection "+what, got, "error: set ")
		}
	}
	if t.Logf("detection refused %d of %d files", refused, len(jobs)); refused > len(jobs)/8 {
		t.Error("that is too many")
	}
}

func TestPythonReadsWhatIsWritten(t *testing.T) {
	random := rand.New(rand.NewPCG(31, 2))
	jobs := make([]job, comparisons())
	for i := range jobs {
		j := generate(random)
		j.Ending = pick(random, "\n", "\r\n")
		options := fmt.Sprintf("columns: %s, separator: %q, line-ending: %q, quote-all: %t", must(json.Marshal(j.Rows[0])), j.Separator, j.Ending, j.QuoteAll)
		j.Text = format(t, options, objects(j.Rows, "[", ",", "]"))
		jobs[i] = j
	}
	for i, got := range python(t, jobs) {
		j := jobs[i]
		if !slices.EqualFunc(got.Rows, j.Rows, slices.Equal) {
			t.Errorf("Python reads %q as %q, want %q", j.Text, got.Rows, j.Rows)
		}
		// Python does not quote a cell for the spaces around it.
		if !slices.ContainsFunc(slices.Concat(j.Rows...), func(text string) bool { return strings.TrimSpace(text) != text }) {
			expect(t, "the text that Python writes", j.Text, got.Text)
		}
		options := fmt.Sprintf("separator: %q, header-row: 1, footer: none, empty-rows: keep", j.Separator)
		expect(t, fmt.Sprintf("reading %q again", j.Text), read(t, options, j.Text), objects(j.Rows, "[", ",", "]"))
	}
}

// Arbitrary text is split as Python splits it, or refused by both. It has no spaces and no lone CR, for which the reader has own rules.
func TestSplitsLikePython(t *testing.T) {
	random := rand.New(rand.NewPCG(31, 3))
	jobs := make([]job, 5*comparisons())
	for i := range jobs {
		jobs[i].Separator = ","
		for range random.IntN(14) {
			jobs[i].Text += pick(random, "a", "ü", ",", ",", `"`, `"`, "\n", "\r\n")
		}
	}
	for i, want := range python(t, jobs) {
		rows := [][]string{}
		err := file{text: []byte(jobs[i].Text)}.each(dialect{separator: ","}, func(r row) error {
			if r.emptyLine() {
				r.cells = nil
			}
			rows = append(rows, r.texts())
			return nil
		})
		if (err != nil) != (want.Rows == nil) || err == nil && !slices.EqualFunc(rows, want.Rows, slices.Equal) {
			t.Errorf("%q: %q, %v; Python reads %q", jobs[i].Text, rows, err, want.Rows)
		}
	}
}
