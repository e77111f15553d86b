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

// Checker is a Bucket that can diagnose its servers before the election uses them: unreachable servers, unsupported versions and missing
// permissions.
type Checker interface {
	// Check returns warnings about problems that the election tolerates, and an error that joins all problems that it does not. Each text
	// begins with the key of a property and states the remedy. Check may create the bucket, as the first node would.
	Check(ctx context.Context) (warnings []string, err error)
}

// MirrorChecker is an Engine.Mirror that can diagnose its servers before it is configured.
type MirrorChecker interface {
	Check(ctx context.Context, config contract.MirrorConfig) error
}

// Check verifies that the servers can hold the role: first with the engine's Checker, then by trying each operation that the election uses.
func (p *plugin) Check(ctx context.Context, premain contract.Premain) (warnings []string, err error) {
	set, connect, err := p.engine.read(premain.Properties) // The host has already rejected unsupported properties.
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
	// The check uses a dedicated key, so it does not disturb running nodes. Before its first start a node may have no id.
	if err := try(ctx, bucket, set.requestTimeout(), prefix, prefix+"check."+keyOf(cmp.Or(premain.NodeID, "new"))); err != nil {
		return warnings, fmt.Errorf("profiler.plugin.factory: %s: with %s the election cannot %w", p.engine.Name, p.engine.Servers, err)
	}
	if checker, ok := p.engine.Mirror.(MirrorChecker); ok {
		err = checker.Check(ctx, contract.MirrorConfig{NodeID: premain.NodeID, Cluster: premain.Cluster, Properties: premain.Properties})
	}
	return warnings, err
}

// try runs each bucket operation of the election on key, each within the election's request timeout.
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
			if _, err := bucket.Replace(ctx, key, []byte("{}"), revision); !errors.Is(err, ErrConflict) { // Conflict: a concurrent check.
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

// tryWatch changes a key after a watch has begun, and waits until the watch reports the change. The initial entries prove nothing, because
// Kubernetes has separate permissions for list and watch.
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
