package main

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/understudy-ha/understudy/plugins/lease/elector"
)

// A key's revision is its modification revision: the store's revision at the key's last write. It only increases.

func (s *store) Read(ctx context.Context, key string) (value []byte, revision uint64, err error) {
	err = s.request(ctx, func(ctx context.Context, c *connection) error {
		answer, err := c.Get(ctx, s.config.prefix+key) // which a majority of the servers has to confirm
		if err == nil && len(answer.Kvs) > 0 {
			value, revision = answer.Kvs[0].Value, uint64(answer.Kvs[0].ModRevision)
		}
		return err
	})
	return value, revision, err
}

func (s *store) Replace(ctx context.Context, key string, value []byte, revision uint64) (next uint64, err error) {
	key = s.config.prefix + key
	err = s.request(ctx, func(ctx context.Context, c *connection) error {
		answer, err := c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", int64(revision))).Then(clientv3.OpPut(key, string(value))).Commit()
		switch {
		case err != nil:
			return err
		case !answer.Succeeded:
			return elector.ErrConflict
		}
		next = uint64(answer.Header.Revision)
		return nil
	})
	return next, err
}

func (s *store) Put(ctx context.Context, key string, value []byte) error {
	return s.request(ctx, func(ctx context.Context, c *connection) error {
		_, err := c.Put(ctx, s.config.prefix+key, string(value))
		return err
	})
}

func (s *store) Remove(ctx context.Context, key string) error {
	return s.request(ctx, func(ctx context.Context, c *connection) error {
		_, err := c.Delete(ctx, s.config.prefix+key)
		return err
	})
}

// Watch reads the keys first and then follows them from that revision on, so that it does not matter what was compacted since the last watch.
func (s *store) Watch(ctx context.Context, prefix string, quiet time.Duration, seen func(elector.Entry)) error {
	c, err := s.connected(ctx)
	if err != nil {
		return err
	}
	// A server that has lost the others ends the watch. A server that comes back with old data reports nothing for long, and is noticed
	// by its silence.
	err = s.follow(c.requestContext(ctx), c, s.config.prefix+prefix, quiet, seen)
	if ctx.Err() == nil && !final(err) {
		err = s.disconnect(c, err)
	}
	return err
}

func (s *store) follow(ctx context.Context, c *connection, prefix string, quiet time.Duration, seen func(elector.Entry)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(quiet, func() { cancel(elector.ErrQuiet) })
	defer timer.Stop()
	first, err := c.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	s.answered(c)
	for _, kv := range first.Kvs {
		seen(elector.Entry{Key: strings.TrimPrefix(string(kv.Key), s.config.prefix), Value: kv.Value, Revision: uint64(kv.ModRevision), Initial: true})
	}
	for answer := range c.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(first.Header.Revision+1)) {
		if err := answer.Err(); err != nil {
			return err
		}
		timer.Reset(quiet)
		for _, change := range answer.Events {
			s.received.Add(1)
			seen(elector.Entry{
				Key: strings.TrimPrefix(string(change.Kv.Key), s.config.prefix), Value: change.Kv.Value, Revision: uint64(change.Kv.ModRevision),
				Deleted: change.Type == clientv3.EventTypeDelete,
			})
		}
	}
	return cmp.Or(context.Cause(ctx), errors.New("the connection was lost"))
}
