package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/kubeapi"
	"github.com/understudy-ha/understudy/plugins/lease"
	"github.com/understudy-ha/understudy/plugins/lease/elector"
)

// leases is a bucket whose keys are Leases of one namespace.
type leases struct {
	client *kubeapi.Client
	node   elector.Node
	// path is that of all Leases of the namespace; name is the role's Lease.
	namespace, path, name string

	mu sync.Mutex
	// role is the last known content of the role's Lease; guarded by mu.
	role spec
}

func newLeases(c config, node elector.Node) *leases {
	l := &leases{
		client: kubeapi.NewClient(c.access), namespace: c.namespace, name: c.lease, node: node,
		path: "/apis/coordination.k8s.io/v1/namespaces/" + url.PathEscape(c.namespace) + "/leases",
	}
	if l.name == "" {
		l.name = plainName(node.Cluster)
	}
	return l
}

// entryOf turns a Lease from the server into an entry, and remembers the spec of the role's Lease.
func (l *leases) entryOf(key string, o object) (elector.Entry, error) {
	if isRole(key) {
		l.mu.Lock()
		l.role = o.Spec
		l.mu.Unlock()
	}
	return o.entry()
}

// Read gets a Lease. Without a resourceVersion in the request the server makes a quorum read.
func (l *leases) Read(ctx context.Context, key string) (value []byte, revision uint64, err error) {
	var found object
	name := nameOf(l.name, key)
	if err = l.client.Do(ctx, http.MethodGet, l.path+"/"+name, nil, &found); kubeapi.Refused(err) == http.StatusNotFound {
		return nil, 0, nil
	} else if err != nil {
		return nil, 0, fmt.Errorf("get the lease %s: %w", name, err)
	}
	e, err := l.entryOf(key, found)
	return e.Value, e.Revision, err
}

// Replace patches a Lease that has a revision, or creates it.
func (l *leases) Replace(ctx context.Context, key string, value []byte, revision uint64) (uint64, error) {
	o, err := l.object(key, value)
	if err != nil {
		return 0, err
	}
	var written object
	if revision == 0 {
		written, err = l.create(ctx, o)
	} else {
		// The server refuses a patch with another resourceVersion than that of the Lease.
		o.Metadata.ResourceVersion = fmt.Sprint(revision)
		written, err = l.patch(ctx, o)
	}
	switch code := kubeapi.Refused(err); {
	case code == http.StatusConflict, code == http.StatusNotFound && revision != 0:
		return 0, elector.ErrConflict
	case err != nil:
		return 0, err
	}
	e, err := l.entryOf(key, written)
	return e.Revision, err
}

func (l *leases) create(ctx context.Context, o object) (written object, err error) {
	o.APIVersion, o.Kind = "coordination.k8s.io/v1", "Lease"
	if err = l.client.Do(ctx, http.MethodPost, l.path, o, &written); err != nil {
		err = fmt.Errorf("create the lease %s: %w", o.Metadata.Name, err)
	}
	return written, err
}

func (l *leases) patch(ctx context.Context, o object) (written object, err error) {
	if err = l.client.Do(ctx, http.MethodPatch, l.path+"/"+o.Metadata.Name, o, &written); err != nil {
		err = fmt.Errorf("patch the lease %s: %w", o.Metadata.Name, err)
	}
	return written, err
}

// object is the Lease that a value of the election makes.
func (l *leases) object(key string, value []byte) (object, error) {
	o := object{Metadata: metadata{
		Name: nameOf(l.name, key), Labels: map[string]string{clusterLabel: l.name}, Annotations: map[string]string{keyAnnotation: key, valueAnnotation: string(value)},
	}}
	// A node's Lease only shows that the node is alive, like a machine's Lease in kube-node-lease. No other node ever acquires it.
	r := lease.Record{Node: l.node.ID, Claim: 1, TTL: uint64(4 * l.node.Beat.Milliseconds())}
	l.mu.Lock()
	before := l.role
	l.mu.Unlock()
	if isRole(key) {
		var err error
		if r, err = lease.Decode(value); err != nil {
			return o, err
		}
	}
	o.Spec = specOf(r, time.Now(), before)
	if renewed, err := o.Spec.RenewTime.MarshalText(); err == nil {
		o.Metadata.Annotations[renewedAnnotation] = string(renewed)
	}
	return o, nil
}

// Put writes the Lease of a node, which no other node writes.
func (l *leases) Put(ctx context.Context, key string, value []byte) error {
	o, err := l.object(key, value)
	if err != nil {
		return err
	}
	if _, err = l.patch(ctx, o); kubeapi.Refused(err) == http.StatusNotFound {
		_, err = l.create(ctx, o)
	}
	return err
}

// Remove deletes a Lease.
func (l *leases) Remove(ctx context.Context, key string) error {
	name := nameOf(l.name, key)
	err := l.client.Do(ctx, http.MethodDelete, l.path+"/"+name, nil, new(json.RawMessage))
	if kubeapi.Refused(err) == http.StatusNotFound {
		return nil
	}
	if err != nil {
		err = fmt.Errorf("delete the lease %s: %w", name, err)
	}
	return err
}

// Watch lists the Leases of the cluster, and follows them from there.
func (l *leases) Watch(ctx context.Context, prefix string, quiet time.Duration, seen func(elector.Entry)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(quiet, func() { cancel(elector.ErrQuiet) })
	defer timer.Stop()
	report := func(o object, deleted, initial bool) error {
		// A Lease that another program has made has no key, and is seen when it is read.
		if key := o.Metadata.Annotations[keyAnnotation]; strings.HasPrefix(key, prefix) {
			e, err := l.entryOf(key, o)
			if err != nil {
				return err
			}
			e.Deleted, e.Initial = deleted, initial
			seen(e)
		}
		return nil
	}
	selected := l.path + "?labelSelector=" + url.QueryEscape(clusterLabel+"="+l.name)
	var all struct {
		Metadata metadata
		Items    []object
	}
	if err := l.client.Do(ctx, http.MethodGet, selected, nil, &all); err != nil {
		return fmt.Errorf("list leases: %w", err)
	}
	for _, o := range all.Items {
		if err := report(o, false, true); err != nil {
			return err
		}
	}
	err := l.client.Watch(ctx, selected+"&watch=true&resourceVersion="+url.QueryEscape(all.Metadata.ResourceVersion), func(e kubeapi.Event) error {
		timer.Reset(quiet)
		var o object
		if err := json.Unmarshal(e.Object, &o); err != nil {
			return err
		}
		return report(o, e.Type == "DELETED", false)
	})
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	// A refusal does not count as a lost connection. It recurs at each attempt, and a standby that kept losing its connection would never
	// claim the role.
	if kubeapi.Refused(err) == 0 {
		l.node.Lost()
	}
	return fmt.Errorf("watch leases: %w", err)
}

// About reports where the Lease is.
func (l *leases) About() elector.About {
	a := elector.About{Where: fmt.Sprintf("Kubernetes at %s, lease %s in namespace %s", l.client.Where(), l.name, l.namespace), Login: true}
	a.Sent, a.Received = l.client.Traffic()
	return a
}

// Close ends the connections.
func (l *leases) Close() { l.client.Close() }
