package components_test

import "regexp"

// serviceSample is a configuration of a service, and content that it takes. In the content # stands for a number, and in the options URL for
// a server that echoes.
type serviceSample struct {
	options, content string
	// program is one that has to be installed.
	program string
}

const (
	sampleDocument = `{"n":#,"text":"Müller #","list":[3,#,2],"object":{"a":{"b":[#]}},"csv":"a,b\n#,x\n","xml":"<o id='#'><q>#</q><q>2</q></o>"}`
	sampleXML      = `<o id="#"><q>#</q><q>2</q></o>`
	sampleStep     = `[{mapping: 'root.n = this.n + 1'}]`
	sampleBranch   = `{request_map: 'root.n = this.n', processors: ` + sampleStep + `, result_map: 'root.next = this.n'}`

	sampleResources = `
cache_resources: [{label: c, memory: {}}]
rate_limit_resources: [{label: r, local: {count: 1000000}}]
processor_resources: [{label: p, mapping: 'root.n = this.n + 1'}]`
)

// sampleFiles are in the folder of the adapter.
var sampleFiles = map[string]string{
	"order.xsd": `<schema xmlns="http://www.w3.org/2001/XMLSchema"><element name="o"/></schema>`,
	"order.xsl": `<stylesheet version="1.0" xmlns="http://www.w3.org/1999/XSL/Transform"><output method="text"/><param name="size"/>
<template match="/"><value-of select="concat(sum(//q), '/', $size)"/></template></stylesheet>`,
}

// servicesWithoutSample has the reason for each service that TestServicesConcurrently leaves out.
var servicesWithoutSample = map[string]string{
	"crash":       "it ends the process",
	"pgp_decrypt": "it needs keys; package pgp tests it",
	"pgp_encrypt": "it needs keys; package pgp tests it",
	"pgp_sign":    "it needs keys; package pgp tests it",
	"pgp_verify":  "it needs keys; package pgp tests it",
	"produce":     "it writes to a receiver; its own tests cover it",
	"sql":         "it needs a database server; package database tests it",
	"xlsx":        "its input is binary; a sample of processors has it",
}

func onJSON(options ...string) (samples []serviceSample) {
	for _, text := range options {
		samples = append(samples, serviceSample{options: text, content: sampleDocument})
	}
	return samples
}

var serviceSamples = map[string][]serviceSample{
	"archive":        onJSON(`{format: json_array}`, `{format: lines}`, `{format: binary}`),
	"benchmark":      onJSON(`{interval: 1h}`),
	"bloblang":       onJSON(`root = this.list.sort()`),
	"bounds_check":   onJSON(`{}`),
	"branch":         onJSON(sampleBranch),
	"cache":          onJSON(`{resource: c, operator: set, key: '${! this.n }', value: '${! this.text }'}`),
	"cached":         onJSON(`{cache: c, key: 'cached ${! this.n }', processors: ` + sampleStep + `}`),
	"catch":          onJSON(sampleStep),
	"charset":        {{options: `{from: windows-1252, to: utf-16}`, content: "M\xfcller #"}, {options: `{to: shift_jis}`, content: "注文 #"}},
	"command":        {{options: `{name: cat}`, content: "#", program: "cat"}},
	"compress":       onJSON(`{algorithm: gzip}`, `{algorithm: snappy}`),
	"csv":            {{options: `{numbers: [b]}`, content: "a,b\nx,#\ny,2\n"}},
	"decompress":     {{options: `{algorithm: snappy}`, content: "\x02\x04ab"}},
	"dedupe":         onJSON(`{cache: c, key: '${! uuid_v4() }'}`),
	"for_each":       onJSON(sampleStep),
	"format_csv":     {{options: `{}`, content: `[{"a":#,"b":"x"},{"a":2,"b":"y"}]`}},
	"fixed":          {{options: `{layouts: [{fields: [{name: a, width: 9, align: left, decimals: 0}]}], short-lines: fill}`, content: "#\n2\n"}},
	"format_fixed":   {{options: `{layouts: [{fields: [{name: a, width: 9}]}], count: bytes, charset: shift_jis}`, content: `{"a":"注 #"}`}},
	"format_xlsx":    {{options: `{}`, content: `[{"a":#,"b":"x"},{"a":2,"b":"y"}]`}},
	"grok":           {{options: `{expressions: ['%{WORD:word} %{INT:n:int}']}`, content: "order #"}},
	"group_by":       onJSON(`[{check: this.n > 1, processors: ` + sampleStep + `}]`),
	"group_by_value": onJSON(`{value: '${! this.n + batch_index() }'}`),
	"http":           onJSON(`{url: 'URL/${! this.n }', verb: POST}`),
	"insert_part":    onJSON(`{content: '${! this.n }'}`),
	"javascript":     onJSON(`{code: 'message.addMetadata("n", JSON.parse(message.getContent()).n)'}`),
	"jolt":           onJSON(`{spec: '[{"operation": "default", "spec": {"more": [1]}}, {"operation": "shift", "spec": {"more|n": "all"}}]'}`),
	"memory_cache":   onJSON(`{name: c, operation: set, key: '${! this.n }', max-entries: 3}`),
	"message_id":     onJSON(`{}`),
	"subflow":        onJSON(`{split_mapping: 'content().json_path("$.list").json_items()', processors: [{noop: {}}], join_mapping: 'root = @subflow_results.length()'}`),
	"jmespath":       onJSON(`{query: 'sort(list)'}`, `{query: 'sort_by([{a: n}, {a: list[0]}], &a)'}`, "{query: 'merge(`{\"a\": 1}`, object)'}"),
	"jq":             onJSON(`{query: '.list | sort'}`, `{query: '.text | test("r [12]")'}`, `{query: '{a: {b: 1}} * .object | .c = [1, 2]'}`),
	"json_schema":    onJSON(`{schema: '{"required": ["n"], "properties": {"text": {"pattern": "^M"}}}'}`),
	"log":            onJSON(`{message: '${! this.n }', fields_mapping: 'root.text = this.text'}`),
	"mapping":        onJSON(`root = this.object.merge(this.object)`),
	"metric":         onJSON(`{type: counter_by, name: orders, value: '${! this.n }', labels: {text: '${! this.text }'}}`),
	"mutation":       onJSON(`root.object.a.c = this.n`),
	"noop":           onJSON(`{}`),
	"parallel":       onJSON(`{processors: ` + sampleStep + `}`),
	"parse_log": {
		{options: `{format: syslog_rfc5424}`, content: `<42>4 2049-10-11T22:14:15.003Z host app # 2 - order #`},
		{options: `{format: syslog_rfc3164, default_year: "2020"}`, content: `<28>Dec  2 16:49:23 host app[#]: order #`},
	},
	"processors": append(onJSON(sampleStep, `[{compress: {algorithm: gzip}}, {decompress: {algorithm: gzip}}]`,
		`[{mapping: 'root.number = this.n'}, {format_xlsx: {}}, {xlsx: {}}]`,
		`[{archive: {format: zip}}, {unarchive: {format: zip}}, {mapping: 'meta = deleted()'}]`),
		// Later steps must not change a constant of an earlier one.
		onJSON(`[{mapping: 'root = {"a": {"b": [1]}}'}, {mutation: 'root.a.b = this.a.b.append(2)'}]`,
			`[{jq: {query: '{a: {b: [1]}}'}}, {mutation: 'root.a.b = this.a.b.append(2)'}]`,
			"[{jmespath: {query: '`{\"a\": {\"b\": [1]}}`'}}, {mutation: 'root.a.b = this.a.b.append(2)'}]")...),
	"rate_limit":    onJSON(`{resource: r}`),
	"reply":         onJSON(`{status: 202, body: '${! this.n }'}`),
	"resource":      onJSON(`p`),
	"retry":         onJSON(`{processors: [{mapping: root = this.n}]}`),
	"select_parts":  onJSON(`{parts: [1]}`),
	"sleep":         onJSON(`{duration: '${! this.n }ns'}`),
	"split":         onJSON(`{}`),
	"subprocess":    {{options: `{name: cat}`, content: "#", program: "cat"}},
	"switch":        onJSON(`[{check: this.n > 1, processors: ` + sampleStep + `}]`),
	"sync_response": onJSON(`{}`),
	"try":           onJSON(sampleStep),
	"unarchive":     {{options: `{format: json_array}`, content: `[#, {"a": #}]`}, {options: `{format: csv}`, content: "a,b\n#,2\n"}},
	"while":         onJSON(`{check: this.n < 24, processors: ` + sampleStep + `}`),
	"workflow":      onJSON(`{branches: {one: ` + sampleBranch + `}}`),
	"xml": {
		{options: `{operator: to_json}`, content: sampleXML},
		{options: `{operator: split, path: '//q[. > 1]'}`, content: sampleXML},
		{options: `{operator: to_json, form: ordered}`, content: sampleXML},
		{options: `{operator: from_json}`, content: `{"o": {"q": [#, 2]}}`},
	},
	"xsd":  {{options: `{schema: order.xsd}`, content: sampleXML, program: "xmllint"}},
	"xslt": {{options: `{stylesheet: order.xsl, parameters: {size: '${! content().length() }'}}`, content: sampleXML, program: "xsltproc"}},
}

// varyingResult matches mappings that give another result each time.
var varyingResult = regexp.MustCompile(`\b(now|timestamp_unix\w*|uuid_v[47]|nanoid|ksuid|random_int|count|counter)\(`)

// mappingSamples are expressions about sampleDocument, for the functions and methods that have no example in their documentation, and for
// those that could change a constant.
var mappingSamples = map[string][]string{
	"error_source_path":           {`error_source_path().or("none")`},
	"calculate":                   {`calculate("$1 * 1.5", this.n)`},
	"plus":                        {`this.n.plus(0.1)`},
	"minus":                       {`this.n.minus(0.1)`},
	"times":                       {`this.n.times(1.5)`},
	"divided_by":                  {`this.n.divided_by(3, 2)`},
	"round_to":                    {`this.n.round_to(2)`},
	"sum_exact":                   {`[this.n, 0.1].sum_exact()`},
	"decode_mime_base64":          {`this.text.encode("base64").decode_mime_base64()`},
	"encode_mime_base64":          {`content().encode_mime_base64()`},
	"json_fields":                 {`content().json_fields()`},
	"json_items":                  {`content().json_items()`},
	"json_keys":                   {`content().json_keys()`},
	"json_path":                   {`content().json_path("$.list[*]")`},
	"json_rows_to_xml":            {`[{"n": this.n}].format_json().json_rows_to_xml("rows", "row")`},
	"json_to_plain_xml":           {`{"n": this.n}.format_json().json_to_plain_xml("o")`},
	"plain_xml_to_json":           {`this.xml.plain_xml_to_json("o")`},
	"re_replace_first":            {`this.text.re_replace_first(".", "x")`},
	"sha384":                      {`content().sha384().encode("hex")`},
	"from_charset":                {`content().from_charset("ISO-8859-1").string()`},
	"to_charset":                  {`content().to_charset("UTF-16BE").encode("hex")`},
	"split_lines":                 {`content().split_lines(1)`},
	"ts_format_pattern":           {`this.n.number().ts_format_pattern("yyyy-MM-dd ss", "UTC")`},
	"ts_parse_pattern":            {`"2021".ts_parse_pattern("yyyy", "UTC")`},
	"xml_append":                  {`"<a/>".xml_append("/a/b", ["<n>%v</n>".format(this.n)])`},
	"xpath_xml":                   {`"<a><n>%v</n></a>".format(this.n).xpath_xml("/a/n")`},
	"yaml_to_json":                {`"n: %v".format(this.n).yaml_to_json()`},
	"append":                      {`[1, 2, 3].append(this.n)`, `[1, 2, 3].slice(0, 1).append(this.n)`},
	"assign":                      {`{"a": {"c": 1}}.assign(this.object)`, `this.object.assign({"d": {"e": 1}}).assign({"d": this.object.a})`},
	"bool":                        {`this.n.bool()`},
	"bytes":                       {`this.text.bytes()`, `bytes(this.n)`},
	"capitalize":                  {`this.text.capitalize()`},
	"collapse":                    {`this.object.collapse()`},
	"compress":                    {`this.text.compress("gzip")`},
	"concat":                      {`[1, 2, 3].slice(0, 1).concat(this.list)`},
	"decompress":                  {`this.text.compress("gzip").decompress("gzip")`},
	"decrypt_aes":                 {`this.text.decrypt_aes("ctr", "0123456789abcdef", "0123456789abcdef")`},
	"encrypt_aes":                 {`this.text.encrypt_aes("ctr", "0123456789abcdef", "0123456789abcdef")`},
	"enumerated":                  {`this.list.enumerated()`},
	"explode":                     {`this.explode("list")`},
	"file":                        {`file("samples_test.go", true).length()`},
	"file_rel":                    {`file_rel("samples_test.go", true).length()`},
	"format":                      {`"%v: %s".format(this.n, this.text)`},
	"format_csv":                  {`this.csv.parse_csv().format_csv()`},
	"format_json":                 {`this.format_json()`},
	"format_timestamp":            {`this.n.format_timestamp(tz: "UTC")`},
	"format_timestamp_strftime":   {`this.n.format_timestamp_strftime("%Y %S", "UTC")`},
	"format_timestamp_unix":       {`this.n.format_timestamp_unix()`},
	"format_timestamp_unix_micro": {`this.n.format_timestamp_unix_micro()`},
	"format_timestamp_unix_milli": {`this.n.format_timestamp_unix_milli()`},
	"format_timestamp_unix_nano":  {`this.n.format_timestamp_unix_nano()`},
	"format_xml":                  {`this.xml.parse_xml().format_xml()`},
	"format_yaml":                 {`this.format_yaml()`},
	"from":                        {`json("n").from(0)`},
	"from_all":                    {`json("n").from_all()`},
	"infer_schema":                {`{"t": this.text}.infer_schema()`},
	"join":                        {`[this.text, "x"].join(",")`},
	"key_values":                  {`this.object.key_values()`},
	"lowercase":                   {`this.text.lowercase()`},
	"map":                         {`this.object.map(this.a)`},
	"max":                         {`this.list.max()`},
	"merge":                       {`{"a": {"b": [1]}}.merge(this.object)`, `[1, 2, 3].slice(0, 1).merge(this.n)`, `this.object.merge({"d": {"b": [1]}}).merge({"d": this.object.a})`},
	"min":                         {`this.list.min()`},
	"nanoid":                      {`nanoid(this.n)`},
	"not":                         {`(this.n > 1).not()`},
	"nothing":                     {`if this.n > 1 { nothing() } else { 1 }`},
	"number":                      {`this.n.string().number()`},
	"parse_csv":                   {`this.csv.parse_csv()`},
	"parse_json":                  {`content().parse_json()`},
	"parse_timestamp":             {`"2020".parse_timestamp("2006")`},
	"parse_timestamp_strptime":    {`"2020".parse_timestamp_strptime("%Y")`},
	"parse_xml":                   {`this.xml.parse_xml()`},
	"parse_yaml":                  {`content().parse_yaml()`},
	"range":                       {`range(0, this.n)`},
	"re_find_all":                 {`this.text.re_find_all("[0-9]")`},
	"re_find_all_object":          {`this.text.re_find_all_object("(?P<n>[0-9])")`},
	"re_find_all_submatch":        {`this.text.re_find_all_submatch("r ([0-9])")`},
	"re_replace":                  {`this.text.re_replace("l+", "x")`},
	"re_replace_all":              {`this.text.re_replace_all("l+", "x")`},
	"repeat":                      {`this.text.repeat(2)`},
	"replace":                     {`this.text.replace("l", "x")`},
	"replace_all":                 {`this.text.replace_all("l", "x")`},
	"replace_all_many":            {`this.text.replace_all_many(["l", "x"])`},
	"replace_many":                {`this.text.replace_many(["l", "x"])`},
	"reverse":                     {`this.text.reverse()`},
	"sort":                        {`this.list.sort()`, `this.list.sort(p -> p.left > p.right)`},
	"sort_by":                     {`this.list.sort_by(n -> 0 - n)`},
	"split":                       {`this.text.split(" ")`},
	"squash":                      {`[{"a": {"b": [1]}}, this.object].squash()`},
	"string":                      {`this.object.string()`},
	"sum":                         {`this.list.sum()`},
	"timestamp":                   {`this.n.timestamp()`},
	"ts_add_iso8601":              {`this.n.ts_add_iso8601("P1D")`},
	"ts_round":                    {`this.n.ts_round(60000000000)`},
	"ts_parse":                    {`"2020".ts_parse("2006")`},
	"ts_strptime":                 {`"2020".ts_strptime("%Y")`},
	"ts_sub_iso8601":              {`this.n.ts_sub_iso8601("P1D")`},
	"understudy_checked":          {`this.understudy_checked()`},
	"unique":                      {`this.list.unique()`, `this.list.unique(n -> n % 2)`},
	"unquote":                     {`this.text.quote().unquote()`},
	"uppercase":                   {`this.text.uppercase()`},
	"uuid_v5":                     {`this.text.uuid_v5()`, `this.text.uuid_v5("77f836b7-9f61-46c0-851e-9b6ca3535e69")`},
	"var":                         {`[var("none").catch(this.n)]`},
	"xpath":                       {`this.xml.xpath("//q > 2")`, `this.xml.xpath("sum(//q)")`},
	"xpath_all":                   {`this.xml.xpath_all("//q[. > 1]")`},

	// Package exact.
	"abs":                {`this.n.abs()`},
	"bitwise_and":        {`this.n.bitwise_and(2)`},
	"bitwise_or":         {`this.n.bitwise_or(2)`},
	"bitwise_xor":        {`this.n.bitwise_xor(2)`},
	"ceil":               {`this.n.ceil()`},
	"contains":           {`this.list.contains(this.n)`},
	"find":               {`this.list.find(this.n)`},
	"find_all":           {`this.list.find_all(this.n)`},
	"floor":              {`this.n.floor()`},
	"index_of":           {`this.text.index_of("r")`},
	"int16":              {`this.n.int16()`},
	"int32":              {`this.n.int32()`},
	"int64":              {`this.n.int64()`},
	"int8":               {`this.n.int8()`},
	"length":             {`this.text.length()`},
	"operator_result":    {`[this.n.understudy_operand(), 0.1.understudy_operand()].operator_result("push push times")`},
	"pow":                {`this.n.pow(2)`},
	"round":              {`this.n.round()`},
	"slice":              {`this.text.slice(3)`},
	"slice_columns":      {`this.text.slice_columns(3, 9)`},
	"ts_sub":             {`this.n.ts_sub(2)`},
	"ts_unix_micro":      {`this.n.ts_unix_micro()`},
	"ts_unix_milli":      {`this.n.ts_unix_milli()`},
	"ts_unix_nano":       {`this.n.ts_unix_nano()`},
	"uint16":             {`this.n.uint16()`},
	"uint32":             {`this.n.uint32()`},
	"uint64":             {`this.n.uint64()`},
	"uint8":              {`this.n.uint8()`},
	"understudy_column":  {`this.understudy_column("N", false).N`},
	"understudy_file":    {`understudy_file("samples_test.go", true).length()`},
	"understudy_digits":  {`understudy_digits("n")`},
	"understudy_items":   {`this.list.understudy_items()`},
	"understudy_list":    {`this.list.understudy_list()`},
	"understudy_operand": {`[this.n.understudy_operand(), 0.1.understudy_operand()].operator_result("push push times")`},
	"understudy_plain":   {`this.n.understudy_plain()`},
	"index_of_column":    {`this.text.index_of_column("r")`},
	"understudy_whole":   {`this.n.floor().understudy_whole()`},
	"understudy_period":  {`this.text.understudy_period()`},
	"understudy_pattern": {`this.n.understudy_pattern().catch(0)`},
	"understudy_seconds": {`this.n.understudy_seconds()`},
}
