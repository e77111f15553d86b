package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// oldest is the first version of the servers that the plugin was tried with.
const oldest = "3.4"

// longHistory is a number of revisions after which an etcd with compaction has certainly compacted. Three nodes write that many in seven
// hours.
const longHistory = 100_000

// checkTimeout is how long a server may take for its part of a check, so that all of it ends within plugin.start.timeout.
const checkTimeout = 3 * time.Second

// probeResult is the state of one server, queried over a connection to that server only.
type probeResult struct {
	url string
	// cluster is the id of its cluster, and revision the number of its writes.
	cluster  uint64
	revision int64
	// version and alarms are empty if the user may not ask for them.
	version string
	alarms  []string
	// uncompacted is set if the server has a long history and has never compacted it.
	uncompacted bool
	err         error
}

// Check implements elector.Checker.
func (s *store) Check(ctx context.Context) (warnings []string, err error) {
	servers := make([]probeResult, len(s.config.members))
	var asking sync.WaitGroup
	for i, url := range s.config.members {
		asking.Go(func() { servers[i] = s.probe(ctx, url) })
	}
	asking.Wait()

	var faults, unreachable []error
	var first *probeResult
	uncompacted, refused := false, false
	for i, f := range servers {
		switch {
		case errors.Is(f.err, rpctypes.ErrAuthFailed), errors.Is(f.err, rpctypes.ErrUserEmpty):
			if !refused { // The others say the same.
				faults = append(faults, fmt.Errorf("etcd.login.file: %w", f.err))
			}
			refused = true
			continue
		case errors.Is(f.err, context.DeadlineExceeded):
			unreachable = append(unreachable, fmt.Errorf("etcd.endpoints: %s gives no answer within %s; a server answers only while a majority of them works", f.url, checkTimeout))
			continue
		case f.err != nil:
			unreachable = append(unreachable, fmt.Errorf("etcd.endpoints: %w", f.err))
			continue
		}
		if first == nil {
			first = &servers[i]
		}
		uncompacted = uncompacted || f.uncompacted
		if older(f.version) {
			faults = append(faults, fmt.Errorf("etcd.endpoints: %s has version %s; the election needs %s or a later one", f.url, f.version, oldest))
		}
		if f.cluster != first.cluster {
			faults = append(faults, fmt.Errorf("etcd.endpoints: %s and %s are not in the same etcd cluster: each would have a master of its own", first.url, f.url))
		}
		for _, alarm := range f.alarms {
			warnings = append(warnings, fmt.Sprintf("etcd.endpoints: %s reports: %s; etcdctl alarm list", f.url, strings.TrimSpace(alarm)))
		}
	}
	if first == nil && !refused {
		faults = append(faults, unreachable...)
	} else {
		for _, err := range unreachable {
			warnings = append(warnings, err.Error())
		}
	}
	if uncompacted {
		warnings = append(warnings, fmt.Sprintf("etcd.endpoints: the servers have never compacted their history of %d writes, and will run out of space: start them with "+
			"--auto-compaction-retention=1h", first.revision))
	}
	return warnings, errors.Join(faults...)
}

// probe asks one server alone.
func (s *store) probe(ctx context.Context, url string) probeResult {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	c, err := s.connect(ctx, url)
	if err != nil {
		return probeResult{url: url, err: err}
	}
	defer c.close()
	f := probeResult{url: url}
	// Read any key at the first revision, to find out whether the history has been compacted.
	_, past := c.Get(c.requestContext(ctx), s.config.prefix, clientv3.WithRev(1))
	if past != nil && !errors.Is(past, rpctypes.ErrCompacted) && !errors.Is(past, rpctypes.ErrPermissionDenied) {
		f.err = s.explain(url, c.user, past)
		return f
	}
	f.err = f.describe(c.requestContext(ctx), c, s.config.prefix)
	if f.err != nil {
		f.err = s.explain(url, c.user, f.err)
	}
	f.uncompacted = past == nil && f.revision > longHistory
	return f
}

// describer is the part of a client by which a server is described.
type describer interface {
	Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error)
	Get(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error)
}

// describe asks the server for its status. etcd 3.6 gives that to root only; the header of any read names the cluster and the revision, too.
func (f *probeResult) describe(ctx context.Context, server describer, key string) error {
	status, err := server.Status(ctx, f.url)
	if err == nil {
		f.cluster, f.revision, f.version, f.alarms = status.Header.ClusterId, status.Header.Revision, status.Version, status.Errors
		return nil
	}
	if !errors.Is(rpctypes.Error(err), rpctypes.ErrPermissionDenied) {
		return err
	}
	read, err := server.Get(ctx, key)
	if err == nil {
		f.cluster, f.revision = read.Header.ClusterId, read.Header.Revision
	}
	return err
}

// older reports whether a server's version is below the oldest that will do.
func older(version string) bool {
	var major, minor, wantMajor, wantMinor int
	if _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); err != nil {
		return false // A build without a version.
	}
	_, _ = fmt.Sscanf(oldest, "%d.%d", &wantMajor, &wantMinor)
	return major < wantMajor || major == wantMajor && minor < wantMinor
}
