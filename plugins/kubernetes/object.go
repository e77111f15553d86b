package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/plugins/lease"
	"github.com/understudy-ha/understudy/plugins/lease/elector"
)

// object is a Lease of coordination.k8s.io, or what shall be changed of one.
type object struct {
	APIVersion string   `json:"apiVersion,omitempty"`
	Kind       string   `json:"kind,omitempty"`
	Metadata   metadata `json:"metadata"`
	Spec       spec     `json:"spec"`
}

type metadata struct {
	Name            string            `json:"name,omitempty"`
	ResourceVersion string            `json:"resourceVersion,omitempty"`
	Labels          map[string]string `json:"labels,omitempty"`
	Annotations     map[string]string `json:"annotations,omitempty"`
}

// spec is what other programs read: the holder of the lease, and its end. A field that is nil stays as it is.
type spec struct {
	HolderIdentity       *string    `json:"holderIdentity,omitempty"`
	LeaseDurationSeconds *int64     `json:"leaseDurationSeconds,omitempty"`
	AcquireTime          *microTime `json:"acquireTime,omitempty"`
	RenewTime            *microTime `json:"renewTime,omitempty"`
	LeaseTransitions     *int64     `json:"leaseTransitions,omitempty"`
}

// microTime is a time as the API server writes it.
type microTime struct{ time.Time }

func (t microTime) MarshalJSON() ([]byte, error) {
	return json.Marshal(t.UTC().Format("2006-01-02T15:04:05.000000Z"))
}

// The election's own values are in annotations of the Lease, and a label finds all Leases of a cluster.
const (
	clusterLabel = "understudy/lease"
	// keyAnnotation is the election's key for the object, valueAnnotation its value.
	keyAnnotation, valueAnnotation = "understudy/key", "understudy/value"
	// renewedAnnotation repeats spec.renewTime. If the two differ, another program has taken the Lease since, and the value is an old one.
	renewedAnnotation = "understudy/renewed"
)

// revision is the object's resourceVersion, which is the revision of the whole store of the API server: it grows with every write to
// anything, so that an object that was deleted and recreated has a greater one. Older documentation calls it opaque; since Kubernetes 1.35
// conformance requires that it can be compared (KEP-5504).
func (o object) revision() (uint64, error) {
	revision, err := strconv.ParseUint(o.Metadata.ResourceVersion, 10, 62)
	if err != nil {
		return 0, fmt.Errorf("the lease %s has the resourceVersion %q; the election needs a server that counts them, as Kubernetes does",
			o.Metadata.Name, o.Metadata.ResourceVersion)
	}
	return revision, nil
}

// entry converts the Lease to an entry of the election.
func (o object) entry() (elector.Entry, error) {
	revision, err := o.revision()
	return elector.Entry{Key: o.Metadata.Annotations[keyAnnotation], Value: o.value(), Revision: revision}, err
}

// value returns the value that the election has written, or an equivalent record if another program holds the Lease.
func (o object) value() []byte {
	value := []byte(o.Metadata.Annotations[valueAnnotation])
	renewed, err := time.Parse(time.RFC3339, o.Metadata.Annotations[renewedAnnotation])
	if err == nil && o.Spec.RenewTime != nil && renewed.Equal(o.Spec.RenewTime.Time) {
		return value
	}
	before, _ := lease.Decode(value) // What cannot be read says nothing.
	return o.Spec.foreign(before).Encode()
}

// foreign is the record of a Lease that another program has written, as client-go's leaderelection does: it takes a Lease without a holder, or
// whose holder has not renewed it for leaseDurationSeconds. What the election has recorded before still holds, except the holder.
func (s spec) foreign(before lease.Record) lease.Record {
	r := lease.Record{
		Session: lease.ForeignSession, Released: true,
		Offset: before.Offset, Set: before.Set, Pause: before.Pause, Roster: before.Roster, Formats: before.Formats,
	}
	if s.HolderIdentity != nil && *s.HolderIdentity != "" {
		r.Node, r.Released = *s.HolderIdentity, false
	}
	if s.RenewTime != nil {
		r.Write = uint64(s.RenewTime.UnixMicro()) // It changes with each renewal.
	}
	if s.LeaseDurationSeconds != nil {
		r.TTL = uint64(max(*s.LeaseDurationSeconds, 0)) * 1000
	}
	return r
}

// specOf translates a record for other programs. before is the Lease's spec until now.
func specOf(r lease.Record, now time.Time, before spec) spec {
	holder, renewed := r.Node, microTime{now.Truncate(time.Microsecond)}
	if r.Released {
		holder = ""
	}
	// client-go reads renewTime in whole seconds, so that a renewal may look up to one second older than it is.
	seconds := int64(r.TTL+999)/1000 + 1
	s := spec{HolderIdentity: &holder, LeaseDurationSeconds: &seconds, RenewTime: &renewed}
	if r.Claim == 0 { // The node takes the role with this write.
		transitions := int64(0)
		if before.LeaseTransitions != nil {
			transitions = *before.LeaseTransitions + 1
		}
		s.AcquireTime, s.LeaseTransitions = &renewed, &transitions
	}
	return s
}

// isRole reports whether a key is CLUSTER.role. The names in the election's keys have no dots.
func isRole(key string) bool {
	_, rest, _ := strings.Cut(key, ".")
	return rest == "role"
}

// nameOf is the name of the Lease for a key of the election: CLUSTER.role is LEASE itself, CLUSTER.node.NODE is LEASE.NODE, and the key of a check,
// CLUSTER.check.NODE, is LEASE.check.NODE.
func nameOf(lease, key string) string {
	if isRole(key) {
		return lease
	}
	_, rest, _ := strings.Cut(key, ".")
	kind, name, _ := strings.Cut(rest, ".")
	if kind != "node" {
		lease += "." + kind
	}
	return lease + "." + plainName(name)
}

var plain = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// plainName writes a name as Kubernetes takes it for an object and for a label. A name that has to be changed for that gets a part of its hash,
// so that no two become the same.
func plainName(name string) string {
	if plain.MatchString(name) {
		return name
	}
	changed := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return '-'
	}, strings.ToLower(name))
	changed = strings.Trim(changed[:min(len(changed), 40)], "-")
	return strings.TrimPrefix(fmt.Sprintf("%s-%x", changed, sha256.Sum256([]byte(name)))[:len(changed)+9], "-")
}
