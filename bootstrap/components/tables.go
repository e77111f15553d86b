package components

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/profiler"
)

// tables returns ports.Inspection.Tables, without the steps that are exempt.
func (a *analyzer) tables(root *steptree.Step, exempt func(*steptree.Step) bool) ports.Tables {
	type user struct {
		id     string
		tables func(context.Context) ([]string, bool)
	}
	var users []user
	for s := range root.All {
		if tables := a.declared(s).Tables; tables != nil {
			users = append(users, user{s.ID, tables})
		} else if !a.avoidsDatabases(s) && (exempt == nil || !exempt(s)) {
			err := fmt.Errorf("%s (%s) may share data with the other steps", s.ID, s.Type)
			return func(context.Context) ([]string, error) { return nil, err }
		}
	}
	return func(ctx context.Context) (names []string, _ error) {
		for _, u := range users {
			own, proven := u.tables(ctx)
			if !proven {
				return nil, fmt.Errorf("%s is not a plain insert or query, or may use other tables through a view, trigger or function", u.id)
			}
			names = append(names, own...)
		}
		return names, nil
	}
}

// benthosWithoutDatabases are inputs and outputs of Benthos, which cannot declare anything.
var benthosWithoutDatabases = []string{"file", "generate", "drop", "reject", "stdout"}

// avoidsDatabases reports whether a step itself can neither change a table nor see another step's write. The server of a request can do both.
func (a *analyzer) avoidsDatabases(s *steptree.Step) bool {
	if s.Kind == profiler.KindService {
		return a.isSelfContained(s) || a.readsMemory(s) || len(s.Services) > 0 && a.onlyReads(s)
	}
	return s.Routes || a.declared(s).AvoidsDatabases || slices.Contains(benthosWithoutDatabases, s.Type)
}

// readsMemory reports whether a service reads a cache that is in the memory of the node.
func (a *analyzer) readsMemory(s *steptree.Step) bool {
	if s.Type != "cache" || !a.onlyReads(s) {
		return false
	}
	used := a.runtime.WithResources(s.Node)
	return len(used) == 2 && slices.ContainsFunc([]string{"memory", "lru", "ttlru"}, func(kind string) bool { return document.Value(used[1], kind) != nil })
}

// unforeseeable matches a check whose result may change between its forecast and the write.
var unforeseeable = regexp.MustCompile(`\b(now|timestamp_unix\w*|uuid_v\d|ksuid|nanoid|random_int|count|counter|file|env)\(|\b(import|from)\s+"|` + ports.MetaMessageID)

// endsGroups reports whether a step is an HTTP branch of the workflow's switch. The engine runs no lookup ahead of a message for that
// branch; see ports.Ledger.Recognises.
func endsGroups(s *steptree.Step) bool {
	root := s.Root()
	varies := func(b *steptree.Step) bool {
		return b.Case.Check != nil && unforeseeable.MatchString(b.Case.Check.Value)
	}
	return s.Kind == profiler.KindProducer && (s.Type == typeHTTP || s.Type == "http_client") && root.Type == steptree.Switch &&
		s.Closest(func(outer *steptree.Step) bool { return outer.Type == steptree.Fallback }) == nil && !slices.ContainsFunc(root.Branches, varies)
}
