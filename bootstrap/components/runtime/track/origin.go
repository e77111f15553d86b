package track

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// origin reads where a message came from, in the metadata that its consumer has set.
type origin func(ports.Batch) (file, source string)

// field is a piece of a source: a label, and the metadata whose value follows it.
type field struct{ label, meta string }

// sources describes the messages of servers. A row counts if its first field has a value.
var sources = [][]field{
	{{"topic ", "kafka_topic"}, {", partition ", "kafka_partition"}, {", offset ", "kafka_offset"}},
	{{"stream ", "jetstream_stream"}, {", subject ", "jetstream_subject"}, {", sequence ", "jetstream_sequence"}},
	{{"queue ", "amqp_queue"}, {", message id ", "amqp_message_id"}},
	{{"topic ", "amqp_topic"}, {", message id ", "amqp_message_id"}},
	{{"table ", "sql_table"}, {", key ", "sql_key"}},
	{{"scheduled for ", "cron_scheduled"}},
}

// originOf returns the origin for a type of consumer. Senders can set any metadata through headers, so a built-in type is read only by
// the names that it sets itself.
func originOf(consumerType string) origin {
	switch consumerType {
	case "fs", "sftp", "ftp", "s3":
		return fromFile
	case "http", "http_server":
		return fromRequest
	case "generate":
		return func(ports.Batch) (string, string) { return "", "" }
	}
	var rows [][]field
	for _, row := range sources {
		if strings.HasPrefix(row[0].meta, consumerType+"_") {
			rows = append(rows, row)
		}
	}
	if len(rows) > 0 {
		return func(b ports.Batch) (string, string) { return "", describe(b, rows) }
	}
	return func(b ports.Batch) (file, source string) {
		if file, source = fromFile(b); source == "" {
			source = describe(b, sources)
		}
		return file, source
	}
}

func fromFile(b ports.Batch) (file, source string) {
	if source = cmp.Or(b.Meta("fs_path"), b.Meta("path")); source != "" {
		file = filepath.Base(source)
	}
	file = cmp.Or(b.Meta("fs_name"), file)
	return file, cmp.Or(source, file)
}

func fromRequest(b ports.Batch) (file, source string) {
	const metaPath = "http_server_request_path"
	source = b.Meta("http_server_verb")
	if !message.HasCredential(b, metaPath) {
		source += " " + b.Meta(metaPath)
	}
	source += describe(b, [][]field{{{" from ", "http_server_remote_ip"}}})
	return b.Meta("http_server_part_filename"), strings.TrimSpace(source)
}

func describe(b ports.Batch, rows [][]field) string {
	for _, row := range rows {
		var text strings.Builder
		for i, f := range row {
			if value := b.Meta(f.meta); value != "" {
				text.WriteString(f.label)
				text.WriteString(value)
			} else if i == 0 {
				break
			}
		}
		if text.Len() > 0 {
			return text.String()
		}
	}
	return ""
}
