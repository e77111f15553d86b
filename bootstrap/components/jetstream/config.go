package jetstream

import (
	"log/slog"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/document"
	"github.com/understudy-ha/understudy/bootstrap/components/guard"
)

// StreamConfig says which stream a component works with.
type StreamConfig struct {
	// Name is the stream's.
	Name string
	// Create makes the stream if it is missing, from the rest.
	Create bool
	// Subjects, Storage, Retention and Replicas are what it is made with. Replicas 0 is one.
	Subjects  []string
	Storage   jetstream.StorageType
	Retention jetstream.RetentionPolicy
	Replicas  int
}

// IDFrom is where a consumer's message ids come from.
type IDFrom string

// The sources of message ids.
const (
	// IDFromSequence takes the message's place in the stream.
	IDFromSequence IDFrom = "sequence"
	// IDFromHeader takes Nats-Msg-Id, which the publisher has set, and the sequence where there is none.
	IDFromHeader IDFrom = "header"
)

// ConsumerConfig is what a consumer is made from.
type ConsumerConfig struct {
	Connection ConnectionConfig
	Stream     StreamConfig
	// Durable is the name of the consumer on the server.
	Durable string
	// Subjects are those of the stream that are consumed; none means all.
	Subjects []string
	// Create makes the durable consumer if it is missing.
	Create bool
	// Deliver, AckWait and MaxAckPending are what it is made with. MaxAckPending 0 leaves it to the server.
	Deliver       jetstream.DeliverPolicy
	AckWait       time.Duration
	MaxAckPending int
	// Prefetch is how many messages are fetched before the workflow asks for them.
	Prefetch int
	// NakDelay is how long a failed message is not delivered again. It doubles each time, up to MaxNakDelay.
	NakDelay, MaxNakDelay time.Duration
	IDFrom                IDFrom
}

// ProducerConfig is what a producer is made from.
type ProducerConfig struct {
	Connection ConnectionConfig
	Stream     StreamConfig
	// Subject is where each message goes. Static is its text, if that has no interpolation in it.
	Subject *service.InterpolatedString
	Static  string
	// DuplicateWindow is for how long the stream has to recognise a repeat. 0: it need not, and the producer is
	// not idempotent.
	DuplicateWindow time.Duration
	// Fence is a subject of the stream that remembers the newest term; "" keeps no old master out.
	Fence string
	// Timeout bounds one produce, the waiting for a connection included.
	Timeout time.Duration
	// Metadata are patterns of the metadata that become headers.
	Metadata []string
}

// The defaults. defaultAckWait bounds for how long messages of a node that has died are nobody's: the server delivers
// them again when it has passed, the engine waits 30 s for that.
const (
	defaultAckWait         = 5 * time.Second
	defaultPrefetch        = 16
	defaultNakDelay        = time.Second
	defaultMaxNakDelay     = time.Minute
	defaultDuplicateWindow = 2 * time.Minute
	defaultTimeout         = 10 * time.Second
	defaultConnectTimeout  = 5 * time.Second
)

// Place is a component's place in the adapter, and what it has of the process.
type Place struct {
	// Path is adapter/channel/workflow/id; Dir is where relative paths begin.
	Path, Dir string
	Logger    *slog.Logger
}

// ReadConsumerConfig reads the options; no server is asked. What is wrong stays in fields.
func ReadConsumerConfig(fields *document.Fields, place Place) ConsumerConfig {
	config := ConsumerConfig{
		Connection:    readConnection(fields, place),
		Stream:        readStream(fields),
		Durable:       readName(fields, "durable", "orders"),
		Subjects:      readSubjects(fields, "subject"),
		Create:        fields.Bool("create-consumer", true),
		AckWait:       fields.Duration("ack-wait", defaultAckWait, 100*time.Millisecond),
		MaxAckPending: readNumber(fields, "max-ack-pending", 0, 1),
		Prefetch:      readNumber(fields, "prefetch", defaultPrefetch, 1),
		NakDelay:      fields.Duration("nak-delay", defaultNakDelay, 0),
		MaxNakDelay:   fields.Duration("max-nak-delay", defaultMaxNakDelay, 0),
		IDFrom:        IDFrom(fields.Choice("message-id", string(IDFromSequence), string(IDFromSequence), string(IDFromHeader))),
	}
	if fields.Choice("deliver", "all", "all", "new") == "new" {
		config.Deliver = jetstream.DeliverNewPolicy
	}
	if config.MaxNakDelay < config.NakDelay {
		fields.Fault("max-nak-delay", "%s is less than nak-delay, %s", config.MaxNakDelay, config.NakDelay)
	}
	return config
}

// ReadProducerConfig reads the options; no server is asked. What is wrong stays in fields.
func ReadProducerConfig(fields *document.Fields, place Place) ProducerConfig {
	config := ProducerConfig{
		Connection:      readConnection(fields, place),
		Stream:          readStream(fields),
		DuplicateWindow: fields.Duration("duplicate-window", defaultDuplicateWindow, 0),
		Timeout:         fields.Duration("timeout", defaultTimeout, 100*time.Millisecond),
		Metadata:        readMetadata(fields),
		Fence:           fields.Text("fence", ""),
	}
	if config.Fence != "" {
		checkSubject(fields, "fence", config.Fence, false)
	}
	text := fields.Required("subject", "orders.done")
	if text == "" {
		return config
	}
	parsed, err := service.NewInterpolatedString(text)
	if err == nil {
		if _, static := parsed.Static(); !static {
			parsed, err = service.NewInterpolatedString(guard.CheckedText(text))
		}
	}
	if err != nil {
		fields.Fault("subject", "%q: %v", text, err)
		return config
	}
	config.Subject = parsed
	if static, ok := parsed.Static(); ok {
		config.Static = static
		checkSubject(fields, "subject", static, false)
	}
	if config.Fence != "" && config.Static == config.Fence {
		fields.Fault("fence", "%s is where the messages go; want a subject of its own", config.Fence)
	}
	return config
}

func readStream(fields *document.Fields) StreamConfig {
	config := StreamConfig{
		Name:     readName(fields, "stream", "ORDERS"),
		Create:   fields.Bool("create-stream", false),
		Subjects: readSubjects(fields, "stream-subjects"),
		Replicas: readNumber(fields, "stream-replicas", 0, 1),
	}
	if fields.Choice("stream-storage", "file", "file", "memory") == "memory" {
		config.Storage = jetstream.MemoryStorage
	}
	switch fields.Choice("stream-retention", "limits", "limits", "workqueue", "interest") {
	case "workqueue":
		config.Retention = jetstream.WorkQueuePolicy
	case "interest":
		config.Retention = jetstream.InterestPolicy
	}
	if config.Create && len(config.Subjects) == 0 {
		fields.Fault("create-stream", "a stream that is to be created wants subjects, say stream-subjects: [\"orders.>\"]")
	}
	return config
}

// readName reads a name that NATS takes for a stream or a consumer.
func readName(fields *document.Fields, key, example string) string {
	name := fields.Required(key, example)
	if strings.ContainsAny(name, ".*>/\\") || strings.ContainsFunc(name, unprintable) {
		fields.Fault(key, "%q: a name in NATS has no spaces and none of . * > / \\ in it", name)
	}
	return name
}

func unprintable(r rune) bool { return r <= ' ' || r == 0x7f }

// readSubjects reads a list of subjects, wildcards allowed.
func readSubjects(fields *document.Fields, key string) []string {
	subjects := fields.Texts(key)
	for _, subject := range subjects {
		checkSubject(fields, key, subject, true)
	}
	return subjects
}

func checkSubject(fields *document.Fields, key, subject string, wildcards bool) {
	if fault := subjectFault(subject, wildcards); fault != "" {
		fields.Fault(key, "%q: %s", subject, fault)
	}
}

// subjectFault says what is wrong with a subject, or nothing.
func subjectFault(subject string, wildcards bool) string {
	tokens := strings.Split(subject, ".")
	for i, token := range tokens {
		switch {
		case token == "":
			return "a subject has no empty parts: it neither begins nor ends with a dot, and has no two in a row"
		case strings.ContainsFunc(token, unprintable):
			return "a subject has no spaces in it"
		case !wildcards && (token == "*" || token == ">"):
			return "messages go to one subject, without wildcards"
		case token == ">" && i < len(tokens)-1:
			return "> can only be the last part"
		}
	}
	return ""
}

// readNumber reads a whole number that is at least least; fallback is returned when there is none.
func readNumber(fields *document.Fields, key string, fallback, least int) int {
	text := fields.Text(key, "")
	if text == "" {
		return fallback
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < least || n > 1<<20 {
		fields.Fault(key, "%q: want a whole number, %d or more", text, least)
		return fallback
	}
	return n
}

// readMetadata reads patterns of metadata names, all by default.
func readMetadata(fields *document.Fields) []string {
	patterns := fields.Texts("metadata")
	if patterns == nil {
		return []string{"*"}
	}
	for _, pattern := range patterns {
		if _, err := path.Match(pattern, ""); err != nil {
			fields.Fault("metadata", "%q: want a pattern, say fs_*: %v", pattern, err)
		}
	}
	return patterns
}

// inDir makes a path absolute; "" stays.
func inDir(dir, file string) string {
	if file == "" || filepath.IsAbs(file) {
		return file
	}
	return filepath.Join(dir, file)
}
