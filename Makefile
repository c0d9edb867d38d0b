# `make help` lists the targets.

SHELL := /bin/bash
.DEFAULT_GOAL := help

VENV := .build-venv
PYTHON := $(VENV)/bin/python
SUITE := Tests/Conformance/suite
FORMATTED := Package.swift Examples Sources Tests Tools
SWIFT_RESOURCES = $(shell swiftc -print-target-info | sed -nE 's/.*"runtimeResourcePath": "(.*)".*/\1/p')

# Nobody debugs what CI builds, and its hour is short.
SYMBOLS := $(if $(CI),-debug-info-format none)

# bin/martlet is stripped, so the release and test builds skip debug information unless DEBUG_INFO=1.
RELEASE_SYMBOLS := $(if $(DEBUG_INFO),,-debug-info-format none)

# One set of flags for everything that is measured or shipped: release and bench must be the same.
# Cross-module optimization stands in for @inlinable; the test build checks exclusivity. The
# linker folds functions that are alike, and packs what is relocated at start where glibc knows that.
PACKED := $(shell ldd --version | awk 'NR == 1 && $$NF >= 2.36 {print "-Xlinker -z -Xlinker pack-relative-relocs"}')
LINKER := -Xswiftc -use-ld=lld -Xlinker --no-export-dynamic -Xlinker --icf=all $(PACKED)
RELEASE := -c release --scratch-path .build-release --static-swift-stdlib $(RELEASE_SYMBOLS) \
	-Xswiftc -cross-module-optimization -Xswiftc -enforce-exclusivity=unchecked $(LINKER)
BUILT := .build-release/release

# The test build has the tests and every program, with assertions and exclusivity checks (ADR 56).
TESTING := -c release --scratch-path .build-test $(RELEASE_SYMBOLS) \
	-Xswiftc -cross-module-optimization -Xswiftc -enable-testing -Xswiftc -assert-config -Xswiftc Debug $(LINKER)
TESTED := .build-test/release
TEST_TOOLCHAIN := $(CURDIR)/.build-test/toolchain
SWIFT_TESTS := $(TESTED)/martletPackageTests.xctest --testing-library swift-testing

# With TEST_BUILD=1, conformance, simulate and robustness build nothing, and run what `make test` built last.
ifdef TEST_BUILD
export MARTLET := $(CURDIR)/.build-test/bin/martlet
SERVER := test-server
PROGRAMS := $(TESTED)
else
SERVER := build
PROGRAMS := $(BUILT)
endif

# link-archives <build flags>: the linker searches the products' folder first, so it takes the archives there.
STATIC_LIBRARIES := expat lz4 pcre2-8 protobuf snappy sqlite3 yaml z zstd
link-archives = products=$$(swift build $(1) --show-bin-path) && mkdir -p "$$products" \
	&& for name in $(STATIC_LIBRARIES); do ln -sf "$$(clang -print-file-name=lib$$name.a)" "$$products/"; done

# The scratch copy to which Tools/mutants applies Tests/Mutants.
MUTATED := --package-path .build-mutants/package

# One build for the tests under the address sanitizer, the fuzzer and the audit: it is optimized and
# counts edges for libFuzzer, which is linked into the program Fuzz alone. The other is optimized, too,
# or a seed of the simulation would take minutes; but for the few tests of SHORT=1, where building is what takes long.
ADDRESS = -c release --scratch-path .build-address --sanitize=address -Xswiftc -enable-testing \
	-Xswiftc -Xfrontend -Xswiftc -sanitize=fuzzer -Xlinker -L$(SWIFT_RESOURCES)/clang/lib/linux $(SYMBOLS)
THREAD = $(if $(SHORT),,-c release -Xswiftc -enable-testing) --scratch-path .build-thread \
	--sanitize=thread $(SYMBOLS)
FUZZ := .build-address/release/Fuzz

# With SHORT=1 the sanitizers get a subset that builds quickly: Raft's scenarios, the units that have threads
# or call the system, and some seeds of the simulation; the address sanitizer the fuzzer's corpus, too.
SHORT_MODULES := Journal,RaftCore,Simulation,SystemEnvironment
SHORT_TESTS := ScenarioTests|JournalTests|GroupsTests|SystemEnvironmentTests|ReplaysExactly|FuzzReplay
ADDRESS_BUILD = MARTLET_FUZZ=1 $(if $(SHORT),MARTLET_MODULES=$(SHORT_MODULES)$(COMMA)FuzzTargets)
THREAD_BUILD = $(if $(SHORT),MARTLET_MODULES=$(SHORT_MODULES)$(COMMA)Groups)
COMMA := ,

# These run nodes in real time, so they do not share the cores with the simulations.
CLUSTER_TESTS := ^(ClientTests|TestingTests|MartletSnippets)\.
# These have timeouts, which expire while the simulations occupy all threads of their process.
TIMED_TESTS := ^(AdminClient|Backup|Kubernetes|ObjectStorage|Resilience|S3Storage|SchemaRegistry)Tests\.

# Sizes of a run; those of CI are in .ci/run.
SECONDS ?= 600
AUDIT_SEEDS ?= 1000
PROBE_SEEDS ?= 1500
LEAK_SEEDS ?= 20
FILTER ?= $(if $(SHORT),$(SHORT_TESTS))
TARGET ?=

COUNT ?= 60000
SEEDS ?= 3000
FROM ?= 1
TWICE ?= 10
MUTANT_SEEDS ?= 400
REWRITE ?=
CELLS ?=
SEED ?=
ROUNDS ?= 1
SHORT ?=
KILLS ?= 100
STEPS ?=
# The suite's tests mostly wait for elections and timeouts, so three files at a time fit two cores.
JOBS ?= 3

# The last release, which `make upgrade` builds unless RELEASED_MARTLET names its binary.
RELEASED_COMMIT := 5426670
RELEASED_MARTLET ?= .build-released/$(RELEASED_COMMIT)/bin/martlet

VERSION = $(shell sed -n 's/^version: //p' Deploy/helm/martlet/Chart.yaml)
REGISTRY ?= ghcr.io/martlet
IMAGE_TAG ?= $(VERSION)
HELM_PATH = PATH="$(abspath $(VENV))/helm/bin:$$PATH"

.PHONY: sbom check-release chart kustomize image checksums publish kubernetes operator operator-image operator-lifecycle
.PHONY: bench-xds xds-faults
.PHONY: test-build test-server
.PHONY: help setup libraries build run test check format scenarios simulate probes mutants \
	model-mutants conformance demo-load demo-streams bench bench-targets bench-kv bench-streams bench-placement bench-tenants bench-observability bench-discovery bench-capacity robustness failover \
	bench-data bench-sdk bench-cache cache-faults bench-queues backup-faults tiering-faults slowness hooks clean sanitize sanitize-address sanitize-thread leaks fuzz fuzz-build fuzz-samples audit \
	history-check lint verify test-tools conformance-scripts conformance-suite upgrade install uninstall \
	package fresh-clone console-at-scale diagnosis mirror-faults pipeline-faults \
	outside-package api-docs schema-comparison

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## /{printf "  make %-20s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

setup: ## install the linters and third-party clients that tests and benchmarks need
	@Tools/setup $(VENV)

libraries: ## install the C libraries that the server links, if they are missing
	@Tools/libraries

build test scenarios simulate mutants model-mutants sanitize-address sanitize-thread leaks fuzz-build fuzz-samples \
	audit: libraries

build: ## build the release binary, bin/martlet
	@$(call link-archives,$(RELEASE))
	swift build $(RELEASE) --product Martlet
	@mkdir -p bin
	@strip -o bin/martlet.new $(BUILT)/Martlet
	@Tools/check-binary bin/martlet.new
	@mv bin/martlet.new bin/martlet
	@ls -l bin/martlet

# Under sudo, or in another user's checkout, a build would leave files that the owner cannot replace.
install: $(if $(SUDO_USER),,$(shell test -O Makefile && echo build)) ## install into PREFIX=/usr/local; run `make build` first if you use sudo
	@tree=$$(mktemp -d) && trap 'rm -rf "$$tree"' EXIT && Packaging/stage "$$tree" && sh "$$tree/install"

uninstall: ## remove what `make install` installed, except the configuration
	@Packaging/install --uninstall

package: build ## write a tarball, a Debian package and their checksums to dist/
	@Packaging/package

sbom: build ## write the binary's bill of materials to dist/
	@Packaging/sbom

check-release: build ## check that all versions match TAG=v1.2.3, and write the release notes to dist/
	@Packaging/check-release '$(TAG)'

chart: ## pack the Helm charts into dist/; REGISTRY holds their images
	@$(HELM_PATH) Packaging/chart $(REGISTRY)

kustomize: ## regenerate Deploy/kustomize/base from the chart
	@base=$$($(HELM_PATH) Packaging/kustomize-base) && echo "$$base" >Deploy/kustomize/base/martlet.yaml

image: ## build the container image with docker: REGISTRY, IMAGE_TAG; PUSH=1 pushes it
	docker build --tag $(REGISTRY)/martlet:$(IMAGE_TAG) .
	$(if $(PUSH),docker push $(REGISTRY)/martlet:$(IMAGE_TAG))

operator: libraries ## build the Kubernetes operator, bin/martlet-operator
	@$(call link-archives,$(RELEASE))
	swift build $(RELEASE) --product Operator
	@mkdir -p bin
	@strip -o bin/martlet-operator $(BUILT)/Operator
	@Tools/check-binary bin/martlet-operator

operator-image: ## build the operator's container image with docker: REGISTRY, IMAGE_TAG; PUSH=1 pushes it
	docker build --file Packaging/operator.Dockerfile --tag $(REGISTRY)/martlet-operator:$(IMAGE_TAG) .
	$(if $(PUSH),docker push $(REGISTRY)/martlet-operator:$(IMAGE_TAG))

checksums: ## write dist/SHA256SUMS for all release files in dist/
	cd dist && shopt -s nullglob && sha256sum -- *.deb *.tar.gz *.tgz *.zip *.cdx.json </dev/null >SHA256SUMS

publish: chart ## publish the images, the charts and dist/ as a release; the release workflow runs this
	$(MAKE) checksums
	@$(HELM_PATH) Packaging/publish $(REGISTRY) $(VERSION) martlet martlet-operator

.PHONY: bench-flags flags-long
.PHONY: provider terraform-faults
provider: libraries ## build the Terraform provider as dist/*.zip, and into the filesystem mirror dist/terraform
	@$(call link-archives,$(RELEASE))
	swift build $(RELEASE) --product TerraformProvider
	@Tools/check-binary $(BUILT)/TerraformProvider
	@Packaging/notices >$(BUILT)/THIRD-PARTY-NOTICES
	@Packaging/provider $(BUILT)/TerraformProvider dist/terraform $(BUILT)/THIRD-PARTY-NOTICES
	@cp dist/terraform/terraform.local/martlet/martlet/*.zip dist/

run: build ## build, then start one node on loopback (etcd on 2379, Kafka on 9092)
	bin/martlet start --dev

test: check test-build ## check formatting and generated code, then run the Swift tests
	$(SWIFT_TESTS) --skip '$(CLUSTER_TESTS)|$(TIMED_TESTS)'
	$(SWIFT_TESTS) --filter '$(TIMED_TESTS)'
	$(SWIFT_TESTS) --filter '$(CLUSTER_TESTS)'

# SwiftPM finds tests with the libIndexStore of the compiler's toolchain, so the wrapper needs such a folder.
test-build: libraries ## build the Swift tests and every program into .build-test
	@$(call link-archives,$(TESTING))
	@mkdir -p '$(TEST_TOOLCHAIN)'/{bin,lib} && cp -p Tools/swiftc-for-tests '$(TEST_TOOLCHAIN)/bin/swiftc'
	@ln -sf '$(SWIFT_RESOURCES)/../libIndexStore.so' '$(TEST_TOOLCHAIN)/lib/'
	SWIFT_EXEC='$(TEST_TOOLCHAIN)/bin/swiftc' swift build --build-tests --disable-xctest $(TESTING)

test-server:
	@mkdir -p .build-test/bin
	@strip -o '$(MARTLET).new' $(TESTED)/Martlet
	@Tools/check-binary '$(MARTLET).new'
	@mv '$(MARTLET).new' '$(MARTLET)'

verify: ## run the long checks, which take hours; STEPS='upgrade fuzz' selects steps
	@Tools/verify $(STEPS)

lint: setup ## ruff, mypy, shellcheck and actionlint, except on the files in Tools/lint-exempt.txt
	@Tools/lint $(VENV)

test-tools: setup ## test the scripts in Tools, and the manual's links
	$(PYTHON) -m pytest -q -p no:cacheprovider --timeout 120 Tests/Tools

check: ## check formatting, that generated code is up to date, and that the mutants apply
	Tools/mutants check
	swift format lint --strict --parallel --recursive $(FORMATTED)
	MARTLET_MODULES=GenerateEtcdWire swift run --scratch-path .build-tools GenerateEtcdWire --check
	MARTLET_MODULES=GenerateKafkaWire swift run --scratch-path .build-tools GenerateKafkaWire --check

format: ## format every Swift file in place
	swift format --in-place --parallel --recursive $(FORMATTED)

scenarios: ## run only the text scenarios; REWRITE=1 accepts their current output
	SCENARIOS_REWRITE=$(REWRITE) swift test --filter Scenario

simulate: ## whole clusters under faults: SEEDS=3000 (FROM=1), or SEED=42; CORE=1, MEMBERSHIP=1, ACCESS=1, STREAMS=1, TIERING=1, QUEUES=1, LEASES=1, REPLACEMENTS=1, COMBINED=1, PLACEMENT=1
	$(if $(TEST_BUILD),,swift build $(RELEASE) --product Simulator)
	$(PROGRAMS)/Simulator $(if $(CORE),--core) $(if $(MEMBERSHIP),--membership) $(if $(ACCESS),--access) $(if $(STREAMS),--streams) \
		$(if $(LEASES),--leases) $(if $(REPLACEMENTS),--replacements) $(if $(COMBINED),--combined) $(if $(PLACEMENT),--placement) $(if $(TIERING),--tiering) $(if $(QUEUES),--queues) \
		$(if $(SEED),--seed $(SEED) --verbose, \
		--seed $(FROM) --seeds $(SEEDS) --twice $(TWICE))

probes: libraries ## report which coverage probes the simulation reaches: PROBE_SEEDS=1500 per mode (FROM=1)
	swift build $(RELEASE) --product Simulator
	@for kind in seeds streams access membership leases replacements combined placement tiering queues; do \
		[ $$kind = seeds ] && flag= || flag=--$$kind; \
		$(BUILT)/Simulator $$flag --seed $(FROM) --seeds $(PROBE_SEEDS) --once >$(BUILT)/probes-$$kind.txt \
			|| { cat $(BUILT)/probes-$$kind.txt; exit 1; }; \
		tail -n 1 $(BUILT)/probes-$$kind.txt; \
	done
	@Tools/probes $(BUILT)/probes-seeds.txt $(BUILT)/probes-streams.txt $(BUILT)/probes-access.txt \
		$(BUILT)/probes-membership.txt $(BUILT)/probes-leases.txt $(BUILT)/probes-replacements.txt \
		$(BUILT)/probes-combined.txt $(BUILT)/probes-placement.txt $(BUILT)/probes-tiering.txt \
		$(BUILT)/probes-queues.txt

mutants: ## plant each known bug and report the first seed that finds it
	Tools/mutants apply
	swift build $(subst .build-release,.build-mutants,$(RELEASE)) \
		$(MUTATED) --product Simulator
	.build-mutants/release/Simulator --mutants --seeds $(MUTANT_SEEDS)

model-mutants: ## check that the model-based unit tests find their planted bugs
	Tools/mutants apply
	MARTLET_MODULES=Coordinators,Journal,Keyspace,RaftCore,Streams swift test -c release $(SYMBOLS) $(MUTATED) \
		--scratch-path .build-model-mutants -Xswiftc -enable-testing -Xswiftc -DMARTLET_MUTANTS \
		--filter 'Bug(Of[A-Za-z]+)?IsFound|MutantIsFound'

sanitize: sanitize-address sanitize-thread ## run all tests under the address and thread sanitizers; SHORT=1 for a subset

sanitize-address: ## all tests, optimized, under the address sanitizer; FILTER=Journal for some
	$(ADDRESS_BUILD) Tools/sanitized-test '$(FILTER)' $(ADDRESS)

sanitize-thread: ## all tests, optimized, under the thread sanitizer; FILTER=Transport for some
	$(THREAD_BUILD) Tools/sanitized-test '$(FILTER)' $(THREAD)

leaks: ## check the simulator and a running node for memory leaks: LEAK_SEEDS=20
	MARTLET_FUZZ=1 swift build $(ADDRESS) --product Simulator
	MARTLET_FUZZ=1 swift build $(ADDRESS) --product Martlet
	Tools/leaks .build-address/release $(LEAK_SEEDS)

fuzz: fuzz-build ## fuzz every decoder: SECONDS=600 in total; TARGET=hpack for one
	Tools/fuzz $(FUZZ) $(SECONDS) $(TARGET)

fuzz-build:
	$(ADDRESS_BUILD) swift build $(ADDRESS) --product Fuzz

fuzz-samples: ## write the targets' own samples into the corpus
	CORPUS_REWRITE=1 swift test --filter theCorpusHoldsTheSamples

audit: ## check that each seed gives the same trace in four builds: AUDIT_SEEDS=1000 (FROM=1)
	swift build --product Simulator
	swift build $(RELEASE) --product Simulator
	MARTLET_FUZZ=1 swift build $(ADDRESS) --product Simulator
	swift build $(THREAD) --product Simulator
	Tools/audit $(FROM) $(AUDIT_SEEDS) release=$(BUILT)/Simulator debug=.build/debug/Simulator \
		address=.build-address/release/Simulator \
		thread=.build-thread/$(if $(SHORT),debug,release)/Simulator

conformance: conformance-scripts conformance-suite ## third-party clients against real nodes

conformance-scripts: setup $(SERVER) ## only the conformance scripts, many of which compare with etcd; FULL_TESTS=1 for all
	$(PYTHON) Tests/Conformance/run.py --jobs 3 $(if $(FULL_TESTS),--operations 3000,--operations 1000 --short)

# The suite takes the SDK's tests, the examples, the operator and the provider from the test build.
conformance-suite: setup $(SERVER) $(if $(TEST_BUILD),,test-build) ## only the pytest suite; FILTER=main_job selects tests, JOBS=0 runs one file at a time
	$(PYTHON) -m pytest $(SUITE) -n $(JOBS) --dist loadfile --durations 10 -k '$(FILTER)'

upgrade: setup build $(RELEASED_MARTLET) ## a rolling upgrade from the last release, under load
	RELEASED_MARTLET=$(abspath $(RELEASED_MARTLET)) $(PYTHON) -m pytest $(SUITE)/rolling_upgrade.py

mirror-faults: setup build ## mirroring with translated offsets, replaced sources, regions and restarts
	$(PYTHON) -m pytest $(SUITE)/mirror_faults.py

kubernetes: setup build ## the Helm chart and the Kustomize overlays: scaling, lost volumes and the manual's commands
	$(PYTHON) -m pytest $(SUITE)/helm_lifecycle.py

operator-lifecycle: setup build operator ## the operator: scaling, upgrades, lost volumes, its own failures, tenancy and deletion
	MARTLET_OPERATOR=bin/martlet-operator $(PYTHON) -m pytest $(SUITE)/operator_lifecycle.py

terraform-faults: setup build provider ## the provider's release build: guards of data, logins, lost responses
	MARTLET_PROVIDER=$(BUILT)/TerraformProvider $(PYTHON) -m pytest $(SUITE)/test_terraform.py $(SUITE)/terraform_faults.py

pipeline-faults: setup build test-build ## the exactly-once example while nodes and instances are killed or frozen
	$(PYTHON) -m pytest $(SUITE)/sdk_pipeline_faults.py

console-at-scale: setup build ## the web console with 10,000 topics
	$(PYTHON) -m pytest $(SUITE)/console_at_scale.py

.PHONY: schema-registry-faults
schema-registry-faults: setup build ## register schemas while nodes are killed, and restore a tenant's registry
	$(PYTHON) -m pytest $(SUITE)/schema_registry_faults.py

schema-comparison: setup build ## 20,000 Avro verdicts against Apache Avro's, and records from fastavro
	$(PYTHON) -m pytest $(SUITE)/schema_comparison.py

xds-faults: setup build ## xDS with expiring instances, rotating certificates and failing nodes
	$(PYTHON) -m pytest $(SUITE)/xds_faults.py

backup-faults: setup build ## backups with killed nodes, tiered topics, Java's transactions and Vault
	$(PYTHON) -m pytest $(SUITE)/backup_faults.py

cache-faults: setup build ## the cache under faults, with quotas, limits, its console page and more seeds against Valkey
	$(PYTHON) -m pytest $(SUITE)/cache_faults.py

flags-long: setup build ## feature flags against flagd on 10,000 contexts, and subscribers of failed nodes
	$(PYTHON) -m pytest $(SUITE)/flags_long.py

.PHONY: query-faults bench-queries
query-faults: setup build ## queries with a frozen leader, a sort that spills, and the console's time limit
	$(PYTHON) -m pytest $(SUITE)/query_faults.py

bench-queries: setup build ## benchmark the memory and speed of martlet query at ten times the data
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/queries.py

tiering-faults: setup build ## tiered storage with damaged objects, unshared stores and pinned topics
	$(PYTHON) -m pytest $(SUITE)/tiering_faults.py

diagnosis: setup build $(RELEASED_MARTLET) ## the doctor, top and the debug bundle under the slower faults
	RELEASED_MARTLET=$(abspath $(RELEASED_MARTLET)) $(PYTHON) -m pytest $(SUITE)/diagnosis_faults.py

outside-package: libraries ## build and run a package that depends on the SDK by git URL and version
	Tools/outside-package

api-docs: libraries ## build the SDK's DocC archives into .build-docs; a warning is an error
	swift build $(SYMBOLS) --target MartletTesting
	Tools/docc

fresh-clone: setup ## build a new clone of HEAD from scratch, then test its packages and quick start
	Tools/fresh-clone $(VENV)

.build-released/%/bin/martlet:
	mkdir -p .build-released/$*
	set -o pipefail; git archive $* | tar -x -C .build-released/$*
	$(MAKE) -C .build-released/$* build

# How long each kind of faults lasts: SECONDS, if it is given; with SHORT=1 what CI has time for.
FAULT_SECONDS = $(if $(filter file,$(origin SECONDS)),$(if $(SHORT),6,20),$(SECONDS))

history-check:
	$(if $(TEST_BUILD),,swift build $(RELEASE) --product HistoryCheck)

# As root: every node gets a network and a disk of its own.
robustness: setup $(SERVER) history-check ## real nodes under faults: SHORT=1 CELLS=kill,freeze:watch SECONDS=60
	$(PYTHON) Tests/Robustness/run.py --checker $(PROGRAMS)/HistoryCheck --cells '$(CELLS)' \
		--seconds $(FAULT_SECONDS) --seed $(or $(SEED),1) --rounds $(ROUNDS) \
		$(if $(REWRITE),--rewrite)

failover: setup build ## measure how long clients wait after the leader is killed: KILLS=100
	$(PYTHON) Tests/Robustness/figures.py failover --kills $(KILLS)

slowness: setup build ## measure client latency while one disk or node is 100 times slower
	$(PYTHON) Tests/Robustness/figures.py slow

demo-load: setup build ## load Debian's package index into keys while the leader is killed: COUNT=60000
	$(PYTHON) Tests/Conformance/demo_load.py --count $(COUNT)

demo-streams: setup build ## send Debian's package index through a topic while leaders are killed: COUNT=60000
	$(PYTHON) Tests/Conformance/demo_streams.py --count $(COUNT)

# One after the other, whatever -j says: each needs the machine to itself.
bench: ## run all benchmarks and write their reports to .build-bench; QUICK=1, LONG=1, OLDER=binary
	$(MAKE) bench-targets
	$(MAKE) bench-kv
	$(MAKE) bench-streams
	$(MAKE) bench-queues
	$(MAKE) bench-placement
	$(MAKE) bench-tenants
	$(MAKE) bench-observability
	$(MAKE) bench-discovery
	$(MAKE) bench-xds
	$(MAKE) bench-capacity
	$(MAKE) bench-flags
	$(MAKE) bench-sdk
	$(MAKE) bench-data
	$(MAKE) bench-queries
	$(MAKE) bench-schemas

bench-targets: setup build ## benchmark latency beside producers, CPU cost and shards; QUICK=1, OLDER=binary
	$(PYTHON) Tests/Performance/targets.py $(if $(QUICK),--quick) $(if $(OLDER),--older $(OLDER))

bench-kv: setup build ## benchmark keys against etcd 3.5.1; QUICK=1, LONG=1
	$(PYTHON) Tests/Performance/bench.py $(if $(QUICK),--quick) $(if $(LONG),--long)

bench-streams: setup build ## benchmark topics against NATS JetStream and RabbitMQ; QUICK=1, LONG=1, ROUNDS=1
	@Tools/setup-streams $(VENV)-streams
	$(PYTHON) Tests/Performance/streams.py $(if $(QUICK),--quick) $(if $(LONG),--long) $(if $(filter file,$(origin ROUNDS)),,--rounds $(ROUNDS))

bench-queues: setup build ## benchmark share groups against RabbitMQ's quorum queues; QUICK=1
	@Tools/setup-streams $(VENV)-streams
	$(PYTHON) Tests/Performance/queues.py $(if $(QUICK),--quick)

bench-placement: setup build ## benchmark the placement planner, and client latency during a rebalance
	swift build $(RELEASE) --product Simulator
	$(BUILT)/Simulator --planner-benchmark
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/rebalance.py

bench-tenants: setup build ## benchmark tenant isolation, overload, authorization and encryption
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/tenants.py
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/encryption.py

bench-data: setup build ## benchmark tiered storage, backups and migrations
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/tiering.py
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/backup.py
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/mirror.py

bench-cache: setup build ## benchmark the cache against Valkey; QUICK=1
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/cache.py $(if $(QUICK),--requests 100000 --megabytes 32 --rounds 1)

.PHONY: bench-schemas
bench-schemas: setup build ## benchmark what schema ID validation costs producers; QUICK=1
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/schema_validation.py $(if $(QUICK),--rounds 4 --scale 0.5)

bench-observability: setup build ## benchmark the cost of metrics and traces
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/scrape.py
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/tracing.py

bench-flags: setup build ## benchmark how soon a flag change reaches subscribers, beside an etcd watch; QUICK=1
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/flags.py $(if $(QUICK),--quick)

bench-discovery: setup build ## benchmark how fast endpoint changes and expiry reach subscribers
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/discovery.py

bench-xds: setup build ## benchmark how fast endpoint changes and expiry reach Envoy and gRPC
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/xds.py

bench-capacity: setup build ## compare the predictions of martlet plan with measured loads
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/capacity.py

bench-sdk: setup build ## benchmark the Swift SDK
	swift build $(RELEASE) --product SDKBenchmark
	$(BUILT)/SDKBenchmark overhead
	PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/sdk_brownout.py $(BUILT)/SDKBenchmark
	SDK_BENCHMARK=$(BUILT)/SDKBenchmark PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/sdk_streams.py
	SDK_BENCHMARK=$(BUILT)/SDKBenchmark PYTHONPATH=$(SUITE) $(PYTHON) Tests/Performance/sdk_consume.py

hooks: ## lint what is staged before each commit
	git config core.hooksPath Tools/hooks

clean: ## remove what was built (not what was installed by apt)
	rm -rf .build .build-* bin dist
