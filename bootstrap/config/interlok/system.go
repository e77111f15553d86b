package interlok

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

// system has the settings of bootstrap.properties and -D, and records which of them the translation has applied.
type system struct {
	values  spec.SystemProperties
	applied map[string]bool
}

// apply returns a system property, or "".
func (y system) apply(name string) string {
	value, _ := y.values.Lookup(name)
	y.applied[name] = true
	return strings.TrimSpace(value)
}

// zone returns Java's default time zone, or "" for that of the machine.
func (y system) zone() string { return y.apply("user.timezone") }

// namedZone is zone for a component that accepts only the names of the time zone database.
func (y system) namedZone(at *element) string {
	if _, err := time.LoadLocation(y.zone()); err != nil {
		at.gap("user.timezone: the time zone %s is not supported here; use a name such as Europe/Berlin", y.zone())
	}
	return y.zone()
}

var (
	// javaSetting matches the properties of Java, Interlok and their libraries.
	javaSetting = regexp.MustCompile(`(?i)^(?:(?:sysprop|javax?|jakarta|jdk|sun|com|org|net|user|file|line|https?|ftp|networkaddress|jetty|log4j2?|` +
		`aws|adp|interlok|vcs|rest|activemq|jmxserviceurl|jmxremote)\.|socksProxy|configManager|license|httpEnableProxyAuth|webServerWebappUrl|` +
		`marshallerOutputType|beautifyXStreamOutput|useJavaLangManagementFactory|loggingReconfigure|validateConfig|log4j12Url)`)
	// nodeSetting matches those of them that the node reads or reports.
	nodeSetting = regexp.MustCompile(`^(?:org\.aspectj\.weaver\.loadtime|interlok\.config\.url|interlok\.failover|com\.adaptris\.(?:profiler|monitor))`)
)

// report records a difference for each setting that has not been applied in full. It shows no values, which can be passwords.
func (y system) report(root *element) {
	for _, key := range slices.Sorted(maps.Keys(y.values)) {
		switch name := strings.TrimPrefix(key, "sysprop."); {
		case name == "user.timezone":
			root.differs("%s applies to date patterns, file names and schedules; for scripts and stylesheets, set the environment variable TZ", key)
		case y.applied[name], !javaSetting.MatchString(key), nodeSetting.MatchString(key):
		case name == "file.encoding" && strings.EqualFold(strings.ReplaceAll(y.apply(name), "-", ""), "UTF8"):
		default:
			root.differs("the property %s has no effect%s", key, replacement(name))
		}
	}
}

// replacement says what applies in place of a system property.
func replacement(name string) string {
	switch {
	case name == "file.encoding":
		return "; services read and write text without a declared charset as UTF-8, so characters outside ASCII get other bytes than in Interlok"
	case name == "user.language", name == "user.country":
		return "; dates are in American English unless they have a language-tag"
	case name == "line.separator":
		return "; lines end with LF"
	case strings.Contains(strings.ToLower(name), "proxy"):
		return "; HTTP clients read the environment variables HTTP_PROXY, HTTPS_PROXY and NO_PROXY"
	case strings.HasPrefix(name, "javax.net.ssl."):
		return "; clients trust the system's authorities and send no certificate, unless you import the file and set their TLS options"
	}
	return ""
}
