# The targets that take too long for make check: soak tests, simulations, fuzzing, benchmarks and the figures of the manual.

.PHONY: soak soak-systems soak-builds soak-generated soak-netns soak-saturated soak-servers soak-takeovers soak-workers soak-deployments soak-attachments soak-alarms soak-neighbours
soak: fuzz sim compat soak-systems soak-builds soak-generated soak-netns soak-saturated soak-servers soak-takeovers soak-workers soak-deployments soak-attachments soak-alarms soak-neighbours ## as root: what takes too long for make check: fuzz, sim, compat and the soak- targets

soak-systems: ## as root: Wine, and the installed packages
	.ci/run packages wine

soak-builds: ## compile and link everything for Linux and macOS on arm64
	for system in linux darwin; do GOOS=$$system GOARCH=arm64 $(GO_BUILD) -o /dev/null ./...; done

soak-generated: ## all generated cases, under the race detector
	$(call race-test,-count=1 -shuffle=on -timeout=30m,$(GENERATED))

soak-netns: ## as root: every network fault for every cluster size, and random faults; RUN=TestFaults selects tests
	UNDERSTUDY_NETNS=1 go test -count=1 -vet=off -timeout=40m -run='$(RUN)' ./test/e2e/netns

soak-alarms: connector-servers ## as root: the table of alarms, including the outages of SFTP, FTP, S3, Kafka and AMQP
	UNDERSTUDY_CONNECTORS=1 go test -count=1 -vet=off -timeout=20m -v ./test/e2e/alarms

soak-neighbours: ## on an idle machine: no bad neighbour pauses a workflow for more than a second
	go test -count=1 -vet=off -timeout=30m -v ./test/e2e/neighbours -pause=1s

soak-deployments: ## 50 deployments during outages and takeovers
	go test -count=1 -vet=off -timeout=40m -run=TestDeploymentsUnderFaults ./test/e2e -deployments=50

soak-attachments: ## the agents in Go and Python are attached and detached 50 times while files flow, through a takeover
	UNDERSTUDY_PYTHON=1 go test -count=1 -vet=off -timeout=30m -run=TestAttachUnderLoad -v ./test/e2e -attachments=50

soak-saturated: ## as root: what bootstrap init writes causes no takeover in 30 minutes of saturated processors and disk; MACHINE_TIMEOUT=150ms tries another value
	UNDERSTUDY_NETNS=1 go test -count=1 -vet=off -timeout=50m -run=TestSaturated -v ./test/e2e/netns -saturated.time=30m -saturated.timeout=$(MACHINE_TIMEOUT)

soak-servers: servers $(KAFKA) ## counted runs through a PostgreSQL failover, and with one of three Kafka, NATS or etcd servers silent
	UNDERSTUDY_CONNECTORS=1 go test -count=1 -vet=off -timeout=30m -run=TestServerClusters -v ./test/e2e/connectors -silence=20s
	UNDERSTUDY_CONNECTORS=1 go test -count=1 -vet=off -timeout=30m -run=TestRemediesForLargeMessages ./test/e2e/connectors -large
	UNDERSTUDY_CONNECTORS=1 go test -count=1 -vet=off -timeout=30m -run=TestPositionUsesTheIndex -v ./bootstrap/components/connectors/sql -rows=1000000
	UNDERSTUDY_CONNECTORS=1 go test -count=1 -vet=off -timeout=30m -run=TestUnreplicatedWriteIsNoProof -v ./bootstrap/components/connectors/kafka -replicas

soak-takeovers: ## the master is killed 40 times while files flow, and 20 times while messages of JetStream do
	go test -count=1 -vet=off -timeout=30m -run='TestKillMaster$$|TestJetStream$$' ./test/e2e -kills=40
	go test -count=1 -vet=off -timeout=60m -run=TestGroupsThroughTakeovers ./test/e2e -rows=1000000

soak-workers: ## workflows on all nodes, while workers are killed, frozen and cut off
	go test -count=1 -vet=off -timeout=30m -run=TestAllNodesUnderFaults ./test/e2e -shared.rounds=3

.PHONY: bench
bench: ## benchmarks, in the format that benchstat reads
	go test -run='^$$' -bench=. -benchmem -timeout=120m ./...

ROUNDS ?= 9
CRASH_FIGURES := Engines/^failover$$/(crash|handover)|Engines/(etcd|nats|kubernetes)/crash|Delay
# $(call measure,PACKAGE,BENCHMARKS,ITERATIONS,FLAGS)
measure = UNDERSTUDY_DIST=$(CURDIR)/dist UNDERSTUDY_NETNS=1 UNDERSTUDY_CONNECTORS=1 go test -vet=off $(1) -run='^$$' -bench='$(2)' -benchtime=$(3)x $(4) | grep --line-buffered . | tee -a dist/figures.txt
begin-figures = mkdir -p dist && printf 'version: %s\ncores: %s\nrounds: %s\n' $(VERSION) $$(nproc) $(ROUNDS) > dist/figures.txt
WORKFLOWS ?= 300
measure-installation = $(call measure,./test/e2e/installation,Installation,1,-timeout=0 -workflows=$(WORKFLOWS))
measure-state = $(call measure,./test/e2e,OrderBy|LargeState,1,-timeout=0)
measure-jobs = $(call measure,./test/e2e/jobs,.,1,-timeout=0 -count=3)
JOB_TOOLS := node jq xsltproc xmllint gpg
.PHONY: figures
figures: dist servers $(KAFKA) ## as root on an idle machine: measure for about an hour, and write the figures of the manual and the README; ROUNDS=9
	@[ $$(id -u) -eq 0 ] && hash ip keepalived psql java ssh-keygen $(JOB_TOOLS) || { echo "make figures needs root, iproute2, keepalived, PostgreSQL, Java, OpenSSH, and $(JOB_TOOLS)"; exit 1; }
	@$(begin-figures)
	$(call measure,./test/e2e,Everyday,1,-count=3)
	$(call measure,./test/e2e,CostOfALine,1,-count=3)
	$(call measure,./test/e2e,BusyTakeover,1,-takeovers=$(ROUNDS))
	$(call measure,./test/e2e,IdleLatency,$(ROUNDS)00)
	$(call measure,./test/e2e/connectors,Kafka$$/pool=1,1,-messages=50000)
	$(call measure,./test/e2e,TakeoverToOutput/^crash(-500-workflows|-100000-failed|-20000-waiting)?$$,1,-takeovers=$(ROUNDS))
	$(call measure,./test/e2e/netns,$(CRASH_FIGURES),$(ROUNDS))
	$(measure-state)
	$(measure-jobs)
	$(measure-installation)
	@# These mostly wait for timeouts, so they run side by side. The last step reports a missing result.
	$(call measure,./test/e2e/netns,FloatingAddress/./keepalived,$(ROUNDS)) & \
	$(call measure,./test/e2e/netns,Engines/etcd/machine|LostMachine/etcd,$(ROUNDS)) & \
	$(call measure,./test/e2e/netns,LostMachine/(understudy|keepalived),$(ROUNDS)); wait
	go run ./test/e2e/figures dist/figures.txt docs/reference/performance.md README.md

.PHONY: figures-jobs
figures-jobs: dist ## on an idle machine with node, jq, xsltproc, xmllint and gpg: only the processor time of services, agents and commands
	@$(begin-figures)
	$(measure-jobs)
	go run ./test/e2e/figures -only jobs dist/figures.txt docs/reference/performance.md

.PHONY: figures-installation
figures-installation: dist ## on an idle machine with PostgreSQL and sshd: only the table of WORKFLOWS=300 workflows
	@$(begin-figures)
	$(measure-installation)
	go run ./test/e2e/figures -only installation dist/figures.txt docs/reference/performance.md

.PHONY: figures-state
figures-state: dist ## on an idle machine: only order-by and the table of large state
	@$(begin-figures)
	$(measure-state)
	go run ./test/e2e/figures -only state dist/figures.txt docs/reference/performance.md

N ?= 1000000
SEED ?= 0
.PHONY: sim
sim: ## the simulations: N=1000000 schedules of the election, a 200th of the mirror's, a 20th of the engine's, a 500th of the poller's, a 50th of generated workflows; or one with its trace: SEED=7
	go test -count=1 -timeout=0 -run='TestSimulation$$' -v ./failover/election -sim.schedules=$(N) -sim.seed=$(SEED) | grep -v '^===' 
	go test -count=1 -timeout=0 -run='Simulate|History' ./cachesync -seeds=$$(( ($(N) + 199) / 200 )) -seed=$(SEED)
	go test -count=1 -timeout=0 -v ./bootstrap/adapter/simulation -run=Simulation -schedules=$$(( ($(N) + 19) / 20 )) -seed=$(SEED)
	go test -count=1 -timeout=0 ./bootstrap/components/runtime/poll -run='TestSimulation(OfRealSources)?$$' -seeds=$$(( ($(N) + 499) / 500 ))
	go test -count=1 -timeout=0 -v ./test/e2e/generated -run=TestGeneratedWorkflows -runs=$$(( ($(N) + 49) / 50 ))
	go test -count=1 -timeout=0 ./test/e2e/returning -runs=$$(( ($(N) + 199) / 200 ))

TIME ?= 20m
.PHONY: chaos
chaos: ## as root: every fault there is at a cluster under load, and every message counted; TIME=20m, SEED=7 draws the same faults
	go test -count=1 -timeout=0 -run='TestOperators$$' -v ./test/e2e -operators.deployments=50 -operators.seed=$(SEED)
	go test -count=1 -run=TestFreshest -v ./test/e2e
	UNDERSTUDY_NETNS=1 go test -count=1 -timeout=0 -run='TestChaos$$|TestSickMachines|TestClonedStandby' -v ./test/e2e/netns -chaos.time=$(TIME) -chaos.seed=$(SEED)

FUZZTIME ?= 10s
.PHONY: fuzz
fuzz: ## every fuzz target, FUZZTIME=10s each
	.ci/fuzz $(FUZZTIME)
