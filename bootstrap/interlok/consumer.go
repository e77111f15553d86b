package interlok

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// consumer is a translated consumer.
type consumer struct {
	// config is the value of the workflow's key consumer.
	config *object
	// content are steps that make the message, and original those of them that an error handler needs too.
	content, original []step
	// metadata are steps that replace our metadata by Interlok's.
	metadata []step
	// throttle is the workflow's setting of that name, or nil.
	throttle *object
	// waits means that a sender waits for the outcome.
	waits bool
}

// consumerTable has an entry for each consumer. connection is nil if the channel has none.
func consumerTable() map[string]func(s *scope, e, connection *element) consumer {
	return map[string]func(*scope, *element, *element) consumer{
		"fs-consumer": fsConsumer, "large-fs-consumer": fsConsumer, "traversing-fs-consumer": fsConsumer, keepingConsumer: fsConsumer,
		"ftp-consumer": sftpConsumer, "relaxed-ftp-consumer": sftpConsumer,
		jettyConsumer:  httpConsumer,
		"jms-consumer": jmsConsumer, "jms-queue-consumer": jmsConsumer, "jms-topic-consumer": jmsConsumer,
		"standard-apache-kafka-consumer": kafkaConsumer,
		"polling-trigger":                pollingTrigger,
		"null-message-consumer":          func(*scope, *element, *element) consumer { return noConsumer() },
	}
}

func translateConsumer(s *scope, e, connection *element) consumer {
	translate, found := choose(e, "consumer", consumerTable())
	if !found {
		s.release(connection)
		return noConsumer()
	}
	s.charset = messageFactory(e)
	in := translate(s, e, connection)
	if options, _ := in.config.values[0].(*object); options.get("poll") != nil && e.has("max-messages-per-poll") {
		count := e.integer("max-messages-per-poll", 1)
		in.throttle = fields("count", count, "per", options.get("poll"), "burst", count)
	}
	for i := range in.metadata {
		in.metadata[i].id = in.config.keys[0] + "-metadata"
	}
	return in
}

func noConsumer() consumer {
	config := fields("generate", fields("interval", 24*time.Hour, "mapping", "root = deleted()"))
	config.comment = "This workflow receives no messages."
	return consumer{config: config}
}

// messageFactory reads how a component makes its messages, and returns their declared encoding, or "".
func messageFactory(component *element) string {
	e := component.child("message-factory")
	switch e.kind() {
	case "", "default-message-factory":
	case "file-backed-message-factory":
		e.ignore("temp-directory", "create-temp-dir", "default-buffer-size", "max-memory-size-bytes", "extended-logging")
		e.differs("messages are kept in memory, so the limits of the node apply")
	default:
		e.unsupported("this message factory is not supported")
	}
	e.only("default-char-encoding", "UTF-8")
	return e.text("default-char-encoding", "")
}

// needs reports whether the connection of a component has this kind. Anything else is a gap.
func needs(connection, component *element, kind string) bool {
	if connection == nil {
		component.gap("this component needs a %s", kind)
	} else if connection.kind() != kind {
		connection.unsupported("this connection is not supported for a %s; supported: %s", component.kind(), kind)
	}
	return connection.kind() == kind
}

// consumeSource returns the elements with a consumer's source and its filter, in the syntax of version 3 or in the later one.
func consumeSource(e *element, sourceName, filterName string) (source, filter *element) {
	destination := e.child("destination")
	if destination == nil {
		return e.required(sourceName), e.child(filterName)
	}
	if destination.kind() != "configured-consume-destination" {
		destination.unsupported("this destination is not supported")
	}
	destination.ignore("configured-thread-name")
	if filter = destination.child("filter-expression"); filter == nil {
		filter = e.child(filterName)
	}
	return destination.required("destination"), filter
}

// renameMetadata returns the step that sets Interlok's metadata, and removes ours, whose keys have a prefix.
func renameMetadata(prefix string, lines ...string) []step {
	return []step{mapping(append(lines, "meta = @.filter(m -> !m.key.has_prefix("+quote(prefix)+"))")...)}
}

// schedule is when a poller polls: at an interval, or by a cron expression.
type schedule struct {
	interval time.Duration
	cron     string
}

func poller(consumer *element) schedule {
	const usual = 20 * time.Second
	consumer.ignore("reacquire-lock-between-messages")
	e := consumer.child("poller")
	e.ignore("shutdown-wait-time")
	switch e.kind() {
	case "", "fixed-interval-poller":
		return schedule{interval: max(e.duration("poll-interval", usual), time.Millisecond)}
	case "random-interval-poller":
		e.differs("the interval is constant, and as long as the average of the random ones")
		return schedule{interval: max(e.duration("poll-interval", usual)/2, time.Millisecond)}
	case "fs-immediate-event-poller":
		return schedule{interval: time.Second}
	case "quartz-cron-poller":
		e.ignore("quartz-id", "scheduler-group", "use-custom-thread-pool")
		return schedule{cron: quartz(e.child("cron-expression"))}
	}
	e.unsupported("this poller is not supported")
	return schedule{interval: usual}
}

var (
	dayNumber = regexp.MustCompile(`(^|[,-])[1-7]`)
	// specialDay matches Quartz's last day, nearest weekday and nth weekday.
	specialDay = regexp.MustCompile(`L|#|W($|[^E])`)
)

// quartz returns an expression of Quartz with names for its weekdays, which it counts from Sunday as 1.
func quartz(e *element) string {
	if e == nil {
		return "0 0/10 * * * ?"
	}
	parts := strings.Fields(strings.ToUpper(e.ownText()))
	if len(parts) == 7 && parts[6] == "*" {
		parts = parts[:6]
	}
	if len(parts) != 6 || specialDay.MatchString(parts[3]+" "+parts[5]) {
		e.gap("%q is not supported: a schedule has six fields, without L, W, # and a year", e.ownText())
		return "* * * * * ?"
	}
	days := strings.Fields("SUN MON TUE WED THU FRI SAT")
	parts[5] = dayNumber.ReplaceAllStringFunc(parts[5], func(found string) string {
		n, _ := strconv.Atoi(found[len(found)-1:]) // the pattern ends with a digit
		return found[:len(found)-1] + days[n-1]
	})
	months := strings.Fields("JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC")
	for i, values := range [][]string{numbers(0, 59), numbers(0, 59), numbers(0, 23), numbers(1, 31), numbers(1, 12), days} {
		parts[i] = unwrapped(parts[i], values)
	}
	parts[4] = unwrapped(parts[4], months)
	return strings.Join(parts, " ")
}

func numbers(first, last int) (all []string) {
	for n := first; n <= last; n++ {
		all = append(all, strconv.Itoa(n))
	}
	return all
}

// unwrapped splits each range that passes the last of a field's values, such as the hours 22-2, into two.
func unwrapped(field string, values []string) string {
	items := strings.Split(field, ",")
	for i, item := range items {
		from, to, _ := strings.Cut(item, "-")
		if end := slices.Index(values, to); end >= 0 && slices.Index(values, from) > end {
			items[i] = from + "-" + values[len(values)-1] + "," + values[0] + "-" + to
		}
	}
	return strings.Join(items, ",")
}

func pollingTrigger(s *scope, e, connection *element) consumer {
	s.release(connection)
	e.ignore("destination", "max-messages-per-poll") // the destination only names a thread, and a poll has one message
	template, provider := e.ref("template", ""), e.child("message-provider")
	var in consumer
	switch provider.kind() {
	case "":
	case "static-polling-trigger-template":
		template = provider.ref("template", "")
	case "dynamic-polling-trigger-template":
		in.content = services(s, provider.required("template"))
		provider.differs("an error handler gets an empty message instead of the result of the template")
	default:
		provider.unsupported("this message provider is not supported")
	}
	if strings.TrimSpace(template) == "" {
		template = ""
	}
	content := "root = " + quote(template)
	if when := poller(e); when.cron == "" {
		in.config = fields("generate", fields("interval", when.interval, "mapping", content))
	} else {
		in.config = fields("cron", fields("schedule", when.cron))
		in.original = renameMetadata("cron_", content)
		in.content = append(in.original[:1:1], in.content...)
	}
	return in
}

// pollInterval returns how often a folder is listed.
func pollInterval(e *element) time.Duration {
	when := poller(e)
	if when.cron == "" {
		return when.interval
	}
	plain := strings.ReplaceAll(when.cron, "?", "*")
	if match := everySeconds.FindStringSubmatch(plain); match != nil {
		return stepOf(match[1]) * time.Second
	}
	if match := everyMinutes.FindStringSubmatch(plain); match != nil {
		return stepOf(match[1]) * time.Minute
	}
	if !strings.HasSuffix(plain, " * * * * *") {
		e.child("poller").gap("a folder cannot be read only at certain times")
	}
	return time.Second
}

var (
	everySeconds = regexp.MustCompile(`^(?:\*|[*\d]+/([1-5]?\d)) \* \* \* \* \*$`)
	everyMinutes = regexp.MustCompile(`^\d+ (?:\*|[*0]/([1-5]?\d)) \* \* \* \*$`)
)

// stepOf returns the number after the slash in a field of a schedule, or 1 if there is none.
func stepOf(digits string) time.Duration {
	n, _ := strconv.Atoi(digits) // "" gives 0
	return time.Duration(max(n, 1))
}
