# make demo shows the main job, make test proves it; make help lists the rest.
# Go, make and bash are all that demo, run and test need. Other tools are installed into ~/.cache/understudy/tools.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-builtin-rules

ifndef VERSION
VERSION := $(shell packaging/version)
endif

BUF_VERSION                := v1.76.0
PROTOC_GEN_GO_VERSION      := v1.36.12
PROTOC_GEN_GO_GRPC_VERSION := v1.6.2
PROTOC_GEN_VTPROTO_VERSION := v0.6.2
GOLANGCI_LINT_VERSION      := v2.16.0
NFPM_VERSION               := v2.48.0
GOTESTSUM_VERSION          := v1.13.0
ACTIONLINT_VERSION         := v1.7.12
GOVULNCHECK_VERSION        := v1.11.0
# Servers for tests, from conda-forge.
ETCD_VERSION               := 3.4.16
KUBERNETES_VERSION         := 1.34.3
HELM_VERSION               := 4.2.0

# Binaries carry their version and nothing of the machine that built them. Tests are compiled in the same way: what one of them has compiled
# serves all, and a fresh clone compiles everything once.
export CGO_ENABLED ?= 0
export GOFLAGS     := -trimpath -buildvcs=false -gcflags=all=-dwarf=false $(GOFLAGS)
# With GOGC=400 the compiler and the linker take more memory and less time.
BUILD_ENV := CGO_ENABLED=0 GOGC=400
GO_BUILD  := $(BUILD_ENV) go build -ldflags '-s -w -X main.version=$(VERSION)'
EXE       := $(shell go env GOEXE)
SHA256SUM := $(if $(shell command -v sha256sum),sha256sum,shasum -a 256)
EXAMPLE   := $(shell find bootstrap/example -type f)

ALL_PLUGINS := failover cachesync metrics trace nats etcd kubernetes
ifeq ($(MAKECMDGOALS),demo)
PLUGINS := failover cachesync
else
PLUGINS := $(ALL_PLUGINS)
endif

# All checkouts share this folder. Each entry is named NAME-VERSION, and tests use the entries whose version is pinned above or in
# .ci/servers: see test/testserver/tools.go.
TOOLS              := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/understudy/tools
BUF                := $(TOOLS)/buf-$(BUF_VERSION)/buf
PROTOC_GEN_GO      := $(TOOLS)/protoc-gen-go-$(PROTOC_GEN_GO_VERSION)/protoc-gen-go
PROTOC_GEN_GO_GRPC := $(TOOLS)/protoc-gen-go-grpc-$(PROTOC_GEN_GO_GRPC_VERSION)/protoc-gen-go-grpc
PROTOC_GEN_VTPROTO := $(TOOLS)/protoc-gen-go-vtproto-$(PROTOC_GEN_VTPROTO_VERSION)/protoc-gen-go-vtproto
GOLANGCI_LINT      := $(TOOLS)/golangci-lint-$(GOLANGCI_LINT_VERSION)/golangci-lint
NFPM               := $(TOOLS)/nfpm-$(NFPM_VERSION)/nfpm
GOTESTSUM          := $(TOOLS)/gotestsum-$(GOTESTSUM_VERSION)/gotestsum
ACTIONLINT         := $(TOOLS)/actionlint-$(ACTIONLINT_VERSION)/actionlint
GOVULNCHECK        := $(TOOLS)/govulncheck-$(GOVULNCHECK_VERSION)/govulncheck
RUNTESTS           := dist/ci/runtests
ETCD               := $(TOOLS)/etcd-$(ETCD_VERSION)/bin/etcd
KUBE_APISERVER     := $(TOOLS)/kubernetes-$(KUBERNETES_VERSION)/bin/kube-apiserver
HELM               := $(TOOLS)/helm-$(HELM_VERSION)/bin/helm

# Packages with whole-system tests; they want the machine for themselves and come after the others.
E2E := $$(go list ./test/e2e/... | grep -v -e /e2e/compat -e /e2e/neighbours)
# The connectors, formats and Benthos pipelines. Most of their test programs link Benthos, so make test leaves them to make test-all.
COMPONENTS := ./bootstrap/components ./bootstrap/config/interlok ./test/e2e/pipelines
# The commands, the console, health, deployments, backups, the elections on external servers, and the tools of CI.
OPERATIONS := ./bootstrap/cli ./bootstrap/management ./bootstrap/health ./bootstrap/config/release ./bootstrap/backup \
              ./plugins/etcd ./plugins/kubernetes ./plugins/nats ./test/ci
# $(call below,FOLDERS) are patterns for the packages in and below these folders.
below = $(1) $(addsuffix /%,$(1))
# $(call listed,ARGUMENTS) are the packages that go prints with these arguments. The variables that use it call it once, when they are needed.
listed = $(or $(patsubst github.com/understudy-ha/understudy/%,./%,$(shell CGO_ENABLED=$(CGO_ENABLED) GOFLAGS='$(GOFLAGS)' go $(1))),$(error go $(1) has failed))
UNIT_TESTS  = $(eval UNIT_TESTS := $(filter-out $(call below,./test/e2e),$(call listed,list ./...)))$(UNIT_TESTS)
SHORT       = $(UNIT_TESTS) ./test/e2e/docs ./test/e2e/pipelines
# Packages in which the race detector has nothing to find.
CORES       = $(eval CORES := $(filter-out $(CONNECTOR_TESTS) $(ELECTION),$(call listed,run ./test/ci/sequential $(UNIT_TESTS))))$(CORES)
# Only its tests have goroutines, which run simulations side by side.
ELECTION   := ./failover/election
# Packages with many generated cases. make race and make cores run the short selection, and make soak all.
GENERATED  := ./cachesync ./cachesync/store ./failover ./bootstrap/components/formats/csv ./bootstrap/adapter/simulation \
              ./bootstrap/components/benthos/oracle \
              ./bootstrap/components/files ./bootstrap/components/files/records ./bootstrap/health/notify \
              ./bootstrap/components/formats/xml ./bootstrap/components/formats/xml/dom ./bootstrap/components/formats/xml/xpath
# Tests among them that call the mirror's store from one goroutine, and take a minute under the race detector. make soak runs them there.
SEQUENTIAL := TestLargePayload$$|TestDamagedFile$$|TestPowerLossAtAnyOperation$$|CutAtAnyByte$$
# The elections on servers of others, and what starts those servers.
ENGINES    := ./test/testserver ./plugins/lease/... ./plugins/nats ./plugins/etcd ./plugins/kubernetes
# The stories with real nodes that prove the main job: a master killed and one stopped under load, a handover, a mirror that survives the
# whole cluster, failed messages, and the configuration's faults. The rules for imports are checked with them.
STORIES := TestStory$$|TestExample$$|TestHandover$$|TestDiskSurvivesTheCluster|TestFailedMessagesOutliveTheirNode|TestWrongConfiguration|TestImports$$

# The tests in and below ./bootstrap/components that make test runs: the samples of the releases, and the cost of a message.
GUARDS  := TestSamplesOfReleases|TestKeysOfRelease|TestRecordedIdentities|TestBudgetOfALine

# $(call go-test,FLAGS,PACKAGES) is go test; -vet=off, because make lint runs go vet. CI sets RETRY_LOG. A failed test is then retried once
# and listed in that file, unless the retry could hide a race, a lost or duplicated message or two masters: see test/ci/runtests/policy.go.
# RESULT_LOG gets the result and the duration of each test.
go-test = $(if $(RETRY_LOG),$(RUNTESTS) -gotestsum=$(GOTESTSUM) -log="$(RETRY_LOG)" -results="$(RESULT_LOG)" -packages="$(2)" -- $(1),go test $(1) $(2))
# Linking is a third of the work. Only the compiler and the linker get GOGC, because some tests measure memory.
FAST_TOOLS := -toolexec='env GOGC=400'
# The race detector needs cgo. Programs that the tests build must not inherit that, or their libraries would be compiled once more.
race-test = CGO_ENABLED=1 $(call go-test,-race $(FAST_TOOLS) -exec='env CGO_ENABLED=0 GORACE=$(GORACE)' -vet=off $(1),$(2))
# A program with the race detector sleeps for a second before it exits, and tests start hundreds of them.
GORACE := atexit_sleep_ms=0
# $(call affected,PACKAGES) are these packages, or with SINCE=COMMIT those that a change since that commit can affect.
affected = $(if $(SINCE),go run ./test/ci/affected $(SINCE) $(1),echo $(1))
# $(call if-affected,PACKAGES,COMMAND) runs the command with the affected packages in $$packages, unless there are none.
if-affected = $(if $(strip $(1)),packages=$$($(call affected,$(1))); \
	if [ -z "$$packages" ]; then echo "No change since $(SINCE) affects these tests."; else $(2); fi)
TEST_TOOLS := $(if $(RETRY_LOG),$(GOTESTSUM) $(RUNTESTS))

.PHONY: help
help: ## list the targets
	@sed -n 's/^\([a-z0-9-]*\):.*## \(.*\)/\1\t\2/p' Makefile test/soak.mk | expand -t 16

DIST ?= dist
.PHONY: dist
dist: $(EXAMPLE:bootstrap/example/%=$(DIST)/config/%) ## build bin, lib with its checksums, and an example config into dist/, or DIST=elsewhere
	@mkdir -p $(DIST)/bin $(DIST)/lib
	@$(BUILD_ENV) packaging/compile ./bootstrap $(PLUGINS:%=./plugins/%)
	$(GO_BUILD) -o $(DIST)/bin/ ./bootstrap
	$(GO_BUILD) -o $(DIST)/lib/ $(PLUGINS:%=./plugins/%)
	@$(call update-sums,$(ALL_PLUGINS))

# $(call update-sums,PLUGINS) replaces their checksums in one step, because a running node may restart a plugin at any time. Others stay listed.
update-sums = cd $(DIST)/lib && sums=$$(mktemp .sums-XXXXXX) \
	&& for plugin in $(1:%=%$(EXE)); do [ ! -e $$plugin ] || $(SHA256SUM) $$plugin; done > $$sums \
	&& { [ ! -e SHA256SUMS ] || sed $(1:%=-e '/ [ *]%$(EXE)$$/d') SHA256SUMS >> $$sums; } \
	&& chmod 644 $$sums && mv $$sums SHA256SUMS

# What has been changed in its config since stays as it is.
$(DIST)/config/%: bootstrap/example/%
	@mkdir -p $(@D)
	@cp $< $@

ARCHES          ?= amd64 arm64
WINDOWS_ARCHES  ?= amd64

.PHONY: packages
packages: $(NFPM) ## deb, rpm and tar.gz for amd64 and arm64, a container image, a zip for Windows, lists of modules and checksums, into dist/packages; ARCHES=amd64 WINDOWS_ARCHES=
	for arch in $(ARCHES); do GOOS=linux GOARCH=$$arch $(MAKE) --no-print-directory dist DIST=dist/linux-$$arch EXE= VERSION=$(VERSION); done
	for arch in $(WINDOWS_ARCHES); do GOOS=windows GOARCH=$$arch $(MAKE) --no-print-directory dist DIST=dist/windows-$$arch EXE=.exe VERSION=$(VERSION); done
	@mkdir -p dist/texts dist/tool
	$(GO_BUILD) -o dist/texts/understudy ./bootstrap
	go -C packaging/tool build -buildvcs=false -o $(CURDIR)/dist/tool/ ./...
	VERSION=$(VERSION) EPOCH=$$(git log -1 --format=%ct) ARCHES="$(ARCHES)" WINDOWS_ARCHES="$(WINDOWS_ARCHES)" NFPM=$(NFPM) SBOM=dist/tool/sbom IMAGE=dist/tool/image packaging/build

.PHONY: demo
demo: dist ## three nodes, one killed and one stopped while 2000 files flow; KEEP=1 keeps the folder
	@$(GO_BUILD) -o dist/e2e/demo$(EXE) ./test/e2e/demo
	@dist/e2e/demo$(EXE) -dist dist -dir dist/demo $(if $(KEEP),-keep)

NODE         ?= 1
CONSOLE_PORT ?= $(shell expr 9179 + $(NODE) 2>/dev/null || echo 9179)
# The console's login, unless the configuration has one.
CONSOLE_LOGIN = $(if $(shell grep -s '^ *management.token.file' dist/config/bootstrap.properties),,-Dmanagement.token.file=data/console.token -Dmanagement.token.optional=true)
.PHONY: run
run: dist ## one node with its console: drop a file into dist/in, see dist/out; make run NODE=2 elsewhere joins; CONSOLE_PORT=9180
	@echo "node-$(NODE): dist/in -> dist/out, ends with Ctrl-C"
	@echo "console: http://127.0.0.1:$(CONSOLE_PORT)/ui/"
	@$(if $(CONSOLE_LOGIN),echo "log in there with the token in dist/data/console.token: the second word of its line")
	@mkdir -p dist/in dist/data
	@[ -s dist/data/console.token ] || (umask 077; echo "console $$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n') operator" > dist/data/console.token)
	@cd dist && exec bin/bootstrap$(EXE) -Dfailover.interface=lo -Dnode.id=node-$(NODE) -Ddata.dir=data/node-$(NODE) -Dmanagement.listen=127.0.0.1:$(CONSOLE_PORT) $(CONSOLE_LOGIN) bootstrap.properties

.PHONY: agent
agent: ## build your agent in agents/NAME into dist/lib, and add its checksum; NAME=hold
	@[ -n "$(NAME)" ] || { echo "Name a folder in agents/, as in: make agent NAME=hold"; exit 2; }
	$(GO_BUILD) -o $(DIST)/lib/ ./agents/$(NAME)
	@$(call update-sums,$(NAME))

INSTALL_DIR = $(or $(GOBIN),$(shell go env GOBIN),$(shell go env GOPATH | cut -d: -f1)/bin)
.PHONY: install
install: ## install bootstrap, which contains its main plugins, into ~/go/bin or GOBIN=elsewhere
	@$(BUILD_ENV) packaging/compile ./bootstrap
	$(GO_BUILD) -o "$(INSTALL_DIR)/" ./bootstrap
	@echo "installed $(INSTALL_DIR)/bootstrap$(EXE)"
	@[ "$$(command -v bootstrap)" -ef "$(INSTALL_DIR)/bootstrap$(EXE)" ] || echo 'To run it by name: export PATH="$(INSTALL_DIR):$$PATH"'

.PHONY: picture
picture: dist ## take the README's screenshot of the web page again; needs Chromium
	test/e2e/screenshot $(DIST) docs/operate/web-page.png

# Many packages wait for processes and connections most of the time, so more of them run at once than there are processors.
# Go repeats only the tests that a change affects. -count, -shuffle and -exec would turn that off; make race and make cores shuffle.
# A test here that runs go, make or git must call cluster.TrackSources.
SHORT_FLAGS := $(FAST_TOOLS) -short -vet=off -p=6
# make test links these large libraries, but hardly calls them. They compile faster without optimisation.
UNOPTIMISED := $(foreach library,nats-io/nats-server chromedp getkin,-gcflags='github.com/$(library)/...=-N -l -dwarf=false')

.PHONY: test test-operations test-all
test: $(TEST_TOOLS) ## the election, the mirror, the agents, the engine, and the main stories with real nodes on loopback
	$(call go-test,$(SHORT_FLAGS) $(UNOPTIMISED),$(filter-out $(call below,$(COMPONENTS) $(OPERATIONS)),$(SHORT)))
	$(call go-test,$(SHORT_FLAGS) $(UNOPTIMISED) -run='$(GUARDS)',./bootstrap/components ./bootstrap/components/recorded)
	$(call go-test,$(FAST_TOOLS) $(UNOPTIMISED) -vet=off -parallel=4 -run='$(STORIES)',./test/e2e)

test-operations: $(TEST_TOOLS) ## the commands, the console, health, deployments, backups, and the elections on NATS, etcd and Kubernetes
	$(call go-test,$(SHORT_FLAGS),$(filter $(call below,$(OPERATIONS)),$(SHORT)))

test-all: test test-operations ## make test, make test-operations, and the tests of all connectors and formats
	$(call go-test,$(SHORT_FLAGS),$(filter $(call below,$(COMPONENTS)),$(SHORT)))

.PHONY: stories
stories: $(TEST_TOOLS) ## every story with real nodes on loopback, which takes some twenty minutes; TESTED=1 leaves out those of make test and make cores
	$(call go-test,-count=1 -vet=off -parallel=4 -timeout=40m$(if $(TESTED), -skip='$(STORIES)|TestGeneratedWorkflows'),$(E2E))

.PHONY: servers
servers: $(ETCD) $(KUBE_APISERVER) $(HELM) ## install etcd, kube-apiserver, kubectl and helm for tests, by micromamba; without them those tests are skipped

.PHONY: engines
engines: servers $(TEST_TOOLS) ## the elections on NATS, etcd and so on, whose servers are killed, frozen and started again
	$(call go-test,-count=1 -vet=off -timeout=10m,$(ENGINES))

# Each file installs the test servers of one connector, and adds to these lists. Its STORIES_NAME are the beginnings of the names of its tests
# in test/e2e/connectors.
CONNECTOR_SERVERS :=
CONNECTOR_DEBS    :=
CONNECTOR_TESTS   :=
MAVEN_DEPENDENCY  := mvn -q -B org.apache.maven.plugins:maven-dependency-plugin:3.8.1
-include .ci/servers/*.mk

.PHONY: connector-servers
connector-servers: $(CONNECTOR_SERVERS)

# Every server passes the storage suite, and one of each protocol a counted relay. make soak-files runs the relays through the others.
FURTHER_RELAYS := TestFTPCount/(Pure-FTPd|ProFTPD)|TestS3Count/SeaweedFS|TestCollectedUploads/(vsftpd|Pure-FTPd|ProFTPD|MinIO)

# A connector is named after its package. All formats but Avro count as one, and mixed has the end-to-end tests that no connector names.
FORMATS        := $(filter-out %/avro,$(filter ./bootstrap/components/formats/%,$(CONNECTOR_TESTS)))
SERVED         := $(filter-out ./test/e2e/% $(OPERATIONS),$(sort $(CONNECTOR_TESTS)))
CONNECTORS     := $(notdir $(filter-out $(FORMATS),$(SERVED))) formats mixed
served-packages = $(filter $(if $(filter formats,$(1)),$(FORMATS),%/$(1)),$(SERVED))
any-of          = ^($(subst $() ,|,$(strip $(1))))
served-stories  = $(if $(filter mixed,$(1)),-skip='$(FURTHER_RELAYS)|$(call any-of,$(foreach name,$(CONNECTORS),$(STORIES_$(name))))', \
                  $(if $(STORIES_$(1)),-run='$(call any-of,$(STORIES_$(1)))' -skip='$(FURTHER_RELAYS)'))
served-e2e      = $(if $(strip $(call served-stories,$(1))),./test/e2e/connectors)

.PHONY: connectors $(CONNECTORS:%=connector-%)
connectors: $(CONNECTORS:%=connector-%) ## all connectors on real servers, or one as in make connector-kafka; needs Java, Maven, micromamba and the packages of make debs
	$(call if-affected,$(filter $(OPERATIONS),$(CONNECTOR_TESTS)),UNDERSTUDY_CONNECTORS=1 $(call race-test,-count=1 -timeout=25m,$$packages))

$(CONNECTORS:%=connector-%): connector-%: connector-servers $(TEST_TOOLS)
	$(call if-affected,$(call served-packages,$*),UNDERSTUDY_CONNECTORS=1 $(call race-test,-count=1 -p=2 -timeout=25m,$$packages))
	$(call if-affected,$(call served-e2e,$*),UNDERSTUDY_CONNECTORS=1 $(call race-test,-count=1 -parallel=4 -timeout=25m $(call served-stories,$*),$$packages))

.PHONY: debs
debs: ## list the Debian packages that make connectors needs
	@echo $(sort $(CONNECTOR_DEBS))

.PHONY: compat
compat: $(TEST_TOOLS) ## compare this tree with the previous release, by running the binaries of both
	$(call go-test,-count=1 -vet=off -parallel=4 -timeout=60m,./test/e2e/compat/...)
	$(if $(UNDERSTUDY_CONNECTORS),$(call go-test,-count=1 -vet=off -timeout=30m -run='^TestRelease|^TestRemediesAfterAnUpgrade',./test/e2e/connectors))

.PHONY: samples
samples: ## record the stored data, the keys, a backup, the SQL tables and the election records of the newest release
	go test -count=1 -vet=off -timeout=60m ./test/e2e/compat/data ./test/e2e/compat/clusters -run='^TestStored$$/upgrade|^TestRecord' -record

# Reports what has changed in the protocols since the tree in the folder AGAINST, and a node or plugin of that one would not understand.
.PHONY: breaking
breaking: $(BUF)
	$(BUF) breaking --against $(AGAINST)

RACE_STORIES := TestStory$$|TestCleanStop|TestPluginKilled|TestStrangers

# The race tests are divided into groups, among which CI rotates. The group other has the packages that no group names.
RACE_GROUPS     := operations components engine mirror election other
RACE_operations := $(OPERATIONS)
RACE_components := $(COMPONENTS)
RACE_engine     := ./bootstrap/adapter
RACE_mirror     := ./cachesync ./plugins/cachesync
RACE_election   := ./failover ./plugins/failover ./plugins/lease
CONCURRENT       = $(filter-out $(CORES) $(ELECTION) $(if $(TESTED),$(SERVED)),$(UNIT_TESTS))
race-packages    = $(if $(RACE_$(1)),$(filter $(call below,$(RACE_$(1))),$(CONCURRENT)), \
                   $(filter-out $(call below,$(foreach group,$(RACE_GROUPS),$(RACE_$(group)))),$(CONCURRENT)))

.PHONY: race race-nodes $(RACE_GROUPS:%=race-%)
race: $(RACE_GROUPS:%=race-%) race-nodes ## the unit tests of all code with goroutines, and real nodes, under the race detector; TESTED=1 leaves out those of make connectors

$(RACE_GROUPS:%=race-%): race-%: $(TEST_TOOLS)
	$(call if-affected,$(filter-out $(GENERATED),$(call race-packages,$*)),$(call race-test,-shuffle=on -p=4 -timeout=30m,$$packages))
	$(call if-affected,$(filter $(GENERATED),$(call race-packages,$*)),$(call race-test,-short -shuffle=on -skip='$(SEQUENTIAL)',$$packages))

race-nodes: $(TEST_TOOLS)
	GORACE=$(GORACE) UNDERSTUDY_DIST= UNDERSTUDY_E2E_RACE=1 $(call go-test,-count=1 -vet=off -timeout=20m -run='$(RACE_STORIES)',./test/e2e)

.PHONY: cores simulations sequential
cores: simulations sequential ## the tests of the state machines and of all other packages without concurrency, and the mutations of the engine

simulations: $(TEST_TOOLS)
	$(call if-affected,$(ELECTION),$(call go-test,-vet=off -shuffle=on -timeout=60m,$$packages))
	$(call go-test,-vet=off -timeout=60m -run='TestMutations$$',./bootstrap/adapter/simulation)
	go test -count=1 -vet=off -timeout=60m -v -run=TestGeneratedWorkflows ./test/e2e/generated # -v prints the seeds

sequential: $(TEST_TOOLS)
	$(call if-affected,$(filter-out $(GENERATED),$(CORES)),$(call go-test,-vet=off -shuffle=on -timeout=60m,$$packages))
	$(call if-affected,$(filter $(GENERATED),$(CORES)),$(call go-test,-short -vet=off -shuffle=on -timeout=60m,$$packages))

# Lists the units among which CI rotates, the most important first. Each line has a name, and the folders of the unit's own files.
.PHONY: units
units:
	@$(foreach group,$(filter-out operations,$(RACE_GROUPS)),echo race-$(group) $(call race-packages,$(group));)
	@$(foreach name,$(CONNECTORS),echo connector-$(name) $(call served-packages,$(name)) $(call served-e2e,$(name));)
	@echo race-nodes
	@echo neighbours ./test/e2e/neighbours
	@echo packages ./packaging
	@echo netns ./test/e2e/netns
	@echo wine ./.ci/wine ./packaging/windows ./test/e2e/windows

.PHONY: e2e
e2e: ## whole-system tests alone; as root with iproute2 also in network namespaces
	UNDERSTUDY_NETNS=1 go test -count=1 -timeout=30m -v $(E2E)

.PHONY: neighbours
neighbours: $(TEST_TOOLS) ## a counted workflow beside bad neighbours, some of which take all processors
	$(call go-test,-count=1 -vet=off -timeout=30m,./test/e2e/neighbours)

.PHONY: netns
netns: $(TEST_TOOLS) ## as root, with iproute2 and nftables: clusters in network namespaces, with lost, late and cut-off traffic
	UNDERSTUDY_NETNS=1 $(call go-test,-short -count=1 -vet=off -timeout=30m,./test/e2e/netns)

.PHONY: wine
wine: ## as root on Debian: the zip for Windows, its services and programs, under Wine
	.ci/wine/run

include test/soak.mk

.PHONY: tools
tools: $(TEST_TOOLS) $(GOLANGCI_LINT) $(BUF) $(ACTIONLINT) $(PROTOC_GEN_GO) $(PROTOC_GEN_GO_GRPC) $(PROTOC_GEN_VTPROTO) $(NFPM) ## install the tools of make check
	go -C packaging/tool mod download

# The linter's cache holds findings with absolute paths, and exclusions do not apply to the paths of another checkout. So that all checkouts
# can share the cache, each is copied to the same place and linted there. Findings are printed with relative paths.
LINTED := $(TOOLS)/lint-$(GOLANGCI_LINT_VERSION)
.PHONY: lint
lint: $(GOLANGCI_LINT) $(BUF) $(ACTIONLINT) ## golangci-lint with go vet, buf lint, actionlint
	@$(call lock,$(LINTED)); rm -rf $(LINTED)/tree; mkdir -p $(LINTED)/tree; \
		git ls-files -z --cached --others --exclude-standard | while IFS= read -rd '' file; do [ ! -e "$$file" ] || printf '%s\0' "$$file"; done | \
		tar -c -f - --null -T - | tar -x -f - -C $(LINTED)/tree; \
		echo golangci-lint run ./...; cd $(LINTED)/tree; GOLANGCI_LINT_CACHE=$(LINTED)/cache $(GOLANGCI_LINT) run ./...
	$(BUF) lint
	$(ACTIONLINT) .github/workflows/*.yml

.PHONY: platforms
platforms: ## check the types of all packages for Linux on arm64, macOS and Windows
	go run ./test/ci/typecheck ./... linux/arm64 darwin/arm64 windows/amd64

.PHONY: vuln
vuln: $(GOVULNCHECK) ## look for known vulnerabilities in the code that the product calls; needs the internet
	$(GOVULNCHECK) ./...

.PHONY: proto
proto: $(BUF) $(PROTOC_GEN_GO) $(PROTOC_GEN_GO_GRPC) $(PROTOC_GEN_VTPROTO) ## generate proto/gen anew
	cd proto && PATH="$(dir $(PROTOC_GEN_GO)):$(dir $(PROTOC_GEN_GO_GRPC)):$$PATH" $(BUF) generate --template buf.gen.yaml ..
	cd proto && PATH="$(dir $(PROTOC_GEN_VTPROTO)):$$PATH" $(BUF) generate --template buf.gen.datagram.yaml \
	  --path understudy/failover/v1/datagram.proto --path understudy/failover/v1/liveness.proto --path understudy/cluster/v1 \
	  --path understudy/mirror/v1/mirror.proto --path understudy/mirror/v1/store.proto --path understudy/history/v1 ..

.PHONY: check
check: ## what CI runs: the mandatory steps, and the units that are due
	.ci/run

.PHONY: clean
clean: ## remove dist/; the installed tools stay in ~/.cache/understudy/tools
	rm -rf dist

$(RUNTESTS): $(wildcard test/ci/runtests/*.go)
	go build -o $@ ./test/ci/runtests

# $(call lock,PATH) waits for other checkouts, and holds the lock until the line of the recipe ends. macOS has no flock.
lock = mkdir -p $(dir $(1)); exec 9>$(1).lock; if command -v flock >/dev/null; then flock 9; fi
# ENTRY is the folder in TOOLS that contains the target.
ENTRY = $(TOOLS)/$(firstword $(subst /, ,$(@:$(TOOLS)/%=%)))
# $(call install,COMMANDS) runs commands that create ENTRY, unless it is complete. Its file .installed is written last, so an interrupted
# installation starts over. A program can exist before its entry is complete, so these targets are phony. Separate the commands by
# semicolons: bash ignores a failure before &&.
install = @$(call lock,$(ENTRY)); [ ! -e $(ENTRY)/.installed ] || exit 0; \
	echo "Installing $(ENTRY)"; rm -rf $(ENTRY); $(1); touch $(ENTRY)/.installed
.PHONY: $(BUF) $(PROTOC_GEN_GO) $(PROTOC_GEN_VTPROTO) $(PROTOC_GEN_GO_GRPC) $(NFPM) $(GOTESTSUM) $(ACTIONLINT) $(GOVULNCHECK) $(GOLANGCI_LINT) \
	$(ETCD) $(KUBE_APISERVER) $(HELM) $(CONNECTOR_SERVERS)

MICROMAMBA = micromamba create -y -q --override-channels -c conda-forge -p $(ENTRY)
# $(call compiled,VERSION,PACKAGE) installs a tool by go install.
compiled = $(call install,GOBIN=$(ENTRY) go install $(2)@$(1))
# $(call prebuilt,VERSION,PACKAGE) installs a tool from conda-forge if micromamba is there and has it. Otherwise it compiles the tool, which takes minutes.
prebuilt = $(call install,if command -v micromamba >/dev/null && $(MICROMAMBA) $(@F)=$(1:v%=%); \
	then ln -s bin/$(@F) $@; else GOBIN=$(ENTRY) go install $(2)@$(1); fi)
# $(call conda,PACKAGES) installs servers from conda-forge.
conda = $(call install,command -v micromamba >/dev/null || { echo "micromamba is not installed. Tests also take programs that are on the PATH."; exit 1; }; \
	$(MICROMAMBA) $(1))

$(BUF):
	$(call prebuilt,$(BUF_VERSION),github.com/bufbuild/buf/cmd/buf)
$(PROTOC_GEN_GO):
	$(call compiled,$(PROTOC_GEN_GO_VERSION),google.golang.org/protobuf/cmd/protoc-gen-go)
$(PROTOC_GEN_VTPROTO):
	$(call compiled,$(PROTOC_GEN_VTPROTO_VERSION),github.com/planetscale/vtprotobuf/cmd/protoc-gen-go-vtproto)
$(PROTOC_GEN_GO_GRPC):
	$(call compiled,$(PROTOC_GEN_GO_GRPC_VERSION),google.golang.org/grpc/cmd/protoc-gen-go-grpc)
$(NFPM):
	$(call compiled,$(NFPM_VERSION),github.com/goreleaser/nfpm/v2/cmd/nfpm)
$(GOTESTSUM):
	$(call compiled,$(GOTESTSUM_VERSION),gotest.tools/gotestsum)
$(ACTIONLINT):
	$(call prebuilt,$(ACTIONLINT_VERSION),github.com/rhysd/actionlint/cmd/actionlint)
$(GOVULNCHECK):
	$(call compiled,$(GOVULNCHECK_VERSION),golang.org/x/vuln/cmd/govulncheck)
$(GOLANGCI_LINT):
	$(call prebuilt,$(GOLANGCI_LINT_VERSION),github.com/golangci/golangci-lint/v2/cmd/golangci-lint)
$(ETCD):
	$(call conda,etcd=$(ETCD_VERSION))
$(KUBE_APISERVER):
	$(call conda,kubernetes-server=$(KUBERNETES_VERSION) kubernetes-client=$(KUBERNETES_VERSION))
$(HELM):
	$(call conda,kubernetes-helm=$(HELM_VERSION))
