package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/plugins/lease/elector"
)

// server is a bucket on NATS JetStream.
type server struct {
	config config
	node   elector.Node
	log    *slog.Logger
	nc     *nats.Conn
	js     jetstream.JetStream
	closed chan struct{}

	mu sync.Mutex // guards the fields below
	// kv is nil until the bucket was found or made.
	kv jetstream.KeyValue
	// up lives as long as the current connection: whoever waits for an answer on a lost one waits in vain.
	up   context.Context
	drop context.CancelFunc
	// fault is why there is no connection.
	fault error
	// refused is the last thing that the login may not do; the servers give no answer to the question that needed it.
	refused *refusal
}

type refusal struct{ error }

// connect begins to connect. That no server answers is no error.
func connect(c config, node elector.Node) (elector.Bucket, error) {
	log := node.Log
	s := &server{config: c, node: node, log: log, closed: make(chan struct{})}
	s.up, s.drop = context.WithCancel(context.Background())
	var err error
	s.nc, err = c.connection.Connect(node.Client, node.Beat,
		nats.ConnectHandler(func(*nats.Conn) { s.setFault(nil) }),
		nats.ReconnectHandler(func(nc *nats.Conn) {
			log.Info("connected to NATS again", "url", nc.ConnectedUrlRedacted())
			s.setFault(nil)
		}),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
			if err != nil { // else we have closed it
				log.Warn("the connection to NATS was lost, trying again", "error", err)
				s.setFault(err)
				node.Lost()
			}
		}),
		nats.ReconnectErrHandler(func(_ *nats.Conn, err error) { s.setFault(err) }),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { s.noteAsyncError(err) }),
		nats.ClosedHandler(func(*nats.Conn) { close(s.closed) }),
	)
	if err != nil {
		s.drop()
		return nil, err
	}
	if s.js, err = jetstream.New(s.nc); err != nil {
		s.Close()
		return nil, fmt.Errorf("nats.url: JetStream: %w", err)
	}
	return s, nil
}

// setFault takes down that there is a connection, or why there is none.
func (s *server) setFault(fault error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = fault
	if fault != nil {
		s.drop()
	} else if s.up.Err() != nil {
		s.up, s.drop = context.WithCancel(context.Background())
	}
}

// noteAsyncError takes an error that the servers send outside of any answer.
func (s *server) noteAsyncError(err error) {
	s.log.Debug("NATS says", "error", err)
	if errors.Is(err, nats.ErrPermissionViolation) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.refused = &refusal{err}
	}
}

// request runs a question to the servers, which ends with the connection.
func (s *server) request(ctx context.Context, do func(context.Context, jetstream.KeyValue) error) (err error) {
	s.mu.Lock()
	up, kv, fault, refused := s.up, s.kv, s.fault, s.refused
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if unanswered := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, elector.ErrQuiet); unanswered && s.refused != refused {
			err = fmt.Errorf("the login lacks a right: %w", s.refused)
		}
	}()
	if !s.nc.IsConnected() {
		if fault == nil {
			fault = nats.ErrNoServers
		}
		if n := len(s.config.connection.URLs); n > 1 {
			return fmt.Errorf("none of the %d in nats.url can be reached, the last one because of: %w", n, fault)
		}
		return fmt.Errorf("not connected: %w", fault)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(up, func() { cancel(errors.New("the connection was lost")) }) //nolint:contextcheck // a connection outlives each question
	defer stop()
	if kv == nil {
		if kv, err = s.find(ctx); err != nil {
			return err
		}
		s.mu.Lock()
		s.kv = kv
		s.mu.Unlock()
	}
	err = do(ctx, kv)
	if errors.Is(err, jetstream.ErrStreamNotFound) || errors.Is(err, jetstream.ErrNoStreamResponse) || errors.Is(err, nats.ErrNoResponders) {
		s.mu.Lock()
		s.kv = nil // Somebody may have deleted the bucket.
		s.mu.Unlock()
	}
	return err
}

// The codes of the servers' errors when a bucket is to be kept on more servers than there are: for one that stands alone, for a cluster.
const (
	replicasNotSupported = 10074
	noSuitablePeers      = 10005
)

// find returns the bucket, and makes it if it is not there.
func (s *server) find(ctx context.Context) (jetstream.KeyValue, error) {
	kv, err := s.js.KeyValue(ctx, s.config.bucket)
	if errors.Is(err, jetstream.ErrBucketNotFound) {
		kv, err = s.js.CreateKeyValue(ctx, jetstream.KeyValueConfig{
			Bucket: s.config.bucket, Description: "who leads in clusters of Understudy", Replicas: s.config.replicas, Storage: jetstream.FileStorage,
		})
		if errors.Is(err, jetstream.ErrBucketExists) { // another node was quicker
			kv, err = s.js.KeyValue(ctx, s.config.bucket)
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
			s.log.Warn(few, "bucket", s.config.bucket)
		}
	}
	return kv, nil
}

// stream tells how the stream is in which a bucket is kept.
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

// fewReplicas says so if a bucket has fewer replicas than it should.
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
			return cmp.Or(context.Cause(ctx), err)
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
				return context.Cause(ctx)
			}
		}
	})
}

func (s *server) About() elector.About {
	stats := s.nc.Stats()
	a := elector.About{Login: s.nc.AuthRequired(), Sent: stats.OutMsgs, Received: stats.InMsgs}
	if a.Where = "NATS, not connected"; s.nc.IsConnected() {
		a.Where = "NATS at " + s.nc.ConnectedUrlRedacted()
	}
	a.Where += ", bucket " + s.config.bucket
	return a
}

// close waits until nothing of the connection is left.
func (s *server) Close() {
	s.nc.Close()
	<-s.closed
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop()
}
