package e2e_test

// importRule says what the packages that match may import. The first rule that matches a package is its rule.
type importRule struct {
	// packages are patterns for path.Match, relative to the module; "/..." at the end takes what is below, too.
	packages []string
	// ours are patterns for the packages of the module that may be imported, third for those of other modules.
	// Packages of the standard library may be imported unless std names them.
	ours, third []string
	// inTests are patterns for further packages of the module that only the tests may import.
	inTests []string
	// anyThird lets every module in that is not confined.
	anyThird bool
	// std are patterns for packages of the standard library that may not be imported.
	std []string
	why string
}

// noIO keeps a core pure. Only direct imports are looked at: fmt alone brings os in.
var noIO = []string{"net", "net/...", "os", "os/...", "log", "log/...", "syscall", "io/ioutil", "math/rand", "testing/..."}

// importRules is who may import whom.
var importRules = []importRule{
	{
		packages: []string{"failover/election", "failover/election/...", "cachesync/ledger"},
		ours:     []string{"failover/election/quorum", "failover/election/insync"},
		inTests:  []string{"bootstrap/health/...", "proto/gen/..."}, // the real health judges the simulated clusters
		std:      noIO,
		why:      "a core is pure: events in, actions out, no I/O, no clock, no randomness of its own, so that any run can be replayed",
	},
	{
		packages: []string{"plugins/lease"},
		std:      noIO,
		why:      "a core is pure; it is told what the key shows, and says what to write",
	},
	{
		packages: []string{"failover/wire"},
		ours:     []string{"proto/gen/..."},
		third:    []string{"google.golang.org/protobuf/...", "golang.org/x/crypto/chacha20poly1305"},
		std:      noIO,
		why:      "a core is pure; wire only knows what a datagram looks like",
	},
	{
		packages: []string{"proto/gen/..."},
		ours:     []string{"proto/gen/..."},
		third:    []string{"google.golang.org/...", "github.com/planetscale/vtprotobuf/protohelpers"},
		why:      "generated code imports nothing of ours but generated code",
	},
	{
		packages: []string{"proto/understudy"},
		why:      "it only reads the protocol files",
	},
	{
		packages: []string{"internal/cluster"},
		ours:     []string{"proto/gen/understudy/cluster/v1"}, // for two methods that the contract has promised
		std:      noIO,
		why:      "it has the words that all parts share, so it knows none of them",
	},
	{
		packages: []string{"internal/certs", "internal/wait", "bootstrap/internal/yamltree", "internal/natscreds"},
		third:    []string{"gopkg.in/yaml.v3", "github.com/nats-io/nats.go", "github.com/cenkalti/backoff/v5"},
		why:      "a shared helper depends on no part of the product",
	},
	{
		packages: []string{"internal/cluster/lineage", "internal/retention"},
		ours:     []string{"internal/durable", "internal/boottime"},
		why:      "it keeps a file for several parts, and knows none of them",
	},
	{
		packages: []string{"bootstrap/replicated"},
		ours:     []string{"internal/durable", "plugins/component"},
		why:      "it keeps values for the node and its components, and depends on none of them",
	},
	{
		packages: []string{"internal/clusterproto"},
		ours:     []string{"proto/gen/..."},
		why:      "it turns these words into messages, and knows no part either",
	},
	{
		packages: []string{"internal/loggroup"},
		ours:     []string{"proto/gen/...", "internal/clusterproto"},
		inTests:  []string{"cachesync/ledger"},
		third:    []string{"google.golang.org/protobuf/...", "github.com/klauspost/compress/s2"},
		std:      noIO,
		why:      "the encoding of the log is pure, and serves the host, the peers and the store",
	},
	{
		packages: []string{"internal/componentrpc"},
		ours:     []string{"plugins/component", "proto/gen/..."},
		third:    []string{"google.golang.org/..."},
		why:      "it carries the public API between two processes, and knows neither the engine nor the loader",
	},
	{
		packages: []string{"plugins/component/componentplugin", "plugins/component/componenttest"},
		ours:     []string{"plugins/component/...", "plugins/contract", "internal/componentrpc"},
		third:    []string{"github.com/hashicorp/..."},
		why:      "a plugin with components and its tests link neither the engine nor Benthos",
	},
	{
		packages: []string{"test/testserver"},
		ours:     []string{"test/freeport"},
		why:      "a server for tests is a program of others and a place on loopback",
	},
	{
		packages: []string{"internal/kubeapi"},
		third:    []string{"gopkg.in/yaml.v3"},
		why:      "it is in the host, and client-go would take half a minute more to compile",
	},
	{
		packages: []string{"bootstrap/internal/propertyfile"},
		ours:     []string{"internal/textfile"},
		third:    []string{"github.com/magiconair/properties"},
		why:      "every properties file is read in one way",
	},
	{
		packages: []string{"bootstrap/internal/privatefile"},
		ours:     []string{"internal/textfile"},
		third:    []string{"gopkg.in/yaml.v3"},
		why:      "it finds the secrets in a file, for releases and mappings alike",
	},
	{
		packages: []string{"internal/spelling"},
		third:    []string{"github.com/agnivade/levenshtein"},
		why:      "it compares names, and knows no part",
	},
	{
		packages: []string{"bootstrap/internal/oauthtoken"},
		third:    []string{"golang.org/x/oauth2/..."},
		why:      "it gets tokens for connectors and notifications, and knows neither",
	},
	{
		packages: []string{"internal/grpcbuffers"},
		third:    []string{"google.golang.org/grpc/..."},
		why:      "it only configures gRPC",
	},
	{
		packages: []string{"internal/...", "bootstrap/internal/...", "test/ci/...", "test/freeport", "test/leaktest", "test/testmount"},
		ours:     []string{"internal/property", "internal/charset"}, // for its generator, and for textfile
		third:    []string{"go.uber.org/goleak", "golang.org/x/sys/...", "golang.org/x/text/..."},
		why:      "a helper of several parts knows none of them",
	},
	{
		packages: []string{"profiler/..."},
		ours:     []string{"profiler/...", "internal/textfile"},
		why:      "weaving and step events know neither processes nor gRPC",
	},
	{
		packages: []string{"failover"},
		ours:     []string{"failover/election/...", "failover/liveness", "failover/wire", "proto/gen/...", "internal/boottime", "internal/clusterproto", "internal/durable", "internal/property"},
		third:    []string{"golang.org/x/sys/..."},
		why:      "the node drives its two cores over a Transport, and knows none of the transports, nor cachesync, nor the host",
	},
	{
		packages: []string{"failover/liveness"},
		ours:     []string{"failover/election", "failover/wire"},
		third:    []string{"golang.org/x/sys/..."},
		why:      "any election can watch the process of another node's host, whatever its nodes say to each other",
	},
	{
		packages: []string{"failover/multicast", "failover/tcp", "failover/memnet", "failover/transporttest"},
		ours:     []string{"failover"},
		third:    []string{"golang.org/x/net/...", "golang.org/x/sys/...", "github.com/cenkalti/backoff/v5"},
		why:      "a transport knows failover's Transport and Packet only",
	},
	{
		packages: []string{"failover/interlok", "failover/interlok/..."},
		ours:     []string{"failover", "failover/election/...", "failover/wire", "failover/multicast", "failover/interlok/...", "internal/property"},
		third:    []string{"golang.org/x/net/...", "golang.org/x/sys/..."},
		why:      "another wire and other rules: a member of an Interlok cluster shares only the node's types with the rest",
	},
	{
		packages: []string{"cachesync"},
		ours:     []string{"cachesync/ledger", "internal/loggroup", "internal/property"},
		why:      "the replicator drives its core over Peers, and knows none of the transports, nor failover, nor the host",
	},
	{
		packages: []string{"cachesync/*"},
		ours:     []string{"cachesync", "cachesync/ledger", "cachesync/translate", "proto/gen/...", "internal/clusterproto", "internal/loggroup", "internal/textfile"},
		third:    []string{"google.golang.org/...", "golang.org/x/sys/...", "github.com/cockroachdb/pebble/v2/..."},
		why:      "what connects peers knows cachesync's interfaces only",
	},
	{
		packages: []string{"plugins/component"},
		ours:     []string{"internal/spelling"},
		third:    []string{"gopkg.in/yaml.v3"},
		why:      "the public API for components exposes neither Benthos nor the engine",
	},
	{
		packages: []string{"plugins/contract/..."},
		ours:     []string{"plugins/contract/...", "proto/gen/...", "profiler", "internal/clusterproto", "internal/loggroup", "internal/property", "internal/shimlock", "internal/textfile"},
		third:    []string{"github.com/hashicorp/...", "google.golang.org/...", "golang.org/x/sync/..."},
		why:      "the border knows both sides' types and no side's implementation",
	},
	{
		packages: []string{"plugins/failover/..."},
		ours:     []string{"plugins/failover/elector", "plugins/contract/...", "profiler", "failover", "failover/...", "internal/property"},
		anyThird: true,
		why:      "a plugin is its domain package, that package's adapters, and the contract",
	},
	{
		packages: []string{"plugins/cachesync/..."},
		// The multicast sockets, and the place on the network, are the same as the election's; the two domain packages still do not know each other.
		ours:     []string{"plugins/cachesync/mirror", "plugins/contract", "plugins/contract/keyring", "cachesync", "cachesync/...", "failover", "failover/multicast", "failover/tcp", "internal/grpcbuffers", "internal/property"},
		anyThird: true,
		why:      "a plugin is its domain package, that package's adapters, and the contract",
	},
	{
		packages: []string{"plugins/lease/elector"},
		// Of failover the clock, which goes on while the machine sleeps, and what notices that a host has died.
		ours: []string{"plugins/lease", "plugins/contract", "profiler", "failover", "failover/election/...", "failover/liveness", "internal/property"},
		why:  "the election is the same whichever servers hold the role; what knows their protocol is the engine's plugin",
	},
	{
		packages: []string{"plugins/nats/streamlog"},
		ours:     []string{"cachesync/ledger", "cachesync/translate", "internal/clusterproto", "proto/gen/..."},
		std:      noIO,
		why:      "a core is pure; it only knows what stands in the stream",
	},
	{
		packages: []string{"plugins/nats/..."},
		// Of failover only the clock, in tests.
		ours:     []string{"plugins/nats/...", "plugins/lease/elector", "plugins/contract", "internal/property", "test/freeport", "failover", "cachesync/ledger", "cachesync/translate"},
		anyThird: true,
		why:      "the plugin of an engine is the shared election, and the servers that it asks",
	},
	{
		packages: []string{"plugins/etcd"},
		// Of failover only the clock, in tests.
		ours:     []string{"plugins/lease/elector", "plugins/contract", "internal/property", "failover"},
		anyThird: true,
		why:      "the plugin of an engine is the shared election, and the servers that it asks",
	},
	{
		packages: []string{"plugins/kubernetes"},
		// Of lease the record of the role, which the Lease repeats for other programs; of failover only the clock, in tests.
		ours:  []string{"plugins/lease", "plugins/lease/elector", "plugins/contract", "internal/kubeapi", "internal/property", "failover"},
		third: []string{"gopkg.in/yaml.v3"},
		why:   "the plugin of an engine is the shared election, and the servers that it asks",
	},
	{
		packages: []string{"plugins/metrics/..."},
		// It asks its node over the control socket, as the subcommands of bootstrap do.
		ours:     []string{"plugins/metrics/meter", "plugins/contract", "plugins/contract/contracttest", "profiler", "proto/gen/...", "internal/property"},
		anyThird: true,
		why:      "an agent is the contract, the event types, and what it makes of them",
	},
	{
		packages: []string{"plugins/trace/..."},
		ours:     []string{"plugins/trace/tracer", "plugins/contract", "plugins/contract/contracttest", "profiler", "internal/property"},
		anyThird: true,
		why:      "an agent is the contract, the event types, and what it makes of them",
	},
	{
		packages: []string{"bootstrap", "bootstrap/app"},
		ours:     []string{"bootstrap/app", "bootstrap/cli", "bootstrap/builtin", "plugins/component"},
		why:      "main has arguments, signals and the exit code; everything else is cli's",
	},
	{
		packages: []string{"bootstrap/builtin"},
		ours: []string{
			"bootstrap/node/loader", "plugins/cachesync/mirror", "plugins/failover/elector", "plugins/metrics/meter", "plugins/trace/tracer",
		},
		why: "it carries the plugins, which stay processes of their own; the rest of the host never calls them",
	},
	{
		packages: []string{"bootstrap/cli"},
		ours: []string{
			"bootstrap/node", "bootstrap/config", "bootstrap/management/control", "bootstrap/management", "bootstrap/config/scaffold", "bootstrap/components/benthos/pipelinetest", "bootstrap/role/supervisor",
			"bootstrap/adapter/...", "bootstrap/role/host", "failover", "plugins/contract/...", "proto/gen/...", "internal/kubeapi", "internal/property", "bootstrap/internal/timerslack",
			"bootstrap/components", "bootstrap/components/config/catalog", "plugins/component", "internal/spelling", "bootstrap/history/timeline", "bootstrap/config/interlok",
			"bootstrap/components/trial/...", "profiler", "bootstrap/backup", "internal/durable", "bootstrap/management/profile",
			"bootstrap/components/config/functions", "bootstrap/history/journey", "bootstrap/management/attachment",
			"cachesync/peer", // init asks the node that it joins for the name of the cluster
		},
		anyThird: true,
		// Of adapter the ids of messages, of host the takeover reports, of failover the files of a node that is stopped.
		why: "a command asks a node that runs, or reads what a stopped one has left",
	},
	{
		packages: []string{"bootstrap/node"},
		ours: []string{
			"bootstrap/config", "bootstrap/management/control", "bootstrap/role/host", "bootstrap/node/loader", "bootstrap/management", "bootstrap/management/openapi", "bootstrap/config/offline", "bootstrap/adapter/...", "bootstrap/role/supervisor",
			"bootstrap/management/attachment", "bootstrap/role/parity",
			"bootstrap/internal/privatefile", "internal/componentrpc", "plugins/component", "bootstrap/health", "bootstrap/health/incident", "bootstrap/health/monitor", "bootstrap/health/notify/...",
			"bootstrap/adapter/budget", "bootstrap/config/release/...", "bootstrap/components/...", "bootstrap/role/fitness", "bootstrap/role/floating", "failover", "failover/tcp", "cachesync/ehcache", "cachesync/peer", "profiler", "plugins/contract/...",
			"bootstrap/history/...", "bootstrap/role/gate", "bootstrap/config/interlok", "bootstrap/internal/diskspace", "bootstrap/config/scaffold", "failover/multicast",
			"proto/gen/...", "internal/boottime", "internal/durable", "internal/property", "bootstrap/backup", "bootstrap/node/recentlog", "bootstrap/internal/warning",
			"bootstrap/node/upgrade", "cachesync/ledger", "cachesync/store",
		},
		inTests:  []string{"github.com/redpanda-data/benthos/v4/public/service"}, // the peer of a benchmark
		anyThird: true,
		// Of failover only where the others reach this node; of cachesync only its files, whose faults are named before a
		// plugin runs.
		why: "node puts the parts of the host together",
	},
	{
		packages: []string{"bootstrap/config/offline"},
		ours:     []string{"bootstrap/adapter/spec", "bootstrap/components/config/document"},
		third:    []string{"gopkg.in/yaml.v3"},
		why:      "it sorts the errors of an adapter file, and builds no component",
	},
	{
		packages: []string{"bootstrap/node/upgrade"},
		ours: []string{
			"bootstrap/adapter/ports", "bootstrap/adapter/spec", "bootstrap/backup", "bootstrap/config", "bootstrap/config/release",
			"internal/cluster", "internal/durable", "plugins/component",
		},
		third: []string{"gopkg.in/yaml.v3"},
		why:   "upgrade judges the past of a data folder, and starts nothing",
	},
	{
		packages: []string{"bootstrap/node/recentlog"},
		why:      "it sees only the lines of the log",
	},
	{
		packages: []string{"bootstrap/config/release/..."},
		ours:     []string{"bootstrap/adapter/spec", "bootstrap/components/config/...", "bootstrap/config/release/rollout", "bootstrap/internal/privatefile", "internal/durable", "internal/textfile"},
		third:    []string{"gopkg.in/yaml.v3", "github.com/rogpeppe/go-internal/diff"},
		why:      "release keeps and compares the files of an adapter, and builds nothing from them",
	},
	{
		packages: []string{"bootstrap/config/interlok/..."},
		ours: []string{
			"bootstrap/config/interlok/...", "bootstrap/adapter/spec", "internal/textfile", "bootstrap/internal/warning",
			// Their compilers find the patterns, paths and scripts that are gaps.
			"bootstrap/components/formats/datepattern", "bootstrap/components/formats/formula", "bootstrap/components/steps/javascript", "bootstrap/components/formats/jolt",
			"bootstrap/components/connectors/cron", "bootstrap/components/formats/jsontree", "bootstrap/components/formats/xml/xpath",
			"bootstrap/components/formats/xml/program", // finds Saxon
		},
		third: []string{"gopkg.in/yaml.v3"},
		why:   "the translation of adapter.xml produces text, and builds no component",
	},
	{
		packages: []string{"bootstrap/config/scaffold"},
		ours:     []string{"plugins/contract/keyring", "bootstrap/config"},
		why:      "the first configuration is text for people; what reads it is config's",
	},
	{
		packages: []string{"bootstrap/config/..."},
		ours:     []string{"bootstrap/config/...", "bootstrap/internal/warning", "profiler", "internal/property", "bootstrap/internal/propertyfile", "internal/textfile"},
		third:    []string{"github.com/google/uuid", "gopkg.in/yaml.v3", "github.com/agnivade/levenshtein"},
		why:      "reading the configuration starts nothing and needs nobody",
	},
	{
		packages: []string{"bootstrap/management/profile"},
		ours:     []string{"proto/gen/..."},
		third:    []string{"github.com/google/pprof/profile"},
		why:      "the node and the command rank a profile by the same code",
	},
	{
		packages: []string{"bootstrap/management/attachment"},
		ours:     []string{"bootstrap/replicated", "proto/gen/..."},
		third:    []string{"google.golang.org/..."},
		why:      "it only agrees on a change with the other nodes; the node starts the agent, and control sends the requests",
	},
	{
		packages: []string{"bootstrap/management/control"},
		ours: []string{
			"bootstrap/management/profile", "bootstrap/management/attachment",
			"bootstrap/config/release/...", "bootstrap/adapter/...", "bootstrap/adapter/failedstore", "bootstrap/config", "bootstrap/history/...", "bootstrap/role/supervisor", "bootstrap/role/host", "bootstrap/management", "plugins/contract",
			"proto/gen/...", "bootstrap/audit", "plugins/contract/keyring",
		},
		third: []string{"google.golang.org/...", "golang.org/x/sync/errgroup"},
		why:   "the commands reach the node through interfaces of their own",
	},
	{
		packages: []string{"bootstrap/health", "bootstrap/health/notify", "bootstrap/health/stall"},
		ours:     []string{"bootstrap/health", "bootstrap/health/stall"},
		std:      noIO,
		why:      "a core is pure: observations and the time in, a verdict or notifications out",
	},
	{
		packages: []string{"bootstrap/health/incident"},
		ours:     []string{"bootstrap/health", "bootstrap/health/notify"},
		std:      noIO,
		why:      "a core is pure: verdicts and the time in, alarms and incidents out",
	},
	{
		packages: []string{"bootstrap/health/notify/destination"},
		ours:     []string{"bootstrap/health", "bootstrap/health/notify", "bootstrap/internal/oauthtoken", "internal/textfile"},
		third:    []string{"github.com/wneessen/go-mail"},
		why:      "a destination formats and delivers a notification, and decides nothing",
	},
	{
		packages: []string{"bootstrap/health/monitor"},
		ours:     []string{"bootstrap/internal/diskspace", "bootstrap/health", "bootstrap/health/incident", "bootstrap/health/notify", "bootstrap/health/stall", "proto/gen/...", "internal/durable"},
		third:    []string{"golang.org/x/sys/..."},
		why:      "the monitor observes its node through an interface of its own",
	},
	{
		packages: []string{"bootstrap/audit"},
		ours:     []string{"bootstrap/adapter/ports", "proto/gen/...", "internal/durable"},
		third:    []string{"google.golang.org/protobuf/..."},
		why:      "the audit trail gets its entries from the commands, and reaches other nodes through them",
	},
	{
		packages: []string{"bootstrap/history/timeline"},
		ours:     []string{"bootstrap/adapter/ports", "proto/gen/..."},
		std:      append([]string{"time"}, noIO...),
		why:      "merging records is pure",
	},
	{
		packages: []string{"bootstrap/history/..."},
		ours:     []string{"bootstrap/history/...", "bootstrap/adapter/ports", "bootstrap/adapter/queues/...", "bootstrap/adapter/redactor", "proto/gen/...", "internal/durable"},
		inTests:  []string{"bootstrap/adapter/inflight"},
		third:    []string{"github.com/klauspost/compress/s2", "google.golang.org/protobuf/..."},
		why:      "the history gets events through a port of the engine, and reaches other nodes through an interface of its own",
	},
	{
		packages: []string{"bootstrap/backup"},
		// Of cachesync only the table, in tests.
		ours: []string{
			"bootstrap/adapter/record", "bootstrap/adapter/ports", "plugins/component", "plugins/contract", "proto/gen/...", "internal/clusterproto",
			"internal/durable", "cachesync/ledger", "cachesync/translate", "bootstrap/adapter/lists",
		},
		why: "a backup depends on no election and no kind of mirror",
	},
	{
		packages: []string{"bootstrap/role/gate"},
		ours:     []string{"bootstrap/adapter/...", "plugins/component", "plugins/contract"},
		why:      "the gate depends only on a clock and on the leases that the host passes to it",
	},
	{
		packages: []string{"bootstrap/role/fitness"},
		ours:     []string{"bootstrap/health"},
		why:      "the comparison of nodes is a pure core; the host runs its probes",
	},
	{
		packages: []string{"bootstrap/role/parity"},
		ours:     []string{"bootstrap/role/fitness", "bootstrap/role/floating", "internal/property", "plugins/contract", "plugins/contract/keyring", "profiler"},
		why:      "it compares settings and has no I/O; package node collects them, and the election carries them",
	},
	{
		packages: []string{"bootstrap/role/host"},
		ours: []string{
			"bootstrap/role/fitness", "bootstrap/adapter/...", "bootstrap/role/gate", "bootstrap/role/supervisor", "profiler", "plugins/component", "plugins/contract",
			"bootstrap/internal/closeorder",
		},
		third: []string{"golang.org/x/sys/...", "golang.org/x/sync/...", "github.com/cenkalti/backoff/v5"},
		why:   "the host's life is told over small interfaces of its own; package node fills them",
	},
	{
		packages: []string{"bootstrap/role/supervisor"},
		ours:     []string{"bootstrap/role/floating", "internal/boottime", "bootstrap/internal/pipe", "bootstrap/internal/timerslack", "internal/shimlock"},
		third:    []string{"golang.org/x/sys/...", "github.com/cenkalti/backoff/v5"},
		why:      "the shim knows a program and the time; what a mastership is comes in through an interface of its own",
	},
	{
		packages: []string{"bootstrap/cli/winservice"},
		third:    []string{"golang.org/x/sys/...", "golang.org/x/time/rate"},
		why:      "it talks to the service control manager; the command line gives it the node",
	},
	{
		packages: []string{"bootstrap/role/floating"},
		third:    []string{"github.com/vishvananda/netlink", "golang.org/x/net/ipv6", "golang.org/x/sys/..."},
		why:      "it assigns and announces addresses; the supervisor decides when",
	},
	{
		packages: []string{"bootstrap/adapter/failedstore"},
		ours: []string{
			"bootstrap/adapter/record", "bootstrap/adapter/ports", "bootstrap/components/files/filename", "internal/charset",
			"internal/durable", "bootstrap/internal/propertyfile", "proto/gen/...",
		},
		third: []string{"github.com/magiconair/properties", "google.golang.org/protobuf/..."},
		why:   "the store implements one port of the engine on disk",
	},
	{
		packages: []string{"bootstrap/adapter/budget"},
		ours:     []string{"plugins/component"},
		why:      "the memory budget counts bytes, and depends on nothing that it counts",
	},
	{
		packages: []string{"bootstrap/adapter/simulation"},
		ours:     []string{"bootstrap/adapter/...", "cachesync/ledger", "plugins/component", "bootstrap/components", "bootstrap/components/runtime/message"},
		third:    []string{"github.com/redpanda-data/benthos/v4/public/service", "gopkg.in/yaml.v3"},
		inTests:  []string{"proto/gen/understudy/history/v1", "profiler"},
		why:      "the model uses the real ledger, routing producers, timelines and weaver, and everything else is its own",
	},
	{
		packages: []string{"bootstrap/adapter/record", "bootstrap/adapter/payload"},
		ours:     []string{"bootstrap/adapter/record", "bootstrap/adapter/ports", "plugins/component"},
		std:      append([]string{"context", "sync", "sync/...", "time"}, noIO...),
		why:      "the encodings and the content of a message are pure, and depend on no decision about it",
	},
	{
		packages: []string{"bootstrap/adapter/flow", "bootstrap/adapter/recovery"},
		ours:     []string{"bootstrap/adapter/flow", "bootstrap/adapter/payload", "bootstrap/adapter/record", "bootstrap/adapter/ports", "plugins/component"},
		std:      append([]string{"context", "sync", "sync/...", "time"}, noIO...),
		why:      "a core is pure: events in, requests and effects out",
	},
	{
		packages: []string{"bootstrap/adapter/queues/groups"},
		ours:     []string{"bootstrap/adapter/ports"},
		std:      append([]string{"context", "sync", "sync/..."}, noIO...),
		why:      "a core is pure: members and times in, groups out",
	},
	{
		packages: []string{"bootstrap/adapter/lists/baseline"},
		std:      append([]string{"context", "sync", "sync/...", "crypto/rand"}, noIO...),
		why:      "a core is pure: items and outcomes in, changes and pieces to store out",
	},
	{
		packages: []string{"bootstrap/adapter/queues/queuetest"},
		ours:     []string{"bootstrap/adapter/ports", "cachesync/ledger"},
		why:      "the tests of queues run on the real ledger",
	},
	{
		packages: []string{"bootstrap/adapter/..."},
		ours:     []string{"bootstrap/adapter/...", "bootstrap/adapter/budget", "bootstrap/health", "bootstrap/internal/warning", "profiler", "bootstrap/internal/propertyfile", "internal/textfile", "internal/property", "internal/spelling", "bootstrap/internal/yamltree", "plugins/component"},
		inTests:  []string{"cachesync/ledger"}, // it decides about aliases, so a fake would prove nothing
		third:    []string{"gopkg.in/yaml.v3", "github.com/agnivade/levenshtein", "github.com/google/uuid", "github.com/cenkalti/backoff/v5", "golang.org/x/time/rate", "golang.org/x/sync/errgroup", "github.com/magiconair/properties"},
		why:      "the engine does no I/O: components, gate and mirror come in through its ports",
	},
	{
		packages: []string{"bootstrap/components/trial/compare"},
		std:      noIO,
		why:      "a core is pure: the runs of a message in, a verdict out",
	},
	{
		packages: []string{"bootstrap/components/runtime/poll/floor"},
		std:      append([]string{"context", "sync", "sync/...", "crypto/rand"}, noIO...),
		why:      "a core is pure: items and times in, messages and a state out",
	},
	{
		packages: []string{"bootstrap/components/connectors/mail/progress"},
		std:      noIO,
		why:      "a core is pure: listings and results in, the next mail and its id out",
	},
	{
		packages: []string{"bootstrap/components/connectors/pgcdc/progress"},
		std:      noIO,
		why:      "a core is pure: the log and the state of the slot in, what to skip, save and confirm out",
	},
	{
		packages: []string{"bootstrap/components/connectors/mllp/ack"},
		ours:     []string{"bootstrap/components/formats/hl7/er7"},
		std:      noIO,
		why:      "a core is pure: headers and outcomes in, acknowledgements out",
	},
	{
		packages: []string{"bootstrap/components/connectors/mail/..."},
		ours:     []string{"bootstrap/components/connectors/mail/...", "plugins/component/...", "bootstrap/internal/oauthtoken"},
		third: []string{
			"github.com/emersion/go-imap/v2/...", "github.com/emersion/go-message/...", "github.com/wneessen/go-mail/smtp",
			"github.com/bmatcuk/doublestar/v4", "golang.org/x/oauth2", "golang.org/x/text/unicode/norm",
		},
		why: "it shows that the public API for components is enough for a connector",
	},
	{
		packages: []string{"bootstrap/components/..."},
		// Tests open the samples of the releases, and play a server that breaks HTTP/2.
		inTests: []string{"cachesync/ledger", "cachesync/store", "failover", "golang.org/x/net/http2"},
		ours:    []string{"bootstrap/internal/oauthtoken", "bootstrap/internal/warning", "bootstrap/components/...", "bootstrap/adapter/...", "bootstrap/adapter/budget", "bootstrap/health", "internal/property", "bootstrap/role/supervisor", "plugins/component/...", "profiler", "proto/gen/...", "bootstrap/internal/privatefile", "internal/spelling", "internal/durable", "bootstrap/internal/diskspace", "internal/textfile", "internal/charset"},
		third: []string{
			"github.com/redpanda-data/benthos/v4/...", "google.golang.org/protobuf/...", "gopkg.in/yaml.v3", "golang.org/x/sys/...",
			"golang.org/x/text/encoding/...", "golang.org/x/text/cases", "golang.org/x/text/language", "golang.org/x/text/transform",
			"github.com/bmatcuk/doublestar/v4", "github.com/fsnotify/fsnotify", "github.com/magiconair/properties", "github.com/robfig/cron/v3",
			"github.com/nats-io/nats.go/...", "github.com/cenkalti/backoff/v5", "github.com/twmb/franz-go/...",
			"github.com/nsf/jsondiff", "github.com/google/uuid", "github.com/gorilla/handlers", "github.com/gorilla/websocket",
			"golang.org/x/net/http/httpguts", "golang.org/x/oauth2/...", "github.com/jackc/pgx/v5/...", "github.com/go-sql-driver/mysql",
			"github.com/jackc/pglogrepl",
			"github.com/klauspost/compress/...", "github.com/pierrec/lz4/v4", "github.com/itchyny/timefmt-go", "github.com/rickb777/period",
			"github.com/pkg/sftp", "golang.org/x/crypto/ssh/...", "github.com/jlaffaye/ftp", "github.com/minio/minio-go/v7/...",
			"golang.org/x/net/proxy", "github.com/ProtonMail/go-crypto/...",
			"github.com/Azure/go-amqp", "github.com/dop251/goja/...", "github.com/cockroachdb/apd/v3",
			"github.com/xuri/excelize/v2", "golang.org/x/text/unicode/norm", "github.com/twmb/avro/...",
			"github.com/santhosh-tekuri/jsonschema/v6/...", "golang.org/x/text/message", "github.com/dlclark/regexp2/v2", "golang.org/x/net/idna",
			"github.com/eclipse/paho.golang/...",
			"github.com/gorilla/mux", // from which Benthos takes the variables of a path
		},
		why: "the only package that knows Benthos knows nothing else but the engine's ports",
	},
	{
		packages: []string{"bootstrap/node/loader/..."},
		ours:     []string{"plugins/contract/...", "profiler", "bootstrap/internal/pipe", "bootstrap/internal/closeorder"},
		third: []string{
			"github.com/hashicorp/...", "google.golang.org/grpc/...", "golang.org/x/sys/...", "github.com/cenkalti/backoff/v5", "golang.org/x/time/rate",
		},
		why: "the loader launches whatever speaks the contract",
	},
	{
		packages: []string{"bootstrap/management/..."},
		ours:     []string{"bootstrap/management/...", "bootstrap/health", "proto/gen/...", "proto/understudy", "internal/textfile"},
		third:    []string{"google.golang.org/...", "golang.org/x/time/rate", "golang.org/x/oauth2", "github.com/coreos/go-oidc/v3/oidc"},
		why:      "the endpoints ask the node over an interface of their own",
	},
	{
		packages: []string{"test/e2e/generated"},
		ours:     []string{"bootstrap/adapter/...", "bootstrap/components/...", "cachesync/ledger", "plugins/component", "internal/cluster", "internal/wait"},
		why:      "it runs generated workflows with the real engine and ledger in one process, on a simulated clock, so that thousands take minutes",
	},
	{
		packages: []string{"test/e2e/returning"},
		ours: []string{
			"bootstrap/adapter/...", "bootstrap/components/...", "cachesync", "cachesync/ledger", "plugins/component", "internal/cluster/...",
			"internal/property", "internal/wait",
		},
		why: "it runs the real engine on the real mirrors of three nodes in one process, on a simulated clock",
	},
	{
		packages: []string{"test/e2e/pipelines"},
		ours:     []string{"bootstrap/adapter/...", "bootstrap/components/..."},
		third:    []string{"github.com/redpanda-data/benthos/v4/public/...", "gopkg.in/yaml.v3"},
		why:      "it runs pipelines in Benthos and in the engine side by side, in one process, so that hundreds take seconds",
	},
	{
		packages: []string{"test/e2e/connectors", "test/e2e/alarms"},
		ours:     []string{"test/e2e/cluster", "test/e2e/compat/released", "test/e2e/compat/trial", "proto/gen/...", "test/freeport", "test/testserver"},
		anyThird: true,
		why:      "it drives the binary from outside, and counts with the client library of each server",
	},
	{
		packages: []string{"test/e2e/..."},
		// interloktest is bytes and timers only, written apart from what it tests.
		ours: []string{"test/e2e/...", "proto/gen/...", "failover/interlok/interloktest", "test/freeport", "test/testserver", "test/testmount", "internal/durable"},
		third: []string{
			"google.golang.org/...", "golang.org/x/net/ipv4", "golang.org/x/sys/unix", "github.com/gofrs/flock", "gopkg.in/yaml.v3",
			"github.com/ProtonMail/go-crypto/...", "golang.org/x/crypto/ssh", // the examples need keys
			"github.com/getkin/kin-openapi/...", "github.com/coreos/go-oidc/v3/oidc/oidctest", // for the test of the HTTP routes
			"github.com/xuri/excelize/v2",    // and workbooks
			"github.com/nats-io/nats.go/...", // the replicated peer of a benchmark
			// What receivers have got is counted with clients of theirs, and a benchmark runs native Benthos beside the nodes.
			"github.com/go-sql-driver/mysql", "github.com/jackc/pgx/v5/stdlib", "github.com/redpanda-data/benthos/v4/public/...",
		},
		why: "whole-system tests drive the binary that users start, from outside",
	},
}

// testImports are the modules that tests may import whatever the rule of their package says.
var testImports = []string{
	"go.uber.org/goleak",
	module + "/internal/boottime", module + "/test/leaktest", module + "/test/freeport", module + "/test/testserver", module + "/test/testmount",
	// Starts PostgreSQL and MariaDB.
	module + "/test/e2e/cluster",
	// Judges whether a history is linearizable.
	"github.com/anishathalye/porcupine",
	// Validates against a JSON Schema.
	"github.com/xeipuuv/gojsonschema",
	// An SMTP server in the test's own process.
	"github.com/emersion/go-smtp", "github.com/emersion/go-sasl",
	// Drives a browser.
	"github.com/chromedp/chromedp",
	// What a collector of spans is sent.
	"go.opentelemetry.io/proto/otlp/...",
	// A NATS server in the test's own process, and what asks it.
	"github.com/nats-io/nats-server/v2/server", "github.com/nats-io/nats.go/...", "github.com/nats-io/jwt/v2", "github.com/nats-io/nkeys",
	module + "/plugins/nats/natstest",
}
