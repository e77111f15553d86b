package jobs_test

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// job is a workflow that reads one file.
type job struct {
	name    string
	records int
	input   input
	// each makes a message of each line of the file.
	each bool
	// services are the elements of a YAML list. The paths in them are relative to the folder of the node.
	services string
	// producer writes below OUT. By default, each message becomes a file or, with each, a line.
	producer string
	// copies is how often the producer writes each record, if not once.
	copies int
	decode decoder
	agent  bool
	// baseline is nil for a job without a common tool.
	baseline baseline
}

func mapping(code string) string { return "{mapping: '" + code + "'}" }

const (
	reshape   = `{mapping: 'root = {"code": this.sku, "count": this.quantity + 1}'}`
	split     = "{unarchive: {format: json_array}}"
	toLines   = "{file: {path: OUT/lines}}"
	jqReshape = "map({code: .sku, count: (.quantity + 1)})"

	script     = "const f = r => ({code: r.sku, count: r.quantity + 1}), each = t => JSON.stringify([JSON.parse(t)].flat().map(f));"
	javascript = "{javascript: {timeout: 5m, code: '" + script + " message.setContent(each(message.getContent()))'}}"
	nodeScript = script + `console.log(fs.readFileSync("input", "utf8").trim().split("\n").map(each).join())`

	xslt = "{xslt: {stylesheet: config/orders.xsl}}"
	xsd  = "{xsd: {schema: config/orders.xsd}}"
)

// mappingJobs have Benthos as their baseline.
var mappingJobs = []job{
	{name: "map_each", records: 50_000, input: jsonArray, services: mapping(`root = this.map_each(r -> {"code": r.sku, "count": r.quantity + 1})`)},
	{name: "sort", records: 50_000, input: jsonArray, services: mapping("root = this.sort_by(r -> r.price)")},
	{name: "decimals", records: 50_000, input: jsonArray, services: mapping("root = this.map_each(r -> [r.sku, (r.price * r.quantity * 119).round() / 100])")},
	{
		name: "dates", records: 50_000, input: jsonArray,
		services: mapping(`root = this.map_each(r -> [r.sku, r.day.ts_strptime("%F").ts_strftime("%d.%m.%Y", "Europe/Berlin")])`),
	},
	{name: "group-parts", records: 10_000, input: jsonArray, services: split + ", {group_by_value: {value: '${! this.customer }'}}, {archive: {format: json_array}}"},
	{name: "jq", records: 50_000, input: jsonArray, services: "{jq: {query: '" + jqReshape + "'}}"},
	{name: "json_schema", records: 30_000, input: jsonArray, services: "{json_schema: {schema_path: 'file://./config/orders.json'}}"},
	{name: "gzip", records: 300_000, input: csvRows, services: "{compress: {algorithm: gzip}}", decode: gunzip},
	{name: "split", records: 10_000, input: jsonArray, services: split + ", " + reshape, producer: toLines},
	{name: "mapping-each", records: 10_000, input: jsonLines, each: true, services: reshape},
}

var otherJobs = []job{
	{name: "agent-each", records: 10_000, input: jsonLines, each: true, services: reshape, agent: true},
	{
		name: "switch-each", records: 10_000, input: jsonLines, each: true,
		producer: "{switch: {cases: [{check: this.quantity > 4, output: {file: {path: OUT/a}}}, {output: {file: {path: OUT/b}}}]}}",
		baseline: benthos("", "{switch: {cases: [{check: this.quantity > 4, output: {stdout: {}}}, {output: {stdout: {}}}]}}"),
	},
	{
		name: "all-each", records: 10_000, input: jsonLines, each: true, producer: "{all: [{file: {path: OUT/a}}, {file: {path: OUT/b}}]}", copies: 2,
		baseline: benthos("", "{broker: {pattern: fan_out_sequential, outputs: [{stdout: {}}, {stdout: {}}]}}"),
	},
	{name: "csv", records: 50_000, input: csvRows, services: "{csv: {}}", baseline: benthos(mapping("root = content().parse_csv()"), toStdout)},
	{name: "group_by", records: 50_000, input: jsonArray, services: mapping("root = this.group_by(r -> r.customer)"), baseline: tool("jq", "-c", "group_by(.customer)", "input")},
	{
		name: "jolt", records: 50_000, input: jsonArray, baseline: tool("jq", "-c", "map({code: .sku, count: .quantity})", "input"),
		services: `{jolt: {spec: '[{"operation": "shift", "spec": {"*": {"sku": "[&1].code", "quantity": "[&1].count"}}}]'}}`,
	},
	{name: "javascript", records: 20_000, input: jsonArray, services: javascript, baseline: tool("node", "-e", nodeScript)},
	{name: "javascript-each", records: 10_000, input: jsonLines, each: true, services: javascript, baseline: tool("node", "-e", nodeScript)},
	{
		name: "xpath", records: 30_000, input: xmlOrders, services: mapping(`root = content().xpath_all("//order[quantity > 0]/sku")`),
		baseline: tool("xmllint", "--xpath", "//order[quantity > 0]/sku", "input"),
	},
	{
		name: "split-xml", records: 10_000, input: xmlOrders, services: "{xml: {operator: split, path: /orders/order}}", producer: toLines,
		baseline: tool("xmllint", "--xpath", "/orders/order", "input"),
	},
	{name: "xslt", records: 30_000, input: xmlOrders, services: xslt, baseline: tool("xsltproc", "config/orders.xsl", "input")},
	{name: "xslt-each", records: 3000, input: xmlLines, each: true, services: xslt, baseline: toolWithFileForEachLine("xsltproc", "config/orders.xsl")},
	{name: "xsd", records: 30_000, input: xmlOrders, services: xsd, baseline: tool("xmllint", "--schema", "config/orders.xsd", "input")},
	{name: "xsd-each", records: 3000, input: xmlLines, each: true, services: xsd, baseline: toolWithFileForEachLine("xmllint", "--schema", "config/orders.xsd")},
	{
		name: "pgp_encrypt", records: 300_000, input: csvRows, services: "{pgp_encrypt: {key-file: config/public.pgp}}", decode: decrypt,
		baseline: tool("gpg", "--homedir=.", "--batch", "--no-autostart", "--recipient-file=config/public.pgp", "-z0", "--output=-", "--encrypt", "input"),
	},
	{name: "pgp_decrypt", records: 300_000, input: encryptedRows, services: "{pgp_decrypt: {key-file: config/private.pgp}}"},
	{name: "copy", records: 300_000, input: csvRows},
	{name: "xml", records: 30_000, input: xmlOrders, services: "{xml: {operator: to_json}}"},
	{name: "format_csv", records: 50_000, input: jsonArray, services: "{format_csv: {}}"},
	{name: "xlsx", records: 20_000, input: workbook, services: "{xlsx: {}}"},
	{name: "format_xlsx", records: 20_000, input: jsonArray, services: "{format_xlsx: {}}", decode: cells},
	{
		name: "fixed", records: 100_000, input: fixedRows,
		services: "{fixed: {layouts: [{fields: [{name: sku, width: 10}, {name: customer, width: 8}, {name: price, width: 7, decimals: 2}]}]}}",
	},
	{name: "edi", records: 20_000, input: edifact, services: "{edi: {loops: [LIN]}}"},
	{name: "hl7", records: 10_000, input: hl7Result, services: "{hl7: {}}, {format_hl7: {}}"},
	{
		name: "avro", records: 20_000, input: jsonArray,
		services: split + ", {format_avro: {schema: config/order.avsc}}, {avro: {schema: config/order.avsc}}, {archive: {format: lines}}",
	},
}

// BenchmarkJobs reports the processor time of a node with its plugins and workers for one file. Run it with -benchtime=1x.
func BenchmarkJobs(b *testing.B) {
	programs := buildPrograms(b)
	run := func(j job) {
		b.Run(j.name, func(b *testing.B) {
			n := startNode(b, programs, j, "")
			n.deliver(j.input(b, 1)) // the first message starts workers
			file := j.input(b, j.records)
			ours := n.measure(func() { n.deliver(file) })
			j.checkOutputs(b, 1+j.records, n.outputs()...)
			report(b, j.records, ours)
			if j.baseline != nil {
				b.ReportMetric(milliseconds(j.measureBaseline(b, programs, n.Dir)), "baseline-ms")
			}
		})
	}
	for _, j := range mappingJobs {
		j.baseline = benthos(j.services, toStdout)
		run(j)
	}
	for _, j := range otherJobs {
		run(j)
	}
}

// BenchmarkCommands reports the processor time of a command and of its node, which has handled many messages. Run it with -benchtime=1x.
func BenchmarkCommands(b *testing.B) {
	programs := buildPrograms(b)
	const sku = marker + "-000000"
	for _, c := range []struct {
		name, services string
		records        int
		args           []string
		// want must be in what the command prints.
		want string
	}{
		{name: "history", records: 30_000, args: []string{"history", sku}, want: sku},
		{name: "failed", records: 3000, services: mapping(`root = throw("no such article")`), args: []string{"failed", "list", "-o", "json"}, want: "no such article"},
		{name: "backup", records: 30_000, args: []string{"backup", "copy"}, want: "30000 finished ids"},
	} {
		b.Run(c.name, func(b *testing.B) {
			n := startNode(b, programs, job{each: true, services: c.services}, "track: {sku: this.sku},")
			n.deliver(jsonLines(b, c.records))
			var printed []byte
			var ofCommand time.Duration
			ofNode := n.measure(func() { printed, ofCommand = runProgram(b, n.Dir, append([]string{programs.Bootstrap}, c.args...)) })
			if !strings.Contains(string(printed), c.want) {
				b.Fatalf("the output lacks %q: %.300s", c.want, printed)
			}
			report(b, c.records, ofNode+ofCommand)
		})
	}
}

func report(b *testing.B, records int, used time.Duration) {
	b.ReportMetric(0, "ns/op") // the duration of the whole run means nothing
	b.ReportMetric(float64(records), "records")
	b.ReportMetric(milliseconds(used), "ms")
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// workflow returns the job as a YAML object. settings are further fields, each with its comma.
func (j job) workflow(in, out, settings string) string {
	records, producer := "", "{fs: {directory: OUT}}"
	if j.each {
		records, producer = ", records: lines", toLines
	}
	return fmt.Sprintf("{id: job, %s consumer: {fs: {directory: %q, quiet: 0%s}}, services: [%s], producer: %s, on-error: store}",
		settings, in, records, j.services, strings.ReplaceAll(cmp.Or(j.producer, producer), "OUT", out))
}

func writeFile(b *testing.B, path string, content []byte) {
	b.Helper()
	must(b, os.WriteFile(path, content, 0o600))
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
