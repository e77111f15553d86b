package rollout

import (
	"fmt"
	"slices"
	"time"
)

// Patience is how long a node waits for the record of a peer with another release. Without a limit, two nodes that cannot query each
// other would both refuse to lead.
const Patience = 30 * time.Second

// Follower decides which deployment a node activates, and whether it may lead. The zero value is that of a node that has just started.
type Follower struct {
	// wanted is the newest deployment seen. It outlasts the peer that had it.
	wanted Record
	// joined is set once the node has compared its release with the cluster's.
	joined       bool
	waitingSince time.Time
	// unverified are the peers that had another release while the node joined, and have not sent their record. own is the node's record then.
	unverified []string
	own        Record
}

// View is the result of one poll.
type View struct {
	Now   time.Time
	Own   Record
	Peers []Peer
	// Quorate is set if enough nodes are alive to elect a master. One of them has then taken part in the last deployment.
	Quorate bool
}

// Comparing is the obstacle of a node that has just started.
const Comparing = "it has not yet compared its release with those of the other nodes"

// Observe returns the deployment to activate, if any, and why the node may not lead, or "" if it may.
func (f *Follower) Observe(v View) (activate *Record, obstacle string) {
	f.verify(v)
	for _, p := range v.Peers {
		if p.Record.Deployed && p.Record.After(f.wanted) {
			f.wanted = p.Record
		}
	}
	// A deployment is obsolete once the master has gone on to its own files.
	if slices.ContainsFunc(v.Peers, func(p Peer) bool { return p.Master && !p.Record.Deployed && !f.wanted.After(p.Record) }) {
		f.wanted = Record{}
	}
	if f.wanted.After(v.Own) {
		return new(f.wanted), fmt.Sprintf("it does not run the deployed release %.12s yet", f.wanted.Digest)
	}
	if digest := v.inPlaceOfExample(); digest != "" {
		return new(Adopt(digest)), fmt.Sprintf("it runs the example, and not yet the cluster's release %.12s", digest)
	}
	if !v.Quorate || f.waitingSince.IsZero() {
		f.waitingSince = v.Now
	}
	unknown := slices.ContainsFunc(v.Peers, func(p Peer) bool { return p.Differs && p.Silent })
	if f.joined = f.joined || v.Quorate && (!unknown || v.Now.Sub(f.waitingSince) >= Patience); !f.joined {
		return nil, Comparing
	}
	if v.Own.Example && len(f.unverified) > 0 {
		return nil, "it has only the example, and gets no release from " + f.unverified[0] + "; if that node runs a program, configure it here too"
	}
	return nil, ""
}

// inPlaceOfExample returns the release that a node with the example adopts, or "". It is the master's, or else the newest one.
func (v View) inPlaceOfExample() string {
	if !v.Own.Example {
		return ""
	}
	var newest Record
	for _, p := range v.Peers {
		other := p.Record.Digest != "" && p.Record.Digest != v.Own.Digest
		switch {
		case p.Master && (other || p.Silent):
			return p.Record.Digest
		case other && !p.Record.Example && !newest.After(p.Record):
			newest = p.Record
		}
	}
	return newest.Digest
}

// Unverified returns the peers that may have a newer deployment, although the node no longer waits for them. They may be down by now.
func (f *Follower) Unverified() []string {
	if !f.joined {
		return nil
	}
	return slices.Clone(f.unverified)
}

func (f *Follower) verify(v View) {
	if f.own != v.Own {
		f.own, f.unverified = v.Own, nil
	}
	for _, p := range v.Peers {
		if !p.Differs || !p.Silent {
			f.unverified = slices.DeleteFunc(f.unverified, func(id string) bool { return id == p.ID })
		} else if (!f.joined || v.Own.Example && p.Master) && !slices.Contains(f.unverified, p.ID) {
			f.unverified = append(f.unverified, p.ID)
		}
	}
}
