package sql_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

var (
	roundTripSeed = flag.Uint64("roundtrip.seed", 1, "the seed of the values in TestRoundTrip")
	roundTripRows = flag.Int("roundtrip.rows", 24, "how many values of each type TestRoundTrip copies")
	roundTripFull = flag.Bool("roundtrip.full", false, "TestRoundTrip copies each type in all runs")
)

// generated is a column type with values as SQL: first the edges, then random ones. explicit is the expression that states the encoding, for
// a type whose text may be refused as ambiguous.
type generated struct {
	name     string
	random   func(r *rand.Rand) string
	edges    []string
	explicit string
}

const jsonValue = `if this.v != null { this.v.format_json() }`

func quoted(format string, values ...any) string { return "'" + fmt.Sprintf(format, values...) + "'" }

func anyInteger(bits int) func(*rand.Rand) string {
	return func(r *rand.Rand) string { return fmt.Sprint(int64(r.Uint64()) >> (64 - bits + r.IntN(bits))) }
}

func anyDecimal(r *rand.Rand) string {
	return fmt.Sprintf("%d.%020d", int64(r.Uint64())>>r.IntN(64), r.Uint64())
}

func anyDouble(r *rand.Rand) string { return quoted("%g", math.Float64frombits(r.Uint64()&^(1<<52))) }
func anyFloat(r *rand.Rand) string  { return quoted("%g", math.Float32frombits(r.Uint32()&^(1<<23))) }

func anyWords(r *rand.Rand) string {
	pieces := []string{"a", "Z", " ", "ß", "€", "😀", "0", "1.5", "<", "&", "null", "now", "?", "$1", "{", ",", "2026-03-01T00:00:00+01:00"}
	var text strings.Builder
	for range r.IntN(5) {
		text.WriteString(pieces[r.IntN(len(pieces))])
	}
	return text.String()
}

func anyText(r *rand.Rand) string { return quoted("%s", anyWords(r)) }

func anyBytes(format string) func(*rand.Rand) string {
	return func(r *rand.Rand) string { return fmt.Sprintf(format, fmt.Sprintf("%016x", r.Uint64())[:2*r.IntN(9)]) }
}

func anyJSON(r *rand.Rand) string {
	values := []any{anyWords(r), r.Int64(), r.IntN(2) == 0, float64(r.IntN(1000)) / 8, fmt.Sprint(r.IntN(99)), []any{}}
	values = append(values, []any{values[0], nil, values[1]}, map[string]any{"a": values[0], "b": []any{values[3]}})
	text, _ := json.Marshal(values[r.IntN(len(values))])
	return quoted("%s", strings.NewReplacer(`\u003c`, "<", `\u0026`, "&").Replace(string(text)))
}

// anyTime returns times in UTC from the beginning of one year to that of another.
func anyTime(layout string, from, to int) func(*rand.Rand) string {
	first, last := time.Date(from, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro(), time.Date(to, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
	return func(r *rand.Rand) string {
		return quoted("%s", time.UnixMicro(first+r.Int64N(last-first)).UTC().Format(layout))
	}
}

const fullTime = "2006-01-02 15:04:05.000000"

// clockChanges are in the repeated and the skipped hour of Central Europe, as UTC and as local time.
var clockChanges = []string{"'2026-10-25 00:30:00'", "'2026-10-25 01:30:00'", "'2026-10-25 02:30:00'", "'2026-03-29 02:30:00'", "'2026-02-28 23:00:00'"}

var generatedInAll = []generated{
	{name: "boolean", edges: []string{"true", "false"}},
	{name: "smallint", random: anyInteger(16)}, {name: "integer", random: anyInteger(32)},
	{name: "bigint", random: anyInteger(64), edges: []string{"-9223372036854775808", "9223372036854775807"}},
	{name: "decimal(45,20)", random: anyDecimal}, {name: "double precision", random: anyDouble}, {name: "float4", random: anyFloat},
	{name: "date", random: anyTime(time.DateOnly, 1, 9999)}, {name: "time(6)", random: anyTime("15:04:05.000000", 2000, 2001)},
	{name: "json", random: anyJSON, explicit: jsonValue, edges: []string{`'"123"'`, `'"true"'`, `'"[1]"'`, `'""'`, "'true'", "'7'"}},
}

var generatedInPostgres = []generated{
	{name: "numeric", random: anyDecimal, edges: []string{"'NaN'", "'-Infinity'", "1.10", "1e100"}},
	{name: "float8", edges: []string{"'NaN'", "'Infinity'", "'-0'", "1e21", "5e-324"}}, {name: "money", random: anyInteger(32)},
	{name: "text", random: anyText, edges: []string{`'\x41'`}}, {name: "char(120)", random: anyText}, {name: `"char"`, edges: []string{"'a'", `'\377'`}},
	{name: "bytea", random: anyBytes(`'\x%s'`), explicit: fromBase64}, {name: "jsonb", random: anyJSON, explicit: jsonValue},
	{name: "date", edges: []string{"'infinity'", "'0044-03-15 BC'", "'12345-01-01'"}},
	{name: "timestamp", random: anyTime(fullTime, 1, 9999), edges: append([]string{"'-infinity'", "'0044-03-15 12:00 BC'"}, clockChanges...)},
	{name: "timestamptz", random: anyTime(fullTime, 1800, 2100), edges: append([]string{"'infinity'", "'9999-12-31 23:59:59'", "'0001-01-01'"}, clockChanges...)},
	{name: "timetz", random: anyTime("15:04:05.000000+09", 2000, 2001)},
	{name: "interval", random: func(r *rand.Rand) string {
		return quoted("%d mons %d days %d microseconds", r.IntN(99)-50, r.IntN(99)-50, r.Int64N(1e12)-5e11)
	}},
	{name: "varbit", random: func(r *rand.Rand) string { return quoted("%b", r.Uint64()>>r.IntN(64)) }}, {name: "bit(3)", edges: []string{"'010'"}},
	{name: "uuid", random: func(r *rand.Rand) string { return quoted("%016x%016x", r.Uint64(), r.Uint64()) }},
	{name: "text[]", random: func(r *rand.Rand) string { return "array[" + anyText(r) + ", null, " + anyText(r) + "]" }, edges: []string{"'[2:2]={a}'"}},
	{name: "bytea[]", random: anyBytes(`array['\x%s'::bytea]`)}, {name: "timestamptz[]", random: anyTime("{2006-01-02T15:04:05Z}", 1800, 2100)},
	{name: "tstzrange", random: anyTime("[2006-01-02T15:04:05Z,)", 1800, 2100)}, {name: "numrange", edges: []string{"'empty'", "'(1.10,2]'"}},
	{name: "inet", edges: []string{"'192.0.2.1/24'", "'::1'"}}, {name: "macaddr", edges: []string{"'08:00:2b:01:02:03'"}},
	{name: "polygon", edges: []string{"'((0.1,0.30000000000000004),(1,2),(3,4))'"}}, {name: "xml", edges: []string{`'<a b="1">&amp;</a>'`}},
	{name: "tsvector", edges: []string{"'a:1 b:2A'"}}, {name: "oid", edges: []string{"4294967295"}},
}

var generatedInMySQL = []generated{
	{name: "tinyint", random: anyInteger(8)}, {name: "mediumint", random: anyInteger(24)},
	{name: "bigint unsigned", random: func(r *rand.Rand) string { return fmt.Sprint(r.Uint64()) }},
	{name: "decimal(6,2) zerofill", edges: []string{"0", "0.5"}}, {name: "year", edges: []string{"0", "1901", "2000", "2155"}},
	{name: "bit(1)", edges: []string{"0", "1"}}, {name: "bit(64)", random: func(r *rand.Rand) string { return fmt.Sprint(r.Uint64() >> r.IntN(64)) }},
	{name: "text charset utf8mb4", random: anyText}, {name: "char(120) charset utf8mb4", random: anyText},
	{name: "varchar(9) charset latin1", edges: []string{"'Grüße €'"}}, {name: "varchar(120) charset utf16", random: anyText},
	{name: "blob", random: anyBytes("x'%s'"), explicit: fromBase64}, {name: "varbinary(16)", random: anyBytes("x'%s'"), explicit: fromBase64},
	{name: "binary(16)", random: anyBytes("x'%s'"), explicit: fromBase64},
	{name: "geometry", edges: []string{"point(0.1, 2)", "st_geomfromtext('linestring(0 0, 1 1)')"}, explicit: fromBase64},
	{name: "date", edges: []string{"'0000-00-00'", "'2026-00-00'"}}, {name: "time", edges: []string{"'-838:59:59'", "'100:00:00'"}},
	{name: "datetime(6)", random: anyTime(fullTime, 1, 9999), edges: append([]string{"'0000-00-00'", "'2026-03-00 10:00:00'"}, clockChanges...)},
	{name: "timestamp(6)", random: anyTime(fullTime, 1971, 2038), edges: append([]string{"'0000-00-00'"}, clockChanges...)},
	{name: "enum('2','1','','sad')", edges: []string{"1", "2", "3", "4"}}, {name: "set('2','1','b')", edges: []string{"0", "1", "2", "7"}},
}

// copyJob is the work of a process in one time zone. Statement has the type's index in place of #.
type copyJob struct {
	URL, Statement, Times string
	Run                   int
	// Explicit has an entry for each type to copy.
	Explicit map[int]string
}

const copyJobVariable = "UNDERSTUDY_TEST_COPY"

// copyRuns has a time zone of the node and a form of the statement for each run. The placeholders are for the value, the id and the run.
var copyRuns = []struct{ zone, statement string }{
	{"Europe/Berlin", "insert into copies (c#, id, run, k) values ($1, $2, $3, #)"},
	{"America/St_Johns", "insert into copies (c#, id, run, k) select $1, $2, $3, #"},
	{"Pacific/Kiritimati", "update copies d set c# = $1 where d.id = $2 and d.run = $3"},
	{"Africa/Monrovia", "call copy_#($1, $2, $3)"},
}

// runs returns the indexes in copyRuns for the k-th type. By default, only types that a zone may affect have all.
func (g generated) runs(k int) []int {
	if *roundTripFull || strings.Contains(g.name, "date") || strings.Contains(g.name, "time") {
		return []int{0, 1, 2, 3}
	}
	return []int{k % len(copyRuns)}
}

// What the service reads, the producer writes back so that the server finds it equal. Only ambiguous text may fail instead, and is
// written back exactly once its expression states the encoding. The server's own client fills and compares the tables.
func TestRoundTrip(t *testing.T) {
	if job := os.Getenv(copyJobVariable); job != "" {
		runCopyJob(t, job)
		return
	}
	eachOfThree(t, func(t *testing.T, s *server, _ func(string) string) {
		types := slices.Concat(generatedInAll, generatedInMySQL)
		if s.isPostgres() {
			types = slices.Concat(generatedInAll, generatedInPostgres)
		}
		fillOriginals(t, s, types)
		for run, form := range copyRuns {
			job := copyJob{URL: s.url, Statement: s.marks(form.statement), Run: run, Times: "utc", Explicit: map[int]string{}}
			if s.isPostgres() && run%3 == 0 {
				job.Times = "local"
			}
			for k, typ := range types {
				if slices.Contains(typ.runs(k), run) {
					job.Explicit[k] = typ.explicit
				}
			}
			text, err := json.Marshal(job)
			must(t, err)
			child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestRoundTrip$")
			child.Env = append(os.Environ(), "TZ="+form.zone, copyJobVariable+"="+string(text))
			if out, err := child.CombinedOutput(); err != nil {
				t.Errorf("seed %d, %s: %v\n%.3000s", *roundTripSeed, form.statement, err, out)
			}
		}
		compareCopies(t, s, types)
		t.Logf("%d types, %d values of each, %d zones", len(types), *roundTripRows, len(copyRuns))
	})
}

func fillOriginals(t *testing.T, s *server, types []generated) {
	t.Helper()
	var columns, procedures []string
	for k, typ := range types {
		columns = append(columns, fmt.Sprintf("c%d %s null", k, typ.name))
		body := fmt.Sprintf("insert into copies (c%d, id, run, k) values (v, i, r, %[1]d)", k)
		if s.isPostgres() {
			body = "language sql as '" + body + "'"
		}
		procedures = append(procedures, fmt.Sprintf("drop procedure if exists copy_%d; create procedure copy_%[1]d(v %s, i int, r int) %s", k, typ.name, body))
	}
	s.ask(t, fmt.Sprintf("drop table if exists originals, copies; create table originals (id int, %s); create table copies (id int, run int, k int, %[1]s); %s",
		strings.Join(columns, ", "), strings.Join(procedures, "; ")))
	random := rand.New(rand.NewPCG(*roundTripSeed, 83))
	var inserts []string
	for id := range *roundTripRows {
		values := []string{fmt.Sprint(id)}
		for _, typ := range types {
			switch {
			case id < len(typ.edges):
				values = append(values, typ.edges[id])
			case typ.random != nil && id < *roundTripRows-1:
				values = append(values, typ.random(random))
			default:
				values = append(values, "null")
			}
		}
		inserts = append(inserts, "insert into originals values ("+strings.Join(values, ", ")+")")
	}
	for chunk := range slices.Chunk(inserts, 24) { // an argument of a program has a limit
		s.ask(t, strings.Join(chunk, "; "))
	}
	s.ask(t, "insert into copies (id, run, k) select id, 2, -1 from originals") // for the update
}

func compareCopies(t *testing.T, s *server, types []generated) {
	t.Helper()
	var queries []string
	for k, typ := range types {
		show, same := "hex(concat(%s.c%d))", " <=> "
		switch {
		case s.isPostgres() && typ.name == "json":
			show, same = "%s.c%d::jsonb::text", " is not distinct from "
		case s.isPostgres():
			show, same = "%s.c%d::text", " is not distinct from "
		case typ.name == "float4": // its text has six digits
			show = "(%s.c%d + 0e0)"
		}
		var runs []string
		for _, run := range typ.runs(k) {
			runs = append(runs, fmt.Sprintf("select %d as run", run))
		}
		original, copied := fmt.Sprintf(show, "o", k), fmt.Sprintf(show, "d", k)
		queries = append(queries, fmt.Sprintf("select concat_ws(' ', 'column %d row', o.id, 'run', r.run, %s, 'became', %s) from originals o "+
			"cross join (%[5]s) r left join copies d on d.id = o.id and d.run = r.run and d.k in (%[1]d, -1) where d.id is null or not (%[2]s%[4]s%[3]s)",
			k, original, copied, same, strings.Join(runs, " union ")))
	}
	if differences := strings.TrimSpace(s.ask(t, strings.Join(queries, "; "))); differences != "" {
		t.Errorf("seed %d:\n%.3000s", *roundTripSeed, differences)
	}
}

func runCopyJob(t *testing.T, text string) {
	t.Helper()
	var job copyJob
	must(t, json.Unmarshal([]byte(text), &job))
	common := []string{"url: " + job.URL, "times: " + job.Times, "if-ambiguous: fail", "connections: 1"}
	var rows []map[string]json.RawMessage
	read := process(t, lookup(t, append(common, "statement: select * from originals")...), "{}")[0]
	if err := json.Unmarshal([]byte(read), &rows); err != nil {
		t.Fatal(read)
	}
	for k, explicit := range job.Explicit {
		t.Run(fmt.Sprint("column ", k), func(t *testing.T) {
			options := func(value string) []string {
				return slices.Concat(common, []string{
					fmt.Sprintf("statement: %q", strings.ReplaceAll(job.Statement, "#", fmt.Sprint(k))), "own-tables: false",
					fmt.Sprintf("values: [%q, this.id, '%d']", value, job.Run),
				})
			}
			var parts []string
			for _, row := range rows {
				parts = append(parts, fmt.Sprintf(`{"id":%s,"v":%s}`, row["id"], row[fmt.Sprint("c", k)]))
			}
			plain := producer(t, options("this.v")...)
			if explicit == "" {
				must(t, plain.Produce(t.Context(), batch("m", "", parts...)))
				return
			}
			stated := producer(t, options(explicit)...)
			for _, part := range parts {
				err := plain.Produce(t.Context(), batch("m", "", part))
				if component.IsContent(err) {
					err = stated.Produce(t.Context(), batch("m", "", part))
				}
				must(t, err)
			}
		})
	}
}
