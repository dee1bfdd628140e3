# The verbs of the project. `make help` lists them; options follow in capitals, as in `make demo SHORT=1`.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

CARGO ?= cargo
MDBOOK_VERSION = 0.5.2
# `make deps` puts Python packages here, so that nothing of the machine's own Python changes.
PYTHON_HOME := $(CURDIR)/target/python
export PATH := $(PYTHON_HOME)/bin:$(PATH)
PYTHON_SCRIPTS = .ci core/tests node/tests $(shell grep -sl '^\#!/usr/bin/env python' .ci/* packages/*)

# The demo's switches: empty and 0 mean off.
on = $(filter-out 0,$(1))
DEMO_FLAGS = $(if $(call on,$(INTERACTIVE)),--interactive) $(if $(call on,$(SHORT)),--short)

# The cargo profile of the demo: `demo` is built soon, `release` is what everything else uses.
PROFILE = demo

SIM = $(CARGO) run --quiet --release --bin symbolon-sim --
flag = $(if $(2),--$(1) $(2))
# What `make sim SEEDS=…` passes on.
FLEET = $(call flag,world,$(WORLD)) $(call flag,jobs,$(JOBS)) $(call flag,shard,$(SHARD)) $(call flag,budget,$(BUDGET)) $(call flag,keep,$(KEEP))

.PHONY: help
help: ## list the verbs
	@sed -nE 's/^([a-z]+):[^#]*## (.*)/  make \1|\2/p' $(MAKEFILE_LIST) | while IFS='|' read -r verb what; do printf '%-14s %s\n' "$$verb" "$$what"; done

.PHONY: deps
deps: ## install what the tests can use and is missing: Debian packages such as slapd, a Python reader of our frames
	@PYTHON_HOME='$(PYTHON_HOME)' .ci/deps

.PHONY: build
build: tools ## build the binaries `symbolon` and `symbolon-sim`, release
	$(CARGO) build --release --bins

.PHONY: demo
demo: tools ## run three real nodes through scenarios/demo.toml; SHORT=1 is quick, INTERACTIVE=1 leaves them up, PROFILE=release is optimized
	$(CARGO) build --profile $(PROFILE) --bins
	$(CARGO) run --quiet --profile $(PROFILE) --bin symbolon-sim -- run scenarios/demo.toml --world live $(DEMO_FLAGS)

.PHONY: test
test: lint ## formatting, lints, house rules, every test
	@if $(CARGO) nextest --version >/dev/null 2>&1; then \
	    set -x; $(CARGO) nextest run --workspace; \
	else \
	    echo 'cargo-nextest is not here, so cargo test runs instead; to get it: cargo install --locked cargo-nextest'; \
	    set -x; $(CARGO) test --workspace --lib --bins --tests; \
	fi
	$(CARGO) test --workspace --features symbolon-core/mutants,symbolon-sim/mutants --test mutants --test example
	$(CARGO) test --workspace --features symbolon-core/mutants,symbolon-sim/mutants --test core mutant
	CARGO='$(CARGO)' .ci/kerberos
	$(CARGO) test --workspace --doc

.PHONY: lint
lint: tools ## check formatting and lints; warnings are errors
	@$(CARGO) fmt --all --check || { echo 'formatting differs; to mend it: make fmt' >&2; exit 1; }
	$(CARGO) clippy --workspace --all-targets -- -D warnings
	@if python3 -m ruff --version >/dev/null 2>&1; then python3 -m ruff check --quiet --no-cache --select E4,E7,E9,F $(PYTHON_SCRIPTS); \
	else echo 'ruff is not here, so the Python scripts are not linted; to get it: make deps'; fi
	@! $(CARGO) tree -p symbolon-core -e no-dev -i getrandom 2>/dev/null | grep . || { echo 'symbolon-core draws randomness of the operating system: turn the feature off that brings getrandom in' >&2; exit 1; }

.PHONY: fmt
fmt: tools ## format all code
	$(CARGO) fmt --all

.PHONY: packages
packages: PROFILE = release
packages: tools ## make archives, .deb files and container images for x86-64 and ARM: make packages [VERSION=1.2.3] [ARCHES=amd64] [PROFILE=demo] [PROGRAM=…]
	@VERSION='$(VERSION)' ARCHES='$(ARCHES)' PROFILE='$(PROFILE)' PROGRAM='$(PROGRAM)' packages/all

.PHONY: bench
bench: build ## measure; the table is printed, and target/bench/summary.json is for programs
	$(CARGO) bench -p symbolon-core
	$(SIM) bench

.PHONY: mutants
mutants: tools ## hunt every planted bug with fresh seeds, and shrink its plan; ARGS='--only floor-lost --json'
	$(CARGO) run --quiet --release -p symbolon-sim --features mutants --bin symbolon-sim -- mutants $(ARGS)

.PHONY: sim
sim: build ## run many seeds: make sim SEEDS=0..1000 [WORLD=] [JOBS=] [SHARD=1/4] [BUDGET=] [KEEP=]; or anything, ARGS='run …'
	$(SIM) $(if $(SEEDS),fuzz --seeds $(SEEDS) $(FLEET),$(or $(ARGS),--help))

.PHONY: fuzz
fuzz: tools ## look for bytes that break a promise of a parser: make fuzz TIME=60 [TARGETS="message form"] [KEEP=1]; seconds for each target
	@KEEP='$(call on,$(KEEP))' .ci/fuzz $(or $(TIME),60) $(TARGETS)

.PHONY: replay
replay: $(if $(SEED),build,$(if $(filter replay,$(MAKECMDGOALS)),$(error a seed is missing, as in `make replay SEED=38`))) ## run one seed again, or a plan, and tell what happened: make replay SEED=38 [WORLD=]
	$(SIM) replay $(SEED) $(call flag,world,$(WORLD))

.PHONY: docs
docs: ## build the manual as a searchable site in target/book; installs mdBook into target/mdbook if it is missing
	@export PATH="$$PATH:$(CURDIR)/target/mdbook/bin"; \
	command -v mdbook >/dev/null || $(CARGO) install --locked --root target/mdbook --version $(MDBOOK_VERSION) mdbook; \
	mdbook build
	@echo 'open target/book/index.html'

.PHONY: clean
clean: ## remove all that was built, measured or installed here
	$(CARGO) clean

.PHONY: tools
tools:
	@.ci/deps --check
