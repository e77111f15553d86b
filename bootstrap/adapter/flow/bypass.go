package flow

import (
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// Bypassed returns the ids of the services that were added after a message was recorded, at places that it is already beyond.
func (p *Policy) Bypassed(b Bookmark) (ids []string) {
	old, damaged := record.ParseRoute(b.Route)
	route, next, held := p.Locate(b)
	if damaged != nil || held != nil {
		return nil
	}
	for i, from := range align(old, p).from {
		if from == unmatched && (i < next || route.Stations[i].Behind) {
			ids = append(ids, p.Services[i].ID)
		}
	}
	return ids
}

// Outdated returns the ids of the services without an effect that have changed since a failed message has passed them.
func (p *Policy) Outdated(b Bookmark) (ids []string) {
	old, damaged := record.ParseRoute(b.Route)
	done, unknown := old.After(b.Step)
	if !b.Failed || damaged != nil || unknown != nil {
		return nil
	}
	for i, at := range align(old, p).to[:done] {
		if was := old.Stations[i]; at != unmatched && !p.Services[at].Affects && p.Services[at].differsFrom(was) {
			ids = append(ids, p.Services[at].ID)
		}
	}
	return ids
}

// Lookalike describes a new service that a message has yet to pass, although it has passed a removed one of that kind. Their ids make them
// different services, but one may be the other, renamed and edited. The result is "" if there is none.
func (p *Policy) Lookalike(b Bookmark) string {
	if b.Step == "" || b.Route == p.Route.String() {
		return ""
	}
	old, damaged := record.ParseRoute(b.Route)
	route, next, held := p.Locate(b)
	if damaged != nil || held != nil {
		return ""
	}
	a := align(old, p)
	done, _ := old.After(b.Step) // Locate has found it
	for ; next < len(p.Services); next = route.Following(next) {
		for i, was := range old.Stations[:done] {
			if is := p.Services[next]; a.to[i] == unmatched && a.from[next] == unmatched && areAlike(was.Type, is.Type) {
				return fmt.Sprintf("the new service %s after the removed %s; if that is the same %s, it is applied twice unless it keeps the id %[2]s",
					is.ID, was.ID, is.Type)
			}
		}
	}
	return ""
}
