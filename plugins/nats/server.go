package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/lease/elector"
	"github.com/understudy-ha/understudy/plugins/nats/connection"
)

// server is a bucket on NATS JetStream.
type server struct {
	config config
	node   elector.Node
	conn   *connection.Conn

	mu sync.Mutex // guards the fields below
	// kv is nil until the bucket was found or made. It works only over the connection by which it was found.
	kv      jetstream.KeyValue
	foundBy *nats.Conn
}

// connect begins to connect. That no server answers is no error.
func connect(c config, node elector.Node) (elector.Bucket, error) {
	conn, err := c.connection.Connect(node.Client, node.Beat, node.Log, func(err error) {
		node.Log.Warn("the connection to NATS was lost, trying again", "error", err)
		node.Lost()
	})
	if err != nil {
		return nil, err
	}
	return &server{config: c, node: node, conn: conn}, nil
}

// request runs a request on the bucket, which it finds or makes first.
func (s *server) request(ctx context.Context, do func(context.Context, jetstream.KeyValue) error) error {
	return s.conn.Do(ctx, func(ctx context.Context) (err error) {
		nc := s.conn.NATS()
		s.mu.Lock()
		kv, foundBy := s.kv, s.foundBy
		s.mu.Unlock()
		if kv == nil || foundBy != nc {
			if kv, err = s.find(ctx); err != nil {
				return err
			}
			s.remember(kv, nc)
		}
		err = do(ctx, kv)
		if errors.Is(err, jetstream.ErrStreamNotFound) || errors.Is(err, jetstream.ErrNoStreamResponse) || errors.Is(err, nats.ErrNoResponders) {
			s.remember(nil, nil) // The bucket may have been deleted.
		}
		return err
	})
}

func (s *server) remember(kv jetstream.KeyValue, by *nats.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kv, s.foundBy = kv, by
}

// The codes of the servers' errors when a bucket is to be kept on more servers than there are: from a single server, and from a cluster.
const (
	replicasNotSupported = 10074
	noSuitablePeers      = 10005
)

// find returns the bucket, and makes it if it is not there.
func (s *server) find(ctx context.Context) (jetstream.KeyValue, error) {
	kv, err := s.conn.JetStream().KeyValue(ctx, s.config.bucket)
	if errors.Is(err, jetstream.ErrBucketNotFound) {
		kv, err = s.conn.JetStream().CreateKeyValue(ctx, jetstream.KeyValueConfig{
			Bucket: s.config.bucket, Description: "who leads in clusters of Understudy", Replicas: s.config.replicas, Storage: jetstream.FileStorage,
		})
		if errors.Is(err, jetstream.ErrBucketExists) { // another node was quicker
			kv, err = s.conn.JetStream().KeyValue(ctx, s.config.bucket)
		}
	}
	var refusal *jetstream.APIError
	if errors.As(err, &refusal) && (refusal.ErrorCode == replicasNotSupported || refusal.ErrorCode == noSuitablePeers) {
		return nil, fmt.Errorf("nats.replicas: the servers cannot keep %d copies of the bucket (%w): start as many servers in one cluster, or set "+
			"nats.replicas=1 if the loss of one server may stop the work", s.config.replicas, err)
	}
	if err != nil {
		return nil, fmt.Errorf("nats.bucket: %s: %w", s.config.bucket, err)
	}
	if info, err := stream(ctx, kv); err == nil {
		if few := s.config.fewReplicas(info); few != "" {
			s.node.Log.Warn(few, "bucket", s.config.bucket)
		}
	}
	return kv, nil
}

// stream describes the stream in which a bucket is kept.
func stream(ctx context.Context, kv jetstream.KeyValue) (*jetstream.StreamInfo, error) {
	status, err := kv.Status(ctx)
	if err != nil {
		return nil, err
	}
	bucket, ok := status.(*jetstream.KeyValueBucketStatus)
	if !ok {
		return nil, fmt.Errorf("the client's library describes a bucket by %T", status)
	}
	return bucket.StreamInfo(), nil
}

// fewReplicas returns a warning if a bucket has fewer replicas than nats.replicas; empty otherwise.
func (c config) fewReplicas(info *jetstream.StreamInfo) string {
	if info.Config.Replicas >= c.replicas {
		return ""
	}
	return fmt.Sprintf("nats.replicas: the bucket is kept on %d of the %d servers that are wanted; nats stream edit KV_%s --replicas %d changes that",
		info.Config.Replicas, c.replicas, c.bucket, c.replicas)
}

func (s *server) Read(ctx context.Context, key string) (value []byte, revision uint64, err error) {
	err = s.request(ctx, func(ctx context.Context, kv jetstream.KeyValue) error {
		found, err := kv.Get(ctx, key)
		if errors.Is(err, jetstream.ErrKeyNotFound) {
			return nil
		}
		if err == nil {
			value, revision = found.Value(), found.Revision()
		}
		return err
	})
	return value, revision, err
}

func (s *server) Replace(ctx context.Context, key string, value []byte, revision uint64) (next uint64, err error) {
	err = s.request(ctx, func(ctx context.Context, kv jetstream.KeyValue) error {
		if revision == 0 { // which also replaces the mark of a key that was deleted
			next, err = kv.Create(ctx, key, value)
		} else {
			next, err = kv.Update(ctx, key, value, revision)
		}
		if errors.Is(err, jetstream.ErrKeyExists) || errors.Is(err, jetstream.ErrKeyRevisionMismatch) {
			return elector.ErrConflict
		}
		return err
	})
	return next, err
}

func (s *server) Put(ctx context.Context, key string, value []byte) error {
	return s.request(ctx, func(ctx context.Context, kv jetstream.KeyValue) error {
		_, err := kv.Put(ctx, key, value)
		return err
	})
}

func (s *server) Remove(ctx context.Context, key string) error {
	return s.request(ctx, func(ctx context.Context, kv jetstream.KeyValue) error { return kv.Purge(ctx, key) })
}

func (s *server) Watch(ctx context.Context, prefix string, quiet time.Duration, seen func(elector.Entry)) error {
	// The timer covers the start of the watch too: servers that elect a leader, or refuse the request, never answer it.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(quiet, func() { cancel(elector.ErrQuiet) })
	defer timer.Stop()
	return s.request(ctx, func(ctx context.Context, kv jetstream.KeyValue) error {
		watcher, err := kv.Watch(ctx, prefix+">")
		if err != nil {
			return err
		}
		defer func() { _ = watcher.Stop() }()
		for initial := true; ; {
			select {
			case update, open := <-watcher.Updates():
				switch {
				case !open:
					return elector.ErrQuiet
				case update == nil:
					initial = false
					continue
				}
				timer.Reset(quiet)
				seen(elector.Entry{
					Key: update.Key(), Value: update.Value(), Revision: update.Revision(),
					Deleted: update.Operation() != jetstream.KeyValuePut, Initial: initial,
				})
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	})
}

func (s *server) About() elector.About {
	stats := s.conn.NATS().Stats()
	a := elector.About{Login: s.conn.NATS().AuthRequired(), Sent: stats.OutMsgs, Received: stats.InMsgs}
	if a.Where = "NATS, not connected"; s.conn.NATS().IsConnected() {
		a.Where = "NATS at " + redact.URL(s.conn.NATS().ConnectedUrl())
	}
	a.Where += ", bucket " + s.config.bucket
	return a
}

func (s *server) Close() { s.conn.Close() }
