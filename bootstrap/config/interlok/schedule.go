package interlok

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/cron"
)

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
	// specialDay matches Quartz's last day, nearest weekday and nth weekday.
	specialDay = regexp.MustCompile(`L|#|W($|[^E])`)
	// scheduleItem matches a number or a name, with the optional end of a range and an optional step.
	scheduleItem = regexp.MustCompile(`^(\d+|[A-Z]{3})(?:-(\d+|[A-Z]{3}))?(?:/(\d+))?$`)

	monthNames = strings.Fields("JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC")
	dayNames   = strings.Fields("SUN MON TUE WED THU FRI SAT")
)

// quartz returns a schedule of the consumer cron that has the ticks of an expression of Quartz.
func quartz(e *element) string {
	const everySecond = "* * * * * ?"
	if e == nil {
		return "0 0/10 * * * ?"
	}
	parts := strings.Fields(strings.ToUpper(e.ownText()))
	if len(parts) == 7 && parts[6] == "*" {
		parts = parts[:6]
	}
	if len(parts) != 6 || specialDay.MatchString(parts[3]+" "+parts[5]) {
		e.gap("%q is not supported: a schedule has six fields, without L, W, # and a year", e.ownText())
		return everySecond
	}
	months := numbers(1, 12)
	if strings.ContainsAny(parts[4], strings.Join(monthNames, "")) {
		months = monthNames
	}
	for i, field := range []scheduleField{{0, numbers(0, 59)}, {0, numbers(0, 59)}, {0, numbers(0, 23)}, {1, numbers(1, 31)}, {1, months}, {1, dayNames}} {
		items := strings.Split(parts[i], ",")
		for j, item := range items {
			items[j] = field.convert(e, item)
		}
		parts[i] = strings.Join(items, ",")
	}
	text := strings.Join(parts, " ")
	if _, err := cron.Parse(text, time.UTC); err != nil {
		e.gap("%q is not supported: %v", e.ownText(), err)
		return everySecond
	}
	return text
}

func numbers(first, last int) (all []string) {
	for n := first; n <= last; n++ {
		all = append(all, strconv.Itoa(n))
	}
	return all
}

// scheduleField has the values of a field as we write them, and Quartz's number for the first. Weekdays become names, because Quartz
// counts them from Sunday as 1.
type scheduleField struct {
	first  int
	values []string
}

// index returns the position of a number or a name among the values, or -1.
func (f scheduleField) index(text string) int {
	if n, err := strconv.Atoi(text); err == nil && n >= f.first && n-f.first < len(f.values) {
		return n - f.first
	}
	return slices.Index(f.values, text)
}

// convert rewrites an item of the field. One that it does not understand is left to the parser of schedules.
func (f scheduleField) convert(e *element, item string) string {
	if strings.HasPrefix(item, "/") {
		return "*" + item
	}
	match := scheduleItem.FindStringSubmatch(item)
	if match == nil {
		return item
	}
	from, to, step := f.index(match[1]), f.index(match[2]), match[3]
	if from < 0 || to < 0 && match[2] != "" {
		return item
	}
	if step != "" && match[1][0] > '9' {
		e.differs("as in Interlok, the step in %s has no effect, because it follows a name", item)
		step = ""
	}
	last := len(f.values) - 1
	switch n, _ := strconv.Atoi(step); { // no step gives 0
	case to < 0:
		item = f.values[from]
	case from <= to:
		item = f.values[from] + "-" + f.values[to]
	case step == "": // the range passes the last value, as the hours 22-2 do
		item = f.values[from] + "-" + f.values[last] + "," + f.values[0] + "-" + f.values[to]
	case n < 1 || n > len(f.values):
		return item
	default:
		var each []string
		for i := from; i <= to+len(f.values); i += n {
			each = append(each, f.values[i%len(f.values)])
		}
		return strings.Join(each, ",")
	}
	return strings.TrimSuffix(item+"/"+step, "/")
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
	} else if e.has("max-messages-per-poll") {
		e.child("poller").gap("max-messages-per-poll needs a regular interval, such as 0/30 in the seconds")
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
