package mirror

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/peer"
	"github.com/understudy-ha/understudy/cachesync/store"
	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/generation"
	"github.com/understudy-ha/understudy/internal/cluster/lineage"
	"github.com/understudy-ha/understudy/internal/cluster/logentry"
	"github.com/understudy-ha/understudy/internal/retention"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/contract/keyring"
)

var (
	errNotConfigured = errors.New("the mirror has not been configured: Configure comes first")
	errConfigured    = errors.New("the mirror has been configured before: Configure comes once")
)

// mirror implements contract.CacheSync with a Replicator and its connections to the peers.
type mirror struct {
	log *slog.Logger
	// version is reported to the host.
	version string

	mu      sync.RWMutex // guards running
	running *running     // nil before Configure
}

// running is what Configure has started.
type running struct {
	nodeID string
	// group is the multicast address and port by which the peers are found, or the election; ehcache the file that was read.
	group, ehcache string
	// introduced is set if the election has to pass this node's address on to the others.
	introduced bool
	// moved is closed and replaced when that address changes.
	moved atomic.Pointer[chan struct{}]

	hub        *peer.Hub
	replicator *cachesync.Replicator
	store      *store.Store // nil in memory
	recorder   *recorder    // nil without a quorum
	// lost is set if a damaged store has been set aside.
	lost error

	endReplicator, endHub context.CancelFunc
	replicatorEnded       chan error
	hubEnded              chan error
	shutdown              sync.Once
	failure               error // of the shutdown
}

var (
	_ contract.CacheSync = (*mirror)(nil)
	_ contract.Adopter   = (*mirror)(nil)

	_ contract.SetRecorder = (*mirror)(nil)
	_ contract.NodeBarrer  = (*mirror)(nil)
	_ contract.PeerLearner = (*mirror)(nil)
	_ contract.FormatUser  = (*mirror)(nil)

	_ logentry.GroupCommitter = (*mirror)(nil)
)

func newMirror(log *slog.Logger) *mirror { return &mirror{log: log} }

// current returns what runs.
func (m *mirror) current() (*running, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.running == nil {
		return nil, errNotConfigured
	}
	return m.running, nil
}

// Configure implements contract.CacheSync.
func (m *mirror) Configure(_ context.Context, from contract.MirrorConfig) (contract.MirrorInfo, error) {
	config, err := ConfigFromProperties(from)
	if err := errors.Join(err, config.Validate()); err != nil {
		return contract.MirrorInfo{}, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running != nil {
		return contract.MirrorInfo{}, errConfigured
	}
	m.running, err = startOrRepair(config, m.log) //nolint:contextcheck // what is started outlives this call
	if err != nil {
		return contract.MirrorInfo{}, err
	}
	return contract.MirrorInfo{Name: name, Version: m.version, Address: m.running.hub.Address()}, nil
}

// storeFolder is where the table is kept in the node's data folder.
const storeFolder = "mirror"

// openStore opens the store, or returns nil if the table is kept in memory.
func openStore(config Config, log *slog.Logger) (*store.Store, error) {
	dir := filepath.Join(config.DataDir, storeFolder)
	if config.Store == OnDisk {
		return store.Open(store.Options{Dir: dir, Log: log, Failed: func(err error) {
			log.Error("the mirror cannot write its store and ends", "error", err)
			os.Exit(1)
		}})
	}
	if config.DataDir != "" && store.Exists(dir) {
		log.Warn("mirror: an earlier run has kept messages on disk, they are not looked at", "path", dir, "cachesync.store", string(config.Store))
	}
	return nil, nil
}

// wallOfBoot is a clock that keeps running while the machine is suspended, so that a standby can measure how long its master has been
// silent.
func wallOfBoot() func() time.Time {
	clock := failover.SystemClock()
	return func() time.Time { return time.Unix(0, 0).Add(clock()) }
}

// start opens all resources first, and then starts the goroutines.
func start(config Config, log *slog.Logger) (_ *running, err error) {
	if config.Ehcache != "" {
		log.Info("mirror: the defaults are those of ehcache.xml", "path", config.Ehcache, "group", config.group().String(),
			"mode", string(config.Mirror.Mode))
	}
	if config.Unicast != nil {
		log.Info("mirror: without multicast the election introduces the peers; cachesync.group, .port and .ttl are not used")
	}
	for _, notice := range config.Notices {
		log.Warn("mirror: " + notice)
	}
	peerConfig, err := config.peerConfig(rand.Text())
	if err != nil {
		return nil, err
	}
	var ring keyring.Ring
	if config.KeyFile != "" {
		if ring, err = keyring.Load(config.KeyFile); err != nil {
			return nil, fmt.Errorf("failover.key.file: %w", err)
		}
		peerConfig.Keys = ring.Derive(peer.KeyPurpose)
	}
	now := wallOfBoot()
	peerConfig.Now = now
	r := &running{
		nodeID: config.Mirror.NodeID, group: config.group().String(), ehcache: config.Ehcache,
		replicatorEnded: make(chan error, 1), hubEnded: make(chan error, 1),
	}
	parts := cachesync.Parts{Groups: true, Log: log, Now: now}
	if config.Records {
		r.recorder = newRecorder()
		parts.Recorder = r.recorder
	}
	if r.store, err = openStore(config, log); err != nil {
		return nil, err
	}
	if r.store != nil {
		parts.Store = r.store
		defer func() {
			if err != nil {
				err = errors.Join(err, r.store.Close())
			}
		}()
	}
	var datagrams peer.Datagrams // nil: the host knows where the peers are
	if config.Unicast == nil {
		if datagrams, err = openMulticast(config); err != nil {
			return nil, err
		}
	}
	if r.hub, err = peer.Listen(peerConfig, datagrams, log); err != nil {
		return nil, err
	}
	if config.Unicast != nil {
		r.group, r.introduced = "the election", true
	}
	parts.Peers, config.Mirror.Limits.Clock = r.hub, retention.Follow(config.DataDir)
	parts.Admit = func(g generation.Generation) error {
		record, err := lineage.Load(config.DataDir)
		if err == nil && !record.Follows(g) {
			return errors.New("its data is from before " + g.String())
		}
		return err
	}
	if r.replicator, err = cachesync.New(config.Mirror, parts); err != nil {
		return nil, errors.Join(err, r.hub.Close())
	}
	moved := make(chan struct{})
	r.moved.Store(&moved)
	r.run(config, ring, peerConfig.Advertise, log)
	return r, nil
}

// run starts the goroutines. If one fails, the process exits: a restart is better than a mirror without its peers or its disk.
func (r *running) run(config Config, ring keyring.Ring, advertised string, log *slog.Logger) {
	var replicating, serving context.Context
	replicating, r.endReplicator = context.WithCancel(context.Background())
	serving, r.endHub = context.WithCancel(context.Background())
	var bounding sync.WaitGroup
	if os.Getenv("GOGC") == "" { // an explicit setting wins
		bounding.Go(func() { r.replicator.BoundGarbage(replicating) })
	}
	go func() {
		err := r.replicator.Run(replicating)
		if replicating.Err() == nil {
			log.Error("the mirror cannot write its store and ends", "error", err)
			os.Exit(1)
		}
		bounding.Wait()
		r.replicatorEnded <- err
	}()
	var following sync.WaitGroup
	following.Go(func() { r.followAddress(serving, config, advertised, log) })
	following.Go(func() { r.followMembership(serving, config.DataDir) })
	if config.KeyFile != "" {
		use := func(next keyring.Ring) error { return r.hub.SetKeys(next.Derive(peer.KeyPurpose)) }
		following.Go(func() { ring.Follow(serving, config.KeyFile, log, use) })
	}
	go func() {
		err := r.hub.Run(serving, r.replicator)
		if serving.Err() == nil {
			log.Error("the mirror has lost its line to the peers and ends", "error", err)
			os.Exit(1)
		}
		following.Wait()
		r.hubEnded <- err
	}()
}

// membershipInterval is how often the host's record is read.
const membershipInterval = 500 * time.Millisecond

// followMembership keeps the mirror out of the in-sync set while the host records that the node is not a member.
func (r *running) followMembership(ctx context.Context, dataDir string) {
	for again := dataDir != ""; again; again = wait.Sleep(ctx, membershipInterval) {
		if record, err := lineage.Load(dataDir); err == nil {
			r.replicator.SetExcluded(record.Excluded)
		}
	}
}

// Lead implements contract.CacheSync.
func (m *mirror) Lead(ctx context.Context, term contract.Term) (contract.Lead, error) {
	return m.LeadWithBacklog(ctx, term, "")
}

// LeadWithBacklog implements contract.BacklogLeader.
func (m *mirror) LeadWithBacklog(ctx context.Context, term contract.Term, reason string) (contract.Lead, error) {
	r, err := m.current()
	if err == nil {
		err = r.unrepaired(r.replicator.State())
	}
	if err != nil {
		return contract.Lead{}, err
	}
	return r.replicator.LeadWithBacklog(ctx, term, reason)
}

// UseFormat implements contract.FormatUser.
func (m *mirror) UseFormat(_ context.Context, version uint32) error {
	r, err := m.current()
	if err == nil && r.store != nil {
		r.store.UseFormat(version)
	}
	return err
}

// Follow implements contract.CacheSync.
func (m *mirror) Follow(context.Context) (refusedBy contract.Term, err error) {
	r, err := m.current()
	if err != nil {
		return contract.Term{}, err
	}
	return r.replicator.Follow(), nil
}

// Commit implements contract.CacheSync.
func (m *mirror) Commit(_ context.Context, term contract.Term, op contract.Op, quiet bool, settle func(contract.CommitResult, error)) {
	r, err := m.current()
	if err != nil {
		if settle != nil {
			settle(contract.NotLeading, err)
		}
		return
	}
	r.replicator.Commit(term, op, quiet, settle)
}

// CommitGroup implements logentry.GroupCommitter.
func (m *mirror) CommitGroup(term contract.Term, changes []logentry.Entry, settle func([]logentry.Outcome)) {
	r, err := m.current()
	if err != nil {
		settle(slices.Repeat([]logentry.Outcome{{Result: contract.NotLeading, Err: err}}, len(changes)))
		return
	}
	r.replicator.CommitGroup(term, changes, settle)
}

// Preload implements contract.Preloader.
func (m *mirror) Preload(ctx context.Context, term contract.Term, op contract.Op) (release func()) {
	r, err := m.current()
	if err != nil {
		return func() {} // the commit reports the error
	}
	return r.replicator.Preload(ctx, term, op)
}

// Bar implements contract.NodeBarrer.
func (m *mirror) Bar(_ context.Context, barred contract.Barred) error {
	r, err := m.current()
	if err != nil {
		return err
	}
	r.replicator.SetBarred(cachesync.Barred(barred))
	return nil
}

// Watch implements contract.CacheSync.
func (m *mirror) Watch(ctx context.Context, changed func(contract.MirrorState)) error {
	r, err := m.current()
	if err != nil {
		return err
	}
	return r.watch(ctx, changed)
}

func (r *running) state(s cluster.MirrorState) contract.MirrorState {
	s.Stalled = s.Stalled || r.unrepaired(s) != nil
	if r.introduced {
		s.Address = r.hub.Address()
	}
	return s
}

// Learn implements contract.PeerLearner.
func (m *mirror) Learn(_ context.Context, addresses []string) error {
	r, err := m.current()
	if err != nil {
		return err
	}
	r.hub.Learn(addresses) //nolint:contextcheck // the announcements that it sends outlive the call
	return nil
}

// Adopted implements contract.Adopter.
func (m *mirror) Adopted(ctx context.Context, taken func([]contract.Entry)) error {
	r, err := m.current()
	if err != nil {
		return err
	}
	return r.replicator.Adopted(ctx, taken)
}

// Status implements contract.CacheSync.
func (m *mirror) Status(context.Context) (contract.MirrorStatus, error) {
	r, err := m.current()
	if err != nil {
		return contract.MirrorStatus{}, err
	}
	s := r.replicator.Status()
	status := contract.MirrorStatus{
		NodeID: r.nodeID, Address: r.hub.Address(), State: r.state(s.State), MasterID: s.Master,
		Entries: uint64(s.Entries), Bytes: uint64(s.Bytes), DedupeIDs: uint64(s.DedupeIDs), Dropped: r.hub.Dropped(),
		InSyncSet: s.Record.Members, Store: s.Store, Fault: s.Fault, DedupeReach: s.DedupeReach, DedupeUse: s.DedupeUse,
		Group: r.group, Ehcache: r.ehcache, Damaged: r.store != nil && r.store.Damaged() || r.unrepaired(s.State) != nil,
		OutrankedBy: s.OutrankedBy, Outranked: s.Outranked, OtherKey: r.hub.OtherKey(),
	}
	if s.Heard >= 0 {
		status.Heard = &s.Heard
	}
	if s.Lag >= 0 {
		status.Lag = &s.Lag
	}
	standbys := make(map[string]cachesync.PeerStatus, len(s.Peers))
	for _, p := range s.Peers {
		standbys[p.ID] = p
	}
	for _, known := range r.replicator.Members() {
		p := standbys[known.ID]
		status.Peers = append(status.Peers, contract.MirrorPeer{
			NodeID: known.ID, Address: known.Address, Connected: p.Connected || known.Connected, InSync: p.InSync,
			Acknowledged: p.Acknowledged, LagEntries: p.LagEntries, Lag: p.Lag,
			LargeMessagesStall: p.LargeMessagesStall || r.hub.HandshakesStall(known.ID),
		})
		delete(standbys, known.ID)
	}
	for _, p := range s.Peers {
		if _, silent := standbys[p.ID]; silent { // it announces itself no more, and commits may wait for it
			status.Peers = append(status.Peers, contract.MirrorPeer{
				NodeID: p.ID, InSync: p.InSync, Acknowledged: p.Acknowledged, LagEntries: p.LagEntries, Lag: p.Lag,
			})
		}
	}
	return status, nil
}

// Shutdown implements contract.CacheSync. It stops writing before it closes the connections, so that no change is committed without being
// sent to the standbys.
func (m *mirror) Shutdown(context.Context) error {
	m.mu.RLock()
	r := m.running
	m.mu.RUnlock()
	if r == nil {
		return nil // nothing was started
	}
	r.shutdown.Do(func() {
		r.endReplicator()
		err := <-r.replicatorEnded
		r.endHub()
		err = errors.Join(err, <-r.hubEnded)
		if r.store != nil {
			err = errors.Join(err, r.store.Close())
		}
		if err != nil {
			r.failure = fmt.Errorf("shut the mirror down: %w", err)
		}
	})
	return r.failure
}
