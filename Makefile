# `make help` lists the targets. Options are variables, as in `make demo SHORT=1`.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

CARGO ?= cargo
MDBOOK_VERSION = 0.5.2
# `make deps` puts Python packages here, so that nothing of the machine's own Python changes.
PYTHON_HOME := $(CURDIR)/target/python
# It puts the other linters here.
LINTERS_HOME := $(CURDIR)/target/linters
export PATH := $(PYTHON_HOME)/bin:$(LINTERS_HOME)/bin:$(PATH)

# Huge pages speed up rustc, most of all in virtual machines. Its allocator supports them only on Linux.
ifeq ($(shell uname -s),Linux)
export MALLOC_CONF ?= thp:always,metadata_thp:always
endif

# Switches: empty and 0 mean off.
on = $(filter-out 0,$(1))
DEMO_FLAGS = $(if $(call on,$(INTERACTIVE)),--interactive,--ports auto) $(if $(call on,$(SHORT)),--short)

# The cargo profile. The demo, replays and tests share one `dev` build. Searches default to `sim`, which is optimized
# and has the same assertions and overflow checks. Packages and benchmarks use `dist`, with link-time optimization.
PROFILE = dev
TARGET = $(or $(CARGO_TARGET_DIR),target)
# Naming one small test makes cargo choose the same features of every dependency as it does for `make test`. This one
# is the snapshot test that the README runs.
BINARIES = --workspace --bins --test scenarios
# The profile `sim` builds only the simulator.
PROGRAMS = $(if $(filter sim,$(PROFILE)),--package symbolon-sim) --bins
# OPTIMIZE_SIM=1 lengthens the `dev` build, and shortens simulations. That pays only with the slow tests, as in .ci/run.
SIM_CONFIG = $(if $(call on,$(OPTIMIZE_SIM)),--config profile.dev.package.symbolon-sim.opt-level=1)
BUILD = $(CARGO) build --locked $(SIM_CONFIG) --profile $(PROFILE) $(if $(filter dev,$(PROFILE)),$(BINARIES),$(PROGRAMS))
# The test binaries of `make test`. AREA names one of them, or `unit` for the unit tests of all libraries.
TESTS = $(if $(filter unit,$(AREA)),--lib,$(if $(AREA),--test $(AREA),--tests))
MUTANTS = --features mutants
# The raft-rs example and the mutation tool are separate workspaces.
RAFT = --manifest-path sim/engine/examples/raft/Cargo.toml
# Optimizing the example's dependencies would take longer than its tests.
RAFT_BUILD = --locked $(RAFT) --target-dir $(TARGET)/raft --config profile.dev.debug=false --config 'profile.dev.package."*".opt-level=0'
MUTATION = --manifest-path sim/mutation/Cargo.toml
MUTATION_BUILD = --locked $(MUTATION) --target-dir $(TARGET)/mutation/tool

# The suites of `make e2e` and `make nightly`. Each is a script in node/e2e.
SUITES = acme alerts apps availability browser clients company convergence debugger docker forward-auth forward-auth-apps forward-auth-faults forward-auth-origins forward-auth-shared guides helm kerberos keycloak keycloak-claims lab ldap ldap-server lifecycle mcp migrate notifications openapi packages porcupine power-loss proxies saml scim stalled-disk upgrade

# The scenarios whose debugger pages the manual includes, each with the exit code of its replay. In the built site, links
# to these scenarios lead to their pages.
EXAMPLES = split-and-heal:0 power-cut:0 tour/gone-too-early:1

SIM = $(TARGET)/$(PROFILE:dev=debug)/symbolon-sim
flag = $(if $(2),--$(1) $(2))
# What `make sim SEEDS=…` passes on.
FLEET = $(call flag,world,$(WORLD)) $(call flag,jobs,$(JOBS)) $(call flag,shard,$(SHARD)) $(call flag,budget,$(BUDGET)) $(call flag,keep,$(KEEP))

.PHONY: help
help: ## list the targets
	@sed -nE 's/^([a-z0-9]+):[^#]*## (.*)/  make \1|\2/p' $(MAKEFILE_LIST) | while IFS='|' read -r verb what; do printf '%-14s %s\n' "$$verb" "$$what"; done

.PHONY: deps
deps: ## install the optional test dependencies: Debian packages such as slapd and Chromium, Python packages and linters
	@PYTHON_HOME='$(PYTHON_HOME)' LINTERS_HOME='$(LINTERS_HOME)' .ci/deps

.PHONY: build
build: PROFILE = release
build: tools ## build `symbolon` and `symbolon-sim` in release mode; NODE_ONLY=1 skips the simulator, PROFILE=dev is the demo's build
	$(if $(call on,$(NODE_ONLY)),$(CARGO) build --locked --profile $(PROFILE) --package symbolon-node,$(BUILD))

.PHONY: demo
demo: tools ## run three real nodes through a power cut and a partition, then simulate both under turmoil; SHORT=1 is quick, INTERACTIVE=1 leaves them up, PROFILE=release is optimized
	$(BUILD)
	$(SIM) run scenarios/demo.toml --world live $(DEMO_FLAGS)
ifeq ($(call on,$(INTERACTIVE)),)
	@$(SIM) replay scenarios/demo-simulated.toml --world turmoil --html $(TARGET)/demo.html
	@printf '\nNext, try:\n'; printf '  %-54s# %s\n' \
	    'make replay SEED=scenarios/tour/gone-too-early.toml' 'see how the simulator explains a failure' \
	    'make sim SEEDS=0..100 PROFILE=dev' 'test 100 clusters with random faults' \
	    'make demo SHORT=1 INTERACTIVE=1' 'keep the three nodes running, and send your own requests'
endif

# Parallel tests share one limit on open files, which is often only 1,024 in a login shell.
.PHONY: test
test: tools ## run the tests; AREA=core ONLY=oauth_token selects some, SLOW=1 adds the slow ones, and FULL=1 also runs every case of each loop
	@if $(CARGO) nextest --version >/dev/null 2>&1; then run='nextest run'; else run=test; fi; \
	{ [ "$$(ulimit -Sn)" -ge 10240 ] || ulimit -Sn 10240 || ulimit -Sn hard || true; } 2>/dev/null; \
	set -x; $(if $(call on,$(FULL)),SYMBOLON_FULL_TESTS=1) $(CARGO) $$run --locked $(SIM_CONFIG) --workspace --no-fail-fast $(TESTS) -- $(ONLY) $(if $(call on,$(SLOW) $(FULL)),--include-ignored)

.PHONY: raft
raft: tools ## run the tests of the engine's raft-rs example
	$(CARGO) test $(RAFT_BUILD) --no-fail-fast --tests

.PHONY: nightly
unexport PARTS SKIP FRESH LIST
nightly: ## run or resume all that .ci/run omits, which takes hours: make nightly [PARTS='fuzz e2e-*'] [SKIP=e2e-docker] [FRESH=1] [LIST=1]
	@exec .ci/nightly --parts '$(or $(PARTS),*)' --skip '$(SKIP)' $(if $(call on,$(FRESH)),--fresh) $(if $(call on,$(LIST)),--list)

.PHONY: e2e
e2e: tools ## run an end-to-end suite of node/e2e: make e2e SUITE=browser [ARGS='consent passkey']; without SUITE, list the suites
	@$(if $(and $(filter 1,$(words $(SUITE))),$(filter $(SUITES),$(SUITE))),,echo 'set SUITE to one of: $(SUITES)' >&2; exit 2)
	$(CARGO) build --locked $(BINARIES) $(if $(filter kerberos,$(SUITE)),--features symbolon-node/kerberos)
	node/e2e/$(strip $(SUITE)) $(ARGS)

.PHONY: check
check: lint features ## run `make lint` and `make features`

.PHONY: features
features: tools ## run the tests of the features `kerberos` and `mutants`, and of the mutation tool
	CARGO='$(CARGO)' .ci/kerberos $(MUTANTS) --no-fail-fast --test mutants
	CARGO='$(CARGO)' .ci/kerberos $(MUTANTS) --no-fail-fast --test sim mutant
	$(CARGO) test $(MUTATION_BUILD)

.PHONY: lint
lint: tools ## check formatting, and lint Rust, scripts, workflows and dependencies; warnings are errors; FEATURES=mutants includes a feature
	@$(CARGO) fmt --all --check || { echo 'the code is not formatted; run `make fmt`' >&2; exit 1; }
	$(CARGO) clippy --locked --workspace --all-targets $(call flag,features,$(FEATURES)) -- -D warnings
	@$(CARGO) fmt $(RAFT) --check || { echo 'the Raft example is not formatted; run `make fmt`' >&2; exit 1; }
	$(CARGO) clippy $(RAFT_BUILD) --all-targets -- -D warnings
	@$(CARGO) fmt $(MUTATION) --check || { echo 'the mutation tool is not formatted; run `make fmt`' >&2; exit 1; }
	$(CARGO) clippy $(MUTATION_BUILD) --all-targets -- -D warnings
	@.ci/lint
	@! $(CARGO) tree -p symbolon-core -e no-dev -i getrandom 2>/dev/null | grep . || { echo 'symbolon-core must not depend on getrandom; disable the feature that adds it' >&2; exit 1; }

.PHONY: fmt
fmt: tools ## format all code
	$(CARGO) fmt --all
	$(CARGO) fmt $(RAFT)
	$(CARGO) fmt $(MUTATION)

.PHONY: packages
packages: PROFILE = dist
packages: tools ## build archives, .deb files and container images for x86-64 and ARM: make packages [VERSION=1.2.3] [ARCHES=amd64] [PROFILE=demo] [FEATURES=kerberos] [PROGRAM=…]
	@VERSION='$(VERSION)' ARCHES='$(ARCHES)' PROFILE='$(PROFILE)' FEATURES='$(FEATURES)' PROGRAM='$(PROGRAM)' packages/all

# The simulator only generates the load, so it is built without link-time optimization.
.PHONY: bench
bench: PROFILE = dist
bench: tools ## run the benchmarks; prints a table and writes target/bench/summary.json
	$(CARGO) build --locked --profile $(PROFILE) --package symbolon-node --package symbolon-baseline
	$(CARGO) build --locked --release --package symbolon-sim
	$(CARGO) bench --locked --profile $(PROFILE) -p symbolon-core-tests --features bench
	SYMBOLON=$(TARGET)/$(PROFILE:dev=debug)/symbolon $(TARGET)/release/symbolon-sim bench

.PHONY: mutants
mutants: tools ## search for every mutant with fresh seeds, shrink its plan, and compare guided search on the ten slowest; ARGS='--only tombstones-kept --json'
	$(CARGO) run --locked --quiet --profile sim -p symbolon-sim --features mutants --bin symbolon-sim -- mutants $(or $(ARGS),--compare 10)

.PHONY: mutation
mutation: tools ## measure how many automatic mutations the seeds catch, which is slow; ARGS=--help lists the options
	@$(CARGO) run --quiet $(MUTATION_BUILD) -- --dir $(TARGET)/mutation $(ARGS)

# `run` can start real nodes, so it also requires their program.
.PHONY: sim
sim: PROFILE = sim
sim: tools ## run many seeds: make sim SEEDS=0..1000 [WORLD=] [BUG=] [JOBS=] [SHARD=1/4] [BUDGET=] [KEEP=] [PROFILE=dev]; or any simulator command, ARGS='run …'
	$(BUILD)
	$(if $(filter sim-run,$(PROFILE)-$(firstword $(ARGS))),$(CARGO) build --locked --profile sim --package symbolon-node)
	$(SIM) $(if $(SEEDS),fuzz --seeds $(SEEDS) $(FLEET),$(or $(ARGS),--help)) $(call flag,bug,$(BUG))

.PHONY: explore
explore: PROFILE = sim
explore: SCOPES = $(foreach scope,$(or $(SCOPE),*),$(or $(sort $(wildcard scenarios/scopes/$(scope).toml)),$(scope)))
explore: tools ## run or resume every plan of the small scopes, which is slow: make explore [SCOPE=catch-up] [SAMPLE=200] [SHARD=1/4] [JOBS=] [BUG=] [PROFILE=dev]
	$(BUILD)
	$(SIM) explore $(SCOPES) --state $(TARGET)/explore --keep $(TARGET)/failures $(call flag,sample,$(SAMPLE)) $(call flag,shard,$(SHARD)) $(call flag,jobs,$(JOBS)) $(call flag,bug,$(BUG))

.PHONY: costs
costs: tools ## compare the traffic, disk writes and delays of fixed plans with their baselines; UPDATE=1 accepts them
	$(BUILD)
	$(SIM) costs scenarios/costs/*.toml --world core $(if $(call on,$(UPDATE)),--update)
	$(SIM) costs scenarios/costs/*.toml --world turmoil $(if $(call on,$(UPDATE)),--update)

.PHONY: coverage
coverage: tools ## measure the lines that CI's seeds and scenarios execute, and require 95% of replication and storage: make coverage [SEEDS=0..1000] [TURMOIL_SEEDS=0..100]
	@CARGO='$(CARGO)' .ci/coverage '$(SEEDS)' '$(TURMOIL_SEEDS)'

.PHONY: fuzz
fuzz: tools ## fuzz the parsers: make fuzz TIME=60 [TARGETS="message form"] [KEEP=1]; TIME is in seconds per target
	@KEEP='$(call on,$(KEEP))' .ci/fuzz $(or $(TIME),60) $(TARGETS)

.PHONY: replay
replay: HTML = $(TARGET)/replay.html
replay: $(if $(SEED),tools,$(if $(filter replay,$(MAKECMDGOALS)),$(error a seed is missing, as in `make replay SEED=91`))) ## replay a seed or a scenario to get its timeline and debugger page: make replay SEED=91 [WORLD=] [BUG=] [HTML=] [PROFILE=sim]
	$(BUILD)
	$(SIM) replay $(SEED) $(call flag,world,$(WORLD)) $(call flag,bug,$(BUG)) $(call flag,html,$(HTML))

.PHONY: lab
lab: tools ## inject faults into a simulated cluster from a browser, and save the result in target/lab: make lab [SEED=91] [PORT=]
	$(BUILD)
	$(SIM) lab $(SEED) --dir $(TARGET)/lab $(call flag,port,$(PORT))

.PHONY: docs
docs: tools ## build the manual as a searchable site in target/book, with example debugger pages; installs mdBook into target/mdbook if it is missing
	$(BUILD)
	@export PATH="$$PATH:$(CURDIR)/target/mdbook/bin"; \
	command -v mdbook >/dev/null || $(CARGO) install --locked --root target/mdbook --version $(MDBOOK_VERSION) mdbook; \
	mdbook build
	@for example in $(EXAMPLES); do \
	    name=$${example%:*}; page=examples/$$name.html; mkdir -p "$$(dirname target/book/$$page)"; status=0; \
	    $(SIM) replay scenarios/$$name.toml --html target/book/$$page >/dev/null || status=$$?; \
	    [ $$status = $${example#*:} ] && [ -s target/book/$$page ] || { echo "scenarios/$$name.toml: unexpected exit code $$status, or no page" >&2; exit 1; }; \
	    grep -rlF --include='*.html' "../scenarios/$$name.toml\"" target/book | xargs sed -i.bak "s|\.\./scenarios/$$name\.toml\"|$$page\"|g"; \
	done
	@cp CHANGELOG.md target/book/
	@grep -rlF --include='*.html' '../CHANGELOG.html' target/book | xargs sed -i.bak 's|\.\./CHANGELOG\.html|CHANGELOG.md|g'
	@find target/book -name '*.bak' -delete
	@echo 'open target/book/index.html'

.PHONY: clean
clean: ## remove all build output, benchmark results and installed tools
	$(CARGO) clean

.PHONY: tools
tools:
	@.ci/deps --check
