package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/internal/property"
	"github.com/understudy-ha/understudy/plugins/lease"
	"github.com/understudy-ha/understudy/plugins/lease/elector"
)

// TestOtherPrograms: a Lease that client-go's elector has written since is its, whatever the election's annotations still say.
func TestOtherPrograms(t *testing.T) {
	l := newLeases(config{lease: "orders", namespace: "work"}, elector.Node{ID: "node-1", Cluster: "orders"})
	own := lease.Record{Node: "node-1", Session: "s", Offset: 7, Write: 3, TTL: 5000, Pause: lease.Pause{On: true, Node: "node-2"}}
	own.Formats = lease.Formats{"node-2": 4}
	o, err := l.object("orders.role", own.Encode())
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(o)
	if err != nil {
		t.Fatal(err)
	}
	read := func(change func(*object)) lease.Record {
		var o object
		if err := json.Unmarshal(text, &o); err != nil {
			t.Fatal(err)
		}
		change(&o)
		r, err := lease.Decode(o.value())
		if err != nil {
			t.Error(err)
		}
		return r
	}
	if r := read(func(*object) {}); !reflect.DeepEqual(r, own) {
		t.Errorf("%+v was written as %s", r, text)
	}
	// The times of another program have the same form.
	renewed := &microTime{time.Now().Add(time.Second)}
	other := "node-1" // The name alone does not tell the two apart.
	if r := read(func(o *object) { o.Spec.RenewTime, o.Spec.HolderIdentity = renewed, &other }); r.Node != other || r.Session == own.Session || r.Released || r.Offset != 7 || r.Pause != own.Pause || r.TTL != 6000 {
		t.Errorf("another program's lease is %+v", r)
	}
	nobody := ""
	if r := read(func(o *object) { o.Spec.RenewTime, o.Spec.HolderIdentity = renewed, &nobody }); !r.Released || r.Session == "" || r.Formats["node-2"] != 4 {
		t.Errorf("a lease that was given up by another program is %+v", r)
	}
	if s := o.Spec; *s.HolderIdentity != "node-1" || *s.LeaseDurationSeconds != 6 || *s.LeaseTransitions != 0 || !s.AcquireTime.Equal(s.RenewTime.Time) {
		t.Errorf("the lease is written as %s", text)
	}
	if o, err := l.object("orders.node.node-1", []byte("{}")); err != nil || *o.Spec.HolderIdentity != "node-1" || o.Spec.AcquireTime != nil || o.Spec.LeaseTransitions != nil {
		t.Errorf("the lease of a node is written as %+v, %v", o, err)
	}
	own.Released = true
	if o, err := l.object("orders.role", own.Encode()); err != nil || *o.Spec.HolderIdentity != "" {
		t.Errorf("a lease that was given up is written as %+v, %v", o, err)
	}
}

func TestNames(t *testing.T) {
	long := strings.Repeat("a", 64)
	seen := map[string]string{}
	for _, name := range []string{"orders", "orders-0", "Orders", "orders=2E", "orders=2F", "a_b", "-", long, long[:63] + "b", "=C3=BC"} {
		plainly := plainName(name)
		if before, taken := seen[plainly]; taken || !plain.MatchString(plainly) {
			t.Errorf("%s and %s become %q", before, name, plainly)
		}
		seen[plainly] = name
	}
	for key, want := range map[string]string{"orders.role": "orders", "orders.node.orders-0": "orders.orders-0", "orders.node.role": "orders.role", "orders.check.a": "orders.check.a"} {
		if got := nameOf("orders", key); got != want || isRole(key) != (want == "orders") {
			t.Errorf("%s is in the lease %s, want %s", key, got, want)
		}
	}
}

func TestConfig(t *testing.T) {
	account := t.TempDir()
	if err := errors.Join(os.WriteFile(filepath.Join(account, "token"), []byte("t"), 0o600), os.WriteFile(filepath.Join(account, "ca.crt"), []byte("c"), 0o600),
		os.WriteFile(filepath.Join(account, "namespace"), []byte("work"), 0o600)); err != nil {
		t.Fatal(err)
	}
	read := func(set map[string]string, host string) (config, error) {
		v, err := property.Read(property.For(property.Kubernetes), set)
		c, fault := configure(v, func(string) string { return host }, account)
		return c, errors.Join(err, fault)
	}
	if c, err := read(nil, "10.0.0.1"); err != nil || c.namespace != "work" || c.lease != "" {
		t.Errorf("%+v, %v", c, err)
	}
	if c, err := read(map[string]string{"kubernetes.namespace": "other", "kubernetes.lease": "orders.example"}, "10.0.0.1"); err != nil || c.namespace != "other" || c.lease != "orders.example" {
		t.Errorf("%+v, %v", c, err)
	}
	_, err := read(map[string]string{"kubernetes.lease": "Orders"}, "")
	for _, want := range []string{`kubernetes.lease: "Orders": want`, "profiler.plugin.factory=kubernetes: this node is not in a Kubernetes pod", "set kubernetes.kubeconfig"} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	if _, err := read(map[string]string{"kubernetes.kubeconfig": "/not/there"}, ""); !strings.Contains(fmt.Sprint(err), "kubernetes.kubeconfig: ") {
		t.Error(err)
	}
}

// Terms are made from the resourceVersion, so one without an order must not be used.
func TestOpaqueResourceVersion(t *testing.T) {
	for version, valid := range map[string]bool{"12345": true, "": false, "a1b2": false, "18446744073709551616": false} {
		if _, err := (object{Metadata: metadata{ResourceVersion: version}}).entry(); (err == nil) != valid {
			t.Errorf("%q: %v", version, err)
		}
	}
}
