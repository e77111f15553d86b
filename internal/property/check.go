package property

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/understudy-ha/understudy/internal/portlist"
	"github.com/understudy-ha/understudy/internal/redact"
)

// Check validates a value. An empty value is valid only if the property has no default, defaults to a zero duration, or is a text or a
// fractional number.
func (p Property) Check(value string) error {
	if value == "" && p.optional() {
		return nil
	}
	if p.rule != nil {
		if err := p.rule(value); err != nil {
			return err
		}
	}
	return p.checkType(value)
}

// optional reports whether the property may be set to nothing.
func (p Property) optional() bool {
	return p.Default == "" || p.Default == "0s" || slices.Contains([]Type{Text, Name, Number, Address, Peers, Servers, Command, Plugins}, p.Type)
}

func (p Property) checkType(value string) error {
	switch p.Type {
	case Name:
		return checkName(value)
	case Path:
		return checkPath(value)
	case Choice, Bool:
		if choices := p.choices(); !slices.Contains(choices, p.Canonical(value)) {
			return fmt.Errorf("%s is not allowed; want %s", Quote(value), orList(choices))
		}
		return nil
	case Integer:
		return p.checkInteger(value)
	case Number:
		return p.checkNumber(value)
	case Duration:
		return p.checkDuration(value)
	case Size:
		return p.checkSize(value)
	case Group:
		_, err := parseGroup(value)
		return err
	case Address:
		if p.portList {
			return checkPortList(value)
		}
		return checkAddress(value)
	case Peers:
		return checkPeers(value)
	case URL:
		return checkURL(value)
	case Servers:
		return checkServers(value)
	case Command:
		_, err := parseCommand(value)
		return err
	case Probe:
		if IsURL(value) {
			return checkProbe(value)
		}
		_, err := parseCommand(value)
		return err
	case Plugins:
		_, err := parsePlugins(value)
		return err
	default:
		return checkText(value)
	}
}

func (p Property) choices() []string {
	if p.Type == Bool {
		return []string{"true", "false"}
	}
	return p.Choices
}

// Canonical returns a value as its readers expect it: without the blanks around it, and a choice in the letter case of the table.
func (p Property) Canonical(value string) string {
	value = strings.TrimSpace(value)
	if p.Type == Choice || p.Type == Bool {
		for _, choice := range p.choices() {
			if strings.EqualFold(value, choice) {
				return choice
			}
		}
	}
	return value
}

func (p Property) checkInteger(value string) error {
	least, most := bound(p.Min, math.MinInt64, parseInteger), bound(p.Max, math.MaxInt64, parseInteger)
	n, err := parseInteger(value)
	switch {
	case err == nil && n >= least && n <= most:
		return nil
	case p.Max == "":
		return fmt.Errorf("%s is not allowed; want a whole number, %d or more", Quote(value), least)
	}
	return fmt.Errorf("%s is not allowed; want a whole number from %d to %d", Quote(value), least, most)
}

func (p Property) checkNumber(value string) error {
	least, most := bound(p.Min, math.Inf(-1), parseNumber), bound(p.Max, math.Inf(1), parseNumber)
	n, err := parseNumber(value)
	if err != nil || !(n >= least && n <= most) { // NaN is neither
		return fmt.Errorf("%s is not allowed; want a number from %g to %g, 0.05 for 5 %%", Quote(value), least, most)
	}
	return nil
}

func (p Property) checkDuration(value string) error {
	d, err := ParseDuration(value)
	if err != nil {
		return err
	}
	if least := bound(p.Min, math.MinInt64, ParseDuration); d < least {
		return fmt.Errorf("%s is too short; the minimum is %s", Quote(value), least)
	}
	if most := bound(p.Max, math.MaxInt64, ParseDuration); d > most {
		return fmt.Errorf("%s is too long; the maximum is %s", Quote(value), most)
	}
	return nil
}

// bound parses the minimum or maximum of a row, and returns the given limit if it is empty.
func bound[T any](text string, limit T, parse func(string) (T, error)) T {
	if text == "" {
		return limit
	}
	n, err := parse(text)
	if err != nil {
		return limit // Validate refuses such a row.
	}
	return n
}

func parseInteger(value string) (int64, error) { return strconv.ParseInt(value, 10, 64) }

func parseNumber(value string) (float64, error) { return strconv.ParseFloat(value, 64) }

// ParseDuration reads a duration with its unit, or a bare number of milliseconds, as Interlok's files have it.
func ParseDuration(value string) (time.Duration, error) {
	if ms, err := strconv.ParseInt(value, 10, 64); err == nil {
		if ms > math.MaxInt64/int64(time.Millisecond) || ms < math.MinInt64/int64(time.Millisecond) {
			return 0, fmt.Errorf("%s milliseconds are out of range", value)
		}
		return time.Duration(ms) * time.Millisecond, nil
	}
	d, err := time.ParseDuration(value)
	if err != nil {
		return 0, fmt.Errorf("%s is not a duration; want milliseconds (1500), or a number with a unit (1.5s, 200ms, 2m)", Quote(value))
	}
	return d, nil
}

func parseGroup(value string) (netip.Addr, error) {
	group, err := netip.ParseAddr(value)
	if err != nil || !group.Is4() || !group.IsMulticast() {
		return netip.Addr{}, fmt.Errorf("%s is not a multicast group; want an IPv4 address from 224.0.0.0 to 239.255.255.255", Quote(value))
	}
	return group, nil
}

func checkAddress(value string) error {
	host, port, err := net.SplitHostPort(value)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil || strings.ContainsFunc(host, unicode.IsSpace) {
		return fmt.Errorf("%s is not an address; want host:port, such as 10.0.0.7:0 or [fd00::7]:4447", Quote(value))
	}
	return nil
}

func checkPortList(value string) error {
	for _, address := range portlist.Split(value) {
		if err := checkAddress(address); err != nil {
			return err
		}
	}
	return nil
}

// SplitPeers splits host:port;host:port. Empty parts do not count.
func SplitPeers(value string) []string {
	var peers []string
	for peer := range strings.SplitSeq(value, ";") {
		if peer = strings.TrimSpace(peer); peer != "" {
			peers = append(peers, peer)
		}
	}
	return peers
}

func checkPeers(value string) error {
	for _, peer := range SplitPeers(value) {
		host, port, err := net.SplitHostPort(peer)
		if n, wrong := strconv.ParseUint(port, 10, 16); err != nil || wrong != nil || n == 0 || host == "" ||
			strings.ContainsFunc(host, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }) {
			return fmt.Errorf("%s is not a peer; want host:port;host:port, and an IPv6 address in brackets, [fd00::7]:2710", Quote(peer))
		}
	}
	return nil
}

// checkURL validates a URL. Its error omits the value, which may contain a password.
func checkURL(value string) error {
	u, err := url.Parse(value)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return errors.New("is not a URL; want one such as http://127.0.0.1:4317 (https:// for TLS)")
	}
	return checkReference(value)
}

// checkServers validates a list of URLs. Its error omits the value, which may contain a password.
func checkServers(value string) error {
	for server := range strings.SplitSeq(value, ",") {
		u, err := url.Parse(strings.TrimSpace(server))
		if err != nil || u.Scheme == "" || u.Hostname() == "" {
			return errors.New("an address cannot be read; want SCHEME://HOST:PORT, several with commas")
		}
	}
	return checkReference(value)
}

// IsURL reports whether a Probe is a URL, and not a command.
func IsURL(value string) bool {
	lower := strings.ToLower(value)
	return strings.HasPrefix(lower, "http://") || strings.HasPrefix(lower, "https://")
}

func checkProbe(value string) error {
	if err := checkReference(value); err != nil {
		return err
	}
	u, err := url.Parse(value)
	if err != nil || u.Hostname() == "" || strings.ContainsFunc(value, unicode.IsSpace) {
		return fmt.Errorf("%s is not a URL; want http://host:port/path, or a command", Quote(value))
	}
	return nil
}

func parseCommand(value string) ([]string, error) {
	if strings.ContainsFunc(value, unicode.IsControl) {
		return nil, fmt.Errorf("%s is not a command: it has control characters", Quote(value))
	}
	if err := checkReference(value); err != nil {
		return nil, err
	}
	words, err := SplitWords(value)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", Quote(value), err)
	}
	if len(words) > 0 && words[0] == "" {
		return nil, fmt.Errorf("%s is not a command; want a program and its arguments", Quote(value))
	}
	return words, nil
}

// SplitWords splits a line at blanks as a JVM does: a single or double quote may begin and end within a word and is
// not part of it; there is no way to escape a quote, and a backslash is a backslash.
func SplitWords(text string) ([]string, error) {
	var words []string
	var word strings.Builder
	var quote rune
	inWord := false
	for _, r := range text {
		switch {
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '"' || r == '\'':
			quote, inWord = r, true
		case unicode.IsSpace(r):
			if inWord {
				words = append(words, word.String())
				word.Reset()
			}
			inWord = false
		default:
			word.WriteRune(r)
			inWord = true
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("a quote %c is not closed", quote)
	}
	if inWord {
		words = append(words, word.String())
	}
	return words, nil
}

// nameBytes are the characters that a Name may contain. Names appear in terms (7:orders-1), file names and metric labels.
const nameBytes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

func checkName(value string) error {
	if strings.Trim(value, nameBytes) != "" || len(value) > 64 {
		return fmt.Errorf("%s is not allowed; want at most 64 letters, digits, dots, dashes and underscores", Quote(value))
	}
	return nil
}

// parsePlugins splits a list of plugins. Each must be a file name in lib.dir, not a path.
func parsePlugins(value string) ([]string, error) {
	var names []string
	for name := range strings.SplitSeq(value, ",") {
		name = strings.TrimSpace(name)
		if name == "" || slices.Contains(names, name) {
			continue
		}
		if strings.Trim(name, nameBytes) != "" || name[0] == '.' || name[0] == '-' {
			return nil, fmt.Errorf("%s is not the name of a plugin; want the name of a file in lib.dir, such as failover", Quote(name))
		}
		names = append(names, name)
	}
	return names, nil
}

func checkText(value string) error {
	for _, r := range value {
		switch {
		case unicode.IsPrint(r):
		case unicode.IsSpace(r) && !unicode.IsControl(r):
			return fmt.Errorf("%s is not allowed: it has a no-break space (%U); type a plain one", Quote(value), r)
		default:
			return fmt.Errorf("%s is not allowed: it has the character %U, which cannot be printed; want at most 128 bytes of printable text", Quote(value), r)
		}
	}
	if len(value) > 128 {
		return fmt.Errorf("%s is not allowed; want at most 128 bytes of printable text", Quote(value))
	}
	return checkReference(value)
}

func checkPath(value string) error {
	if value == "" {
		return errors.New("is empty; want a path")
	}
	if strings.ContainsFunc(value, unicode.IsControl) {
		return fmt.Errorf("%s is not a path: it has control characters", Quote(value))
	}
	return checkReference(value)
}

// checkReference refuses ${...} in a value. Variables are not expanded, and an error is better than a folder of that name. Other types
// reject it by their syntax.
func checkReference(value string) error {
	if strings.Contains(value, "${") {
		return fmt.Errorf("%s: ${...} is not replaced here; write the value, or give it with -D", Quote(value))
	}
	return nil
}

// SplitHosts splits a list of host names at commas and spaces.
func SplitHosts(value string) []string { return strings.Fields(strings.ReplaceAll(value, ",", " ")) }

func checkHosts(value string) error {
	for _, host := range SplitHosts(value) {
		if host != "*" && strings.Trim(strings.TrimPrefix(host, "*."), nameBytes) != "" {
			return fmt.Errorf("%s is not a host name; want names without scheme and port, such as page.example.com or *.example.com", Quote(host))
		}
	}
	return nil
}

// Quote shows a value without its credentials, cut to a length that leaves a message readable.
func Quote(value string) string {
	const most = 80
	value = redact.Value(value)
	if runes := []rune(value); len(runes) > most {
		return strconv.Quote(string(runes[:most])) + "..."
	}
	return strconv.Quote(value)
}

func orList(items []string) string {
	if len(items) < 2 {
		return strings.Join(items, "")
	}
	last := len(items) - 1
	return strings.Join(items[:last], ", ") + " or " + items[last]
}
