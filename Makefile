# `make help` lists the targets. Package.swift has the compiler flags.

SHELL := /bin/bash
.DEFAULT_GOAL := help
.NOTPARALLEL:

VENV := .build-venv
PYTHON := $(VENV)/bin/python
PYTEST := $(PYTHON) -m pytest Tests/Conformance/suite
FORMATTED := Package.swift Examples Sources Tests Tools

PROGRAMS := .build-release/release
UNDER_TEST := MARTLET='$(CURDIR)/bin/martlet'

# The release that `make upgrade` starts from. It is built once, unless RELEASED_MARTLET names its binary.
export RELEASED_COMMIT ?= 8a5c8530
RELEASED_MARTLET ?= .build-released/$(RELEASED_COMMIT)/bin/martlet

VERSION = $(shell sed -n 's/^version: //p' Deploy/helm/martlet/Chart.yaml)
REGISTRY ?= $(error set REGISTRY to your registry, as in REGISTRY=registry.example.org)
IMAGE_TAG ?= $(VERSION)
HELM_PATH = PATH="$(abspath $(VENV))/helm/bin:$$PATH"

# estimate <file> <text>: states the time of a build that has not yet produced the file.
estimate = [ -e $(1) ] || echo "The first build takes $(2) on two cores. Later builds are incremental."

# docker-image <name> <Dockerfile option>
docker-image = docker build $(2) --tag $(REGISTRY)/$(1):$(IMAGE_TAG) . \
	$(if $(filter-out 0,$(PUSH)),&& docker push $(REGISTRY)/$(1):$(IMAGE_TAG))

.PHONY: $(shell sed -nE 's/^([a-z-]+):.*/\1/p' $(MAKEFILE_LIST))

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## /{printf "  make %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

run: build ## build, then start one node on loopback (etcd on 2379, Kafka on 9092, Redis on 6379, console on 8080); ARGS adds flags
	bin/martlet start --dev $(ARGS)

test: ## build and run the Swift tests; MODULE=Storage for one module, FILTER=regex for some tests
	@$(if $(MODULE),,$(call estimate,$(PROGRAMS)/Simulator,about 10 minutes after 'make run' and 35 without it))
	MARTLET_MODULES='$(MODULE)' Tools/build release $(if $(MODULE),--product martletPackageTests,--build-tests)
	@Tools/unit-tests $(PROGRAMS) '$(FILTER)'

build: ## build bin/martlet
	@$(call estimate,$(PROGRAMS)/Martlet,about 25 minutes)
	Tools/build release --product Martlet
	@Tools/strip-binary $(PROGRAMS)/Martlet bin/martlet

# Under sudo, or in another user's checkout, a build would leave files that the owner cannot replace.
install: $(if $(SUDO_USER),,$(shell test -O Makefile && echo build)) ## install into PREFIX=/usr/local; run `make build` first if you use sudo
	@tree=$$(mktemp -d) && trap 'rm -rf "$$tree"' EXIT && Packaging/stage "$$tree" && sh "$$tree/install"

uninstall: ## remove what `make install` installed, except the configuration
	@Packaging/install --uninstall

package: build ## write a tarball, a Debian package and their checksums to dist/
	@Packaging/package

image: ## build the container image with docker: REGISTRY, IMAGE_TAG; PUSH=1 pushes it
	$(call docker-image,martlet,--build-arg COMMIT=$$(Tools/source-commit))

operator: ## build the Kubernetes operator, bin/martlet-operator
	Tools/build release --product Operator
	@Tools/strip-binary $(PROGRAMS)/Operator bin/martlet-operator

operator-image: ## build the operator's container image, like `make image`
	$(call docker-image,martlet-operator,--file Packaging/operator.Dockerfile)

provider: ## build the Terraform provider as dist/*.zip, and into the filesystem mirror dist/terraform
	Tools/build release --product TerraformProvider
	@Tools/check-binary $(PROGRAMS)/TerraformProvider
	@Packaging/notices >.build-release/THIRD-PARTY-NOTICES
	@Packaging/provider $(PROGRAMS)/TerraformProvider dist/terraform .build-release/THIRD-PARTY-NOTICES
	@cp dist/terraform/terraform.local/martlet/martlet/*.zip dist/

publish: ## publish the images, the charts and dist/ as a release; the release workflow runs this
	@$(HELM_PATH) Packaging/chart $(REGISTRY)
	cd dist && shopt -s nullglob && sha256sum -- *.deb *.tar.gz *.tgz *.zip *.cdx.json </dev/null >SHA256SUMS
	@$(HELM_PATH) Packaging/publish $(REGISTRY) $(VERSION) martlet martlet-operator

setup: ## install the linters and third-party clients that the targets below need
	@Tools/setup $(VENV)

lint: lint-files test-tools ## check formatting, generated code, the mutants' patches, scripts and the manual's links

lint-files: setup
	for name in GenerateEtcdWire GenerateKafkaWire; do \
		Tools/build release --product $$name && $(PROGRAMS)/$$name --check || exit; done
	swift format lint --strict --parallel --recursive $(FORMATTED)
	Tools/mutants check
	Tools/lint $(VENV)

test-tools: setup
	$(PYTHON) -m pytest -q -p no:cacheprovider --timeout 120 Tests/Tools

docs: setup build ## rewrite the manual's generated tables
	Tools/build release --build-tests
	DOCS_REWRITE=1 Tools/unit-tests $(PROGRAMS) 'LimitTableTests|CRDTests'
	DOCS_REWRITE=1 $(PYTHON) -m pytest -q -p no:cacheprovider Tests/Tools -k the_tables_are_current
	DOCS_REWRITE=1 MARTLET_PROVIDER='$(CURDIR)/$(PROGRAMS)/TerraformProvider' $(UNDER_TEST) $(PYTEST) \
		-q -k 'the_tables_are_current or the_reference_is_the_providers_schema'

format: ## format every Swift file in place
	swift format --in-place --parallel --recursive $(FORMATTED)

# The tests spend two thirds of their time waiting for elections and timeouts, so several fit on each core.
conformance: setup build ## third-party clients against real nodes: MARK=faults, FILTER=backup
	Tools/build release --build-tests
	$(UNDER_TEST) $(PYTEST) -n $(or $(JOBS),4) --dist $(or $(DIST),loadfile) --durations 10 \
		-m '$(MARK)' -k '$(FILTER)'

simulate: ## whole clusters under faults: MODE=streams or all, SEEDS=3000 FROM=1, or SEED=42
	Tools/build release --product Simulator
	Tools/simulate $(PROGRAMS)/Simulator $(or $(MODE),keys) $(if $(SEED),--seed $(SEED) --verbose, \
		--seed $(or $(FROM),1) --seeds $(or $(SEEDS),3000) --twice $(or $(TWICE),10))

coverage: ## the share of the node's lines that the simulator executes: SEEDS=5 of each mode
	Tools/coverage --seeds $(or $(SEEDS),5)

robustness: setup build ## real nodes under faults, as root: SHORT=1 CELLS=kill,freeze:watch SECONDS=60
	Tools/build release --product HistoryCheck
	$(UNDER_TEST) $(PYTHON) Tests/Robustness/run.py --checker $(PROGRAMS)/HistoryCheck --cells '$(CELLS)' \
		--seconds $(or $(SECONDS),$(if $(SHORT),6,20)) --seed $(or $(SEED),1) --rounds $(or $(ROUNDS),1) \
		$(if $(REWRITE),--rewrite)

upgrade: setup build $(RELEASED_MARTLET) ## a rolling upgrade under load, from RELEASED_COMMIT
	$(UNDER_TEST) RELEASED_MARTLET='$(abspath $(RELEASED_MARTLET))' $(PYTEST) -m released -k '$(FILTER)'

mutants: ## plant each known bug, and check that the simulator finds it; MODE=models for the model-based tests
ifeq ($(MODE),models)
	MARTLET_MODULES=Streams,Storage,Keyspace,RaftCore Tools/build mutants --product martletPackageTests
	Tools/unit-tests .build-mutants/release 'Bug(Of[A-Za-z]+)?IsFound|MutantIsFound'
else
	$(if $(MODE),$(error MODE is models, or unset))
	Tools/build mutants --product Simulator
	.build-mutants/release/Simulator --mutants --seeds $(or $(SEEDS),400) --ranges $(if $(LONG),10,1)
endif

fuzz: ## fuzz every decoder and route: SECONDS=600 in total; TARGET=hpack for one
	Tools/build address --product Fuzz
	Tools/fuzz .build-address/release/Fuzz $(or $(SECONDS),600) $(TARGET)

SANITIZER ?= thread
sanitize: setup ## real nodes under SANITIZER=thread or address; with MODULE=Storage or all, Swift tests instead
	$(if $(filter-out thread address,$(SANITIZER)),$(error SANITIZER is thread or address))
ifdef MODULE
	MARTLET_MODULES='$(filter-out all,$(MODULE))' Tools/build $(SANITIZER) --product martletPackageTests
	Tools/sanitized-test $(SANITIZER) '$(FILTER)'
else
	Tools/build $(SANITIZER) --product Martlet
	SANITIZER=$(SANITIZER) MARTLET='$(CURDIR)/.build-$(SANITIZER)/release/Martlet' $(PYTEST) -m sanitized -k '$(FILTER)'
endif

bench: benchmark-names setup build ## run the benchmarks, or WHAT='kv streams'; QUICK=1, LONG=1, and for WHAT=targets the variables in docs/design/benchmarks.md
	Tools/bench $(VENV) $(WHAT)

verify: $(if $(STATUS),,setup) ## the long checks that are stale; STATUS=1 only lists them, STEPS='upgrade fuzz' selects, LONG=1 is the soak
	@Tools/verify $(STEPS)

clean: ## remove what was built (not what was installed by apt)
	rm -rf .build .build-* bin dist

benchmark-names:
	@Tools/bench --check $(WHAT)

.build-released/%/bin/martlet:
	mkdir -p .build-released/$*
	set -o pipefail; git archive $* | tar -x -C .build-released/$*
	$(MAKE) -C .build-released/$* build
