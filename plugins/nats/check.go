package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/internal/redact"
)

// oldest is the first version of the servers that can do what the election needs.
const oldest = "2.9"

// checkTimeout is how long the servers may take for each part of a check, so that all of it ends within plugin.start.timeout.
const checkTimeout = 3 * time.Second

// probeResult is the state of one server, queried over a connection to that server only.
type probeResult struct {
	// url has no password in it.
	url string
	// err is why the server cannot be asked. refused: the reason is the login.
	refused bool
	err     error
	version string
	// created is the creation time of this server's bucket; zero if it has none. answered: it has answered the request for it.
	created  time.Time
	answered bool
}

// Check implements elector.Checker.
func (s *server) Check(ctx context.Context) (warnings []string, err error) {
	// The bucket must exist before its creation time can be compared between the servers.
	making, cancel := context.WithTimeout(ctx, checkTimeout)
	_, _, fault := s.Read(making, "check")
	cancel()
	servers := make([]probeResult, len(s.config.connection.URLs))
	var asking sync.WaitGroup
	for i, text := range s.config.connection.URLs {
		asking.Go(func() { servers[i] = s.probe(ctx, text) })
	}
	asking.Wait()

	var faults []error
	var unreachable, reached []probeResult
	for _, f := range servers {
		switch {
		case f.refused:
			faults = append(faults, fmt.Errorf("nats.url: %s refuses the login: %w; set nats.credentials.file, or write nats://USER:PASSWORD@HOST:PORT", f.url, f.err))
		case f.err != nil:
			unreachable = append(unreachable, f)
		default:
			reached = append(reached, f)
			if older(f.version) {
				faults = append(faults, fmt.Errorf("nats.url: %s has version %s; the election needs %s or a later one", f.url, f.version, oldest))
			}
			if first := reached[0]; fault == nil && f.answered && first.answered && !f.created.Equal(first.created) {
				faults = append(faults, fmt.Errorf("nats.url: %s and %s are not in the same NATS cluster: each would have a bucket, and a master, of its own", first.url, f.url))
			}
		}
	}
	for _, f := range unreachable {
		text := fmt.Errorf("nats.url: %s cannot be reached: %w", f.url, f.err)
		if len(reached) > 0 {
			warnings = append(warnings, text.Error())
		} else {
			faults = append(faults, text)
		}
	}
	if len(faults) == 0 && fault != nil {
		faults = append(faults, remedy(fault))
	}
	if len(faults) > 0 {
		return warnings, errors.Join(faults...)
	}
	return append(warnings, s.replicas(ctx)...), nil
}

// probe asks one server alone.
func (s *server) probe(ctx context.Context, text string) probeResult {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	f := probeResult{url: redact.URL(text)}
	nc, err := nats.Connect(text, append(s.config.connection.Options(s.node.Client, s.node.Beat), nats.NoReconnect())...)
	if errors.Is(err, nats.ErrNoServers) { // which is how the library puts it
		err = errors.New("nothing listens there")
	}
	if err != nil {
		f.err, f.refused = err, errors.Is(err, nats.ErrAuthorization) || errors.Is(err, nats.ErrAuthExpired) || errors.Is(err, nats.ErrAuthRevoked)
		return f
	}
	defer nc.Close()
	f.version = nc.ConnectedServerVersion()
	js, err := jetstream.New(nc)
	if err != nil {
		return f
	}
	info, err := js.Stream(ctx, "KV_"+s.config.bucket)
	if err == nil {
		f.created = info.CachedInfo().Created
	}
	f.answered = err == nil || errors.Is(err, jetstream.ErrStreamNotFound)
	return f
}

// replicas reports which of the servers with the bucket lag behind or are gone.
func (s *server) replicas(ctx context.Context) (warnings []string) {
	err := s.request(ctx, func(ctx context.Context, kv jetstream.KeyValue) error {
		info, err := stream(ctx, kv)
		if err != nil {
			return err
		}
		if few := s.config.fewReplicas(info); few != "" {
			warnings = append(warnings, few)
		}
		if info.Cluster == nil {
			return nil
		}
		for _, replica := range info.Cluster.Replicas {
			if replica.Offline || !replica.Current {
				warnings = append(warnings, fmt.Sprintf("nats.bucket: the NATS server %s, which should keep a copy of the bucket, is down or lags behind", replica.Name))
			}
		}
		return nil
	})
	if err != nil {
		warnings = append(warnings, fmt.Sprintf("nats.bucket: how many servers keep the bucket cannot be determined: %v", err))
	}
	return warnings
}

// remedy adds advice for the operator to a server error.
func remedy(fault error) error {
	switch {
	case errors.Is(fault, jetstream.ErrJetStreamNotEnabled), errors.Is(fault, nats.ErrNoResponders):
		return fmt.Errorf("nats.url: the servers run without JetStream (%w); start them with jetstream {} in their configuration, or with -js", fault)
	case errors.Is(fault, jetstream.ErrJetStreamNotEnabledForAccount):
		return fmt.Errorf("nats.url: the login's account may not use JetStream (%w); give the account JetStream limits", fault)
	case errors.Is(fault, nats.ErrPermissionViolation):
		return fmt.Errorf("nats.url: %w", fault)
	case errors.Is(fault, context.DeadlineExceeded):
		return fmt.Errorf("nats.url: the servers are there, and JetStream does not answer: have a majority of them elected a leader? (%w)", fault)
	}
	return fault
}

// older reports whether a server's version is below the oldest that will do.
func older(version string) bool {
	var major, minor, wantMajor, wantMinor int
	if _, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d", &major, &minor); err != nil {
		return false // A build without a version.
	}
	_, _ = fmt.Sscanf(oldest, "%d.%d", &wantMajor, &wantMinor)
	return major < wantMajor || major == wantMajor && minor < wantMinor
}
