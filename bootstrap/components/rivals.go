package components

import (
	"fmt"
	"iter"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// CheckTogether reports the errors that only several valid components together have. Below level 0.5, Survey warns of them instead.
func (f *Factory) CheckTogether(specs iter.Seq[ports.Spec]) []error {
	v := survey{analyzer: f.analyzer}
	for spec := range specs {
		if spec.Kind == profiler.KindConsumer && spec.Type == typeSQL { // its findings are about the statements of its workflow
			v.registered(f.Steps(spec))
		}
	}
	if !f.analyzer.legacy.RivalsOnlyWarn {
		v.faults = append(v.faults, f.analyzer.rivals(specs)...)
	}
	return f.secrets.Errors(v.faults)
}

// claim is something on a server that only one component may use, such as a read position. Two claims of one kind collide if they have a
// server and a name in common, and one has all conditions of the other.
type claim struct {
	// kind is what is claimed, and remedy how to separate two claims.
	kind, remedy               string
	servers, names, conditions []string
}

// claimOf returns the claim of a step, or the zero value.
func (a *analyzer) claimOf(s *steptree.Step) (c claim) {
	if s.Definition == nil {
		return c
	}
	const shared = "so each would miss or repeat messages; use one workflow with the producer all, or give each its own "
	switch o, consumes := a.options(s), s.Kind == profiler.KindConsumer; {
	case consumes && s.Type == typeSQL:
		return claim{"rows", shared + "where", serversOf(o.String("url")), []string{strings.ToLower(o.String("table"))}, conditionsOf(o.String("where"))}
	case consumes && s.Type == "kafka":
		return claim{"topic and group", shared + "group", serversOf(o.Strings("brokers")...), o.Strings("topic"), joined(o, "group")}
	case consumes && s.Type == "jetstream": // another login may lead to another account
		name := joined(o, "stream", "durable", "domain", "user", "credentials-file", "nkey-file")
		return claim{"durable", shared + "durable", serversOf(o.Strings("url")...), name, nil}
	case consumes && s.Type == "amqp" && o.String("subscription") != "":
		return claim{"subscription", shared + "subscription", serversOf(o.Strings("url")...), joined(o, "subscription", "subscription-owner", "client-id"), nil}
	case s.Type == "kafka" && o.String("transactional-id") != "":
		const remedy = "so they would abort each other's transactions; give each its own"
		return claim{"transactional-id", remedy, serversOf(o.Strings("brokers")...), joined(o, "transactional-id"), nil}
	}
	return c
}

// joined returns one text for the values of several options.
func joined(options *component.Config, names ...string) []string {
	var text strings.Builder
	for _, name := range names {
		fmt.Fprintf(&text, "%q", options.String(name))
	}
	return []string{text.String()}
}

var (
	schemeAndLogin = regexp.MustCompile(`\w+://(?:[^/@]*@)?`)
	defaultPort    = regexp.MustCompile(`:(?:5432|3306|4222|5672)$`)
)

// serversOf returns each host of some URLs or addresses, with the path and the parameters that choose a database.
func serversOf(lists ...string) (servers []string) {
	for _, list := range lists {
		list, query, _ := strings.Cut(schemeAndLogin.ReplaceAllString(list, ""), "?")
		hosts, database, _ := strings.Cut(list, "/")
		parameters, _ := url.ParseQuery(query) // the component has checked it
		for _, name := range []string{"host", "port", "socket", "dbname", "search_path", "options"} {
			database += " " + parameters.Get(name)
		}
		for host := range strings.SplitSeq(strings.ToLower(hosts), ",") {
			servers = append(servers, strings.Replace(defaultPort.ReplaceAllString(strings.TrimSpace(host), ""), "localhost", "127.0.0.1", 1)+"/"+database)
		}
	}
	return servers
}

var sqlToken = regexp.MustCompile(`'[^']*'|\w+|\S`)

// conditionsOf splits a where clause at each "and" outside of parentheses, and normalises the pieces.
func conditionsOf(where string) []string {
	conditions, depth := []string{""}, 0
	for _, token := range sqlToken.FindAllString(where, -1) {
		if token[0] != '\'' {
			token = strings.ToLower(token)
		}
		if depth += map[string]int{"(": 1, ")": -1}[token]; token == "and" && depth == 0 {
			conditions = append(conditions, "")
		} else {
			conditions[len(conditions)-1] += token + " "
		}
	}
	return conditions
}

func (c claim) collides(other claim) bool {
	common := func(a, b []string) int {
		return len(slices.DeleteFunc(slices.Clone(a), func(text string) bool { return !slices.Contains(b, text) }))
	}
	return c.kind == other.kind && common(c.servers, other.servers) > 0 && common(c.names, other.names) > 0 &&
		(common(c.conditions, other.conditions) == len(c.conditions) || common(other.conditions, c.conditions) == len(other.conditions))
}

// rivals reports each step whose claim collides with that of an earlier one.
func (a *analyzer) rivals(specs iter.Seq[ports.Spec]) (faults []error) {
	var claims []claim
	steps := a.leaves(specs)
	for _, s := range steps {
		own := a.claimOf(s)
		if i := slices.IndexFunc(claims, own.collides); i >= 0 {
			faults = append(faults, s.Fault(s.Node.Line, "%s has the same %s, %s", steps[i].Path, own.kind, own.remedy))
		}
		claims = append(claims, own)
	}
	return faults
}
