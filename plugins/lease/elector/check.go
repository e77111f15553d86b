package elector

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// Checker is a Bucket that can say what is wrong with its servers before the election has tried to use them: which do not answer, which are
// too old, what the login may not do.
type Checker interface {
	// Check returns what an operator should know although the election can work, and an error that joins all that keeps it from that. Each
	// text says what to do, and begins with the key of a property. It may make the bucket, as the first node would.
	Check(ctx context.Context) (warnings []string, err error)
}

// MirrorChecker is an Engine.Mirror that can say what is wrong with its servers before it is configured.
type MirrorChecker interface {
	Check(ctx context.Context, config contract.MirrorConfig) error
}

// Check asks the servers whether they can hold the role: first in the engine's own way, then by all that the election does with a bucket.
func (p *plugin) Check(ctx context.Context, premain contract.Premain) (warnings []string, err error) {
	set, connect, err := p.engine.read(premain.Properties) // The host has refused the others.
	if err != nil {
		return nil, err
	}
	node := nodeOf(premain, set)
	node.Log, node.Lost = slog.New(slog.DiscardHandler), func() {}
	bucket, err := connect(node)
	if err != nil {
		return nil, err
	}
	defer bucket.Close()
	if checker, ok := bucket.(Checker); ok {
		if warnings, err = checker.Check(ctx); err != nil {
			return warnings, err
		}
	}
	prefix := keyOf(premain.Cluster) + "."
	// No node has a key of this name, so that a check disturbs none that runs. Before its first start a node may have no id yet.
	if err := try(ctx, bucket, set.requestTimeout(), prefix, prefix+"check."+keyOf(cmp.Or(premain.NodeID, "new"))); err != nil {
		return warnings, fmt.Errorf("profiler.plugin.factory: %s: with %s the election cannot %w", p.engine.Name, p.engine.Servers, err)
	}
	if checker, ok := p.engine.Mirror.(MirrorChecker); ok {
		err = checker.Check(ctx, contract.MirrorConfig{NodeID: premain.NodeID, Cluster: premain.Cluster, Properties: premain.Properties})
	}
	return warnings, err
}

// try does with a key what the election does with its own, each within the time that it would have for it.
func try(ctx context.Context, bucket Bucket, timeout time.Duration, prefix, key string) error {
	var revision uint64
	for _, step := range []struct {
		what string
		do   func(context.Context) error
	}{
		{"write a key", func(ctx context.Context) error { return bucket.Put(ctx, key, []byte("{}")) }},
		{"read a key", func(ctx context.Context) (err error) {
			_, revision, err = bucket.Read(ctx, key)
			return err
		}},
		{"replace a key", func(ctx context.Context) error {
			if _, err := bucket.Replace(ctx, key, []byte("{}"), revision); !errors.Is(err, ErrConflict) { // Else the same check runs elsewhere.
				return err
			}
			return nil
		}},
		{"watch the keys", func(ctx context.Context) error { return tryWatch(ctx, bucket, timeout, prefix, key) }},
		{"remove a key", func(ctx context.Context) error { return bucket.Remove(ctx, key) }},
	} {
		request, cancel := context.WithTimeout(ctx, timeout)
		err := step.do(request)
		cancel()
		if err != nil {
			return fmt.Errorf("%s: %w", step.what, explainTimeout(err, timeout))
		}
	}
	return nil
}

// tryWatch changes a key after a watch has begun, and waits until the watch reports it. The first entries prove nothing: Kubernetes has one right
// for listing keys and another for following them.
func tryWatch(ctx context.Context, bucket Bucket, timeout time.Duration, prefix, key string) error {
	const value = `{"changed":true}`
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	var written, seen bool
	var writeErr error
	err := bucket.Watch(watching, prefix, timeout, func(e Entry) {
		if !written {
			written, writeErr = true, bucket.Put(ctx, key, []byte(value))
		}
		if seen = seen || e.Key == key && string(e.Value) == value; seen || writeErr != nil {
			cancel()
		}
	})
	if seen {
		return nil
	}
	return cmp.Or(writeErr, err)
}

// explainTimeout replaces a bare deadline error by its likely cause.
func explainTimeout(err error, timeout time.Duration) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("no answer within %s; they answer only while a majority of them works", timeout.Round(time.Millisecond))
	}
	return err
}
