# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Verbs only; the work is done by CMake, by the promtact binary and by the scripts named here.
# A line `verb: … ## text` is what `make` alone lists.

PRESET ?= dev
# One job per CPU, but no more than fit in memory at 1.5 GiB per compiler.
JOBS ?= $(shell awk -v cpus="$$(nproc)" \
  '/^MemTotal/ { fit = int($$2 / 1572864); print (fit < 1 ? 1 : fit < cpus ? fit : cpus) }' /proc/meminfo)
HOST ?=
OUT ?= results/hosts
CLASS ?= quick
GATE ?=
DIRECTORY ?=
SNAPSHOT_DIRECTORY ?=
MAX_P99 ?=
BULK_IO ?=
DURATION ?=
HOST_ONLY ?=
FOR ?=
PEER ?=
TOKEN ?=
LEVEL = quick
LABEL ?=
FILTER ?=
SEEDS ?=
FUZZ_SECONDS ?= 30
PREFIX ?= /usr/local
# The slow and campaign programs are built only when a label may select them.
TARGET ?= $(if $(LABEL),all promtact_long_tests)
# Read by the presets. WERROR=ON makes warnings errors; EDIT=regex compiles matching targets with -O0.
export WERROR ?= OFF
export EDIT ?=

export CMAKE_BUILD_PARALLEL_LEVEL ?= $(JOBS)
ifneq ($(SEEDS),)
export PROMTACT_RAFT_SEEDS := $(SEEDS)
endif

# LABEL, FILTER and the other presets choose among the tests of every level.
ifneq ($(LABEL)$(FILTER)$(filter-out dev,$(PRESET)),)
TESTS = $(if $(LABEL),-L '$(LABEL)',-LE '^(bench-smoke|campaign|slow|mutants)$$') $(if $(FILTER),-R '$(FILTER)')
else ifeq ($(LEVEL),ci)
TESTS = -LE '^level-release$$'
LEFT = release
else ifeq ($(LEVEL),quick)
TESTS = -L '^level-quick$$'
LEFT = ci release
test: TARGET = promtact_quick_tests
test: PACKAGES = test
else
$(error LEVEL is '$(LEVEL)', but must be quick or ci; `make test-release` runs the release level)
endif
PACKAGES = $(if $(filter release arm64,$(PRESET)),build,suite)
left_ci = Left to `make ci`: the kernel tests, the script tests, the fuzz replays and lint.
left_release = Left to `make test-release`: the longest tests, the campaigns, the mutants and the sanitizers.
PROMTACT = build/release/bin/promtact
PORTABLE = build/release/portable/promtact
PORTABLE_ARM64 = build/arm64/portable/promtact
# promtact-host has only the host gates and builds quickly. GATE may name any gate, so it needs the full program.
RUN_GATES = $(if $(GATE),$(PROMTACT),$(if $(filter-out 0,$(HOST_ONLY)),$(PROMTACT)-host,tools/run_gates.sh $(PROMTACT)))

.DEFAULT_GOAL := help
.PHONY: help setup build release test gates bench evidence evidence-check chaos verify fuzz fmt lint \
  lint-full coverage asan ubsan tsan install dist clean ci nightly

help:
	@echo 'Promtact: make <verb> [VARIABLE=value]'
	@echo
	@awk -F':.*## ' '/^[a-z-]+:.*## / { printf "  %-16s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))
	@echo
	@echo 'First time on a machine: make gates (it installs the packages it needs)'

setup: ## install every package for building, testing and linting (root or sudo); safe to repeat
	@.ci/setup

build: ## build with the dev preset (PRESET=release|debug|asan|..., TARGET=name, EDIT=regex, WERROR=ON)
	@.ci/setup --for $(PACKAGES)
	@cmake --preset $(PRESET) --log-level=WARNING >/dev/null
	@cmake --build --preset $(PRESET) $(if $(TARGET),--target $(TARGET))

release: ## build the libraries and programs without the tests, into build/release
	@$(MAKE) --no-print-directory build PRESET=release

.PHONY: binary host-binary benchmarks mutants
binary:
	@$(MAKE) --no-print-directory build PRESET=release TARGET=promtact

host-binary:
	@$(MAKE) --no-print-directory build PRESET=release TARGET=promtact_host

benchmarks: ## build the micro-benchmarks too, into build/release
	@$(MAKE) --no-print-directory build PRESET=release TARGET='all promtact_benchmarks'

mutants: ## build the Raft, WAL and service mutants and run their tests
	@$(MAKE) --no-print-directory test TARGET='all raft_mutants service_mutants' LABEL='^mutants$$'

test: build ## run the unit tests and each command once (LEVEL=ci adds the other ordinary tests; or choose with LABEL=unit|kernel|campaign|slow and FILTER=regex; SEEDS=n for random Raft tests)
	@JOBS=$(JOBS) tools/run_tests.sh $(TESTS) --test-dir build/$(PRESET)
	@$(foreach level,$(LEFT),echo '$(left_$(level))';)

.PHONY: test-release
test-release: ## run CI, the sanitizers, the slow tests and the campaigns, which `make dist` requires; takes hours, and resumes (root; LIST=1 only lists)
	@tools/nightly --set tests $(if $(LIST),--list)

# Lets the gates word their advice for make.
gates evidence-update: export PROMTACT_MAKE_COMMAND = $(strip make $@ $(filter-out TOKEN=% BULK_IO=%,$(MAKEOVERRIDES)))
gates: $(if $(GATE),binary,host-binary) ## qualify this host and record it (DIRECTORY=/data, SNAPSHOT_DIRECTORY=/bulk, HOST_ONLY=1, FOR=consul, DURATION=10m, BULK_IO=skip, PEER=host:port TOKEN=t, MAX_P99=10ms, CLASS=quick|full, GATE=id, HOST=name, OUT=folder)
	@$(if $(TOKEN),PROMTACT_TOKEN="$$TOKEN") \
	  $(RUN_GATES) gates run $(GATE) --class $(CLASS) $(if $(HOST),--host '$(HOST)') --out '$(OUT)' \
	  $(foreach peer,$(PEER),--peer '$(peer)') $(if $(BULK_IO),--bulk-io '$(BULK_IO)') $(if $(FOR),--for "$$FOR") \
	  $(if $(DIRECTORY),--directory "$$DIRECTORY") $(if $(MAX_P99),--max-p99 "$$MAX_P99") \
	  $(if $(SNAPSHOT_DIRECTORY),--snapshot-directory "$$SNAPSHOT_DIRECTORY") \
	  $(if $(DURATION),--duration "$$DURATION") $(if $(filter-out 0,$(HOST_ONLY)),--host-only)

bench: benchmarks ## micro-benchmarks and the storage ladder; JSON in build/bench
	@tools/run_bench.sh

evidence: binary ## regenerate every document that shows figures, from results/
	@$(PROMTACT) evidence render

.PHONY: evidence-update
evidence-update: CLASS = full
evidence-update: ## rerun the gates in full, accept and prune results/, regenerate the pages (GATE=id, HOST=name, BULK_IO=force)
	@test -z "$$(git status --porcelain -- . ':!results')" || \
	  { echo 'evidence-update: commit your changes first; a result must name its commit' >&2; exit 2; }
	@$(MAKE) --no-print-directory binary
	@$(PROMTACT) gates run $(GATE) --class $(CLASS) $(if $(HOST),--host '$(HOST)') --out results/hosts \
	  $(if $(BULK_IO),--bulk-io '$(BULK_IO)'); code=$$?; \
	  case $$code in 0|1|77) $(PROMTACT) evidence accept || exit ;; esac; exit $$code

evidence-check: binary ## fail when a document and the results it shows disagree
	@$(PROMTACT) evidence check

chaos: SCENARIO ?= examples/chaos/smoke.json
chaos: OUT = build/chaos
chaos: binary ## run a real cluster under kernel faults and check its history (root; SCENARIO=file, OUT=folder)
	@$(PROMTACT) chaos -c '$(SCENARIO)' --yes-really --out '$(OUT)'

.PHONY: test-hosts
test-hosts: ## compare the verdict with real etcd on modelled hosts; writes docs/accuracy/etcd-hosts.md (root; MODEL=name)
	@$(MAKE) --no-print-directory build PRESET=release TARGET='promtact_host promtact_model_disk'
	@python3 -B gates/testing/etcd_hosts/compare.py $(PROMTACT)-host build/release/gates/promtact_model_disk \
	  $(or $(MODEL),--page docs/accuracy/etcd-hosts.md)

.PHONY: test-diagnoses test-watch bench-watch
test-diagnoses: ## check the diagnoses of the gates on 30 generated hosts; writes docs/accuracy/watch.md (root; SEED=n)
	@$(MAKE) --no-print-directory build PRESET=release TARGET='promtact_host promtact_model_disk'
	@python3 -B gates/testing/etcd_hosts/diagnose.py $(PROMTACT)-host build/release/gates/promtact_model_disk \
	  --page docs/accuracy/watch.md $(if $(SEED),--seed '$(SEED)')

test-watch: ## compare `gates watch` with the clients of 4 servers on 54 hosts; writes docs/accuracy/watch.md (root)
	@$(MAKE) --no-print-directory build PRESET=release TARGET='promtact promtact_model_disk'
	@python3 -B gates/testing/etcd_hosts/watch_campaign.py $(PROMTACT) build/release/gates/promtact_model_disk \
	  --page docs/accuracy/watch.md

bench-watch: host-binary ## measure what `gates watch` costs a busy etcd; writes docs/accuracy/watch.md (root)
	@python3 -B gates/testing/etcd_hosts/watch_cost.py $(PROMTACT)-host --page docs/accuracy/watch.md

.PHONY: findings
findings: binary ## show the bugs of docs/findings.md, installing those from Debian sid into build/findings (root; FINDING=name, RUNS=n, VERSIONS=latest)
	@python3 -B verification/findings/gallery.py --promtact $(PROMTACT) --install --keep build/findings/evidence \
	  $(if $(VERSIONS),--versions '$(VERSIONS)') $(if $(RUNS),--runs '$(RUNS)') $(FINDING)

.PHONY: published-bugs
published-bugs: binary ## run powercut on the releases of docs/accuracy/storage-bugs.md and update its table (root; BUG=name, CACHE=dir)
	@python3 -B verification/findings/published.py --promtact $(PROMTACT) $(if $(CACHE),--cache '$(CACHE)') $(BUG)

.PHONY: powercut-scores
powercut-scores: $(if $(BINARY),,binary) ## score powercut on generated stores and real mutants; writes docs/internals/powercut-tests.md; resumable (STEPS=list, BINARY=path VERSION=name)
	@python3 -B verification/powercut/subjects/score_powercut.py '$(or $(BINARY),$(PROMTACT))' \
	  $(if $(VERSION),--version '$(VERSION)') $(if $(STEPS),--steps $(STEPS))

.PHONY: chaos-scores
chaos-scores: $(if $(BINARY),,binary) ## score the chaos search on generated bugs; writes docs/internals/chaos-tests.md; resumable (root; STEPS=list, SEEDS=list, SEARCHES=n, RUNS=n, BINARY=path VERSION=name)
	@$(MAKE) --no-print-directory build PRESET=dev TARGET=chaos_subject
	@python3 -B verification/chaos/subjects/score_chaos.py '$(or $(BINARY),$(PROMTACT))' \
	  $(if $(VERSION),--version '$(VERSION)') $(if $(STEPS),--steps $(STEPS)) $(if $(SEEDS),--seeds $(SEEDS)) $(if $(SEARCHES),--searches $(SEARCHES)) $(if $(RUNS),--runs $(RUNS))

.PHONY: published-cluster-bugs
published-cluster-bugs: binary ## search the releases of docs/accuracy/cluster-bugs.md and update its tables (root; BUG=name, STEPS=list, CACHE=dir, FLAGS=options)
	@python3 -B verification/findings/published_clusters.py --promtact $(PROMTACT) $(if $(STEPS),--steps '$(STEPS)') $(if $(CACHE),--cache '$(CACHE)') $(FLAGS) $(BUG)

verify: build ## checks of the checks: registered tests, lint's own tests
	@tools/run_verify.sh

fuzz: ## run every fuzz target for FUZZ_SECONDS each (default 30)
	@FUZZ_SECONDS=$(FUZZ_SECONDS) verification/campaigns/run_fuzz.sh

fmt: ## format every C++, C and BPF file in place
	@python3 tools/tidy.py --fix format

lint: ## house rules, format, headers, shell, spelling; clang-tidy, flake8 and mypy on new code
	@.ci/setup --for lint
	@python3 tools/tidy.py

lint-full: ## the same, headers and clang-tidy over the whole tree
	@python3 tools/tidy.py --all

coverage: ## line and branch coverage of the tests; report in build/coverage
	@tools/run_coverage.sh

asan: ## tests under clang with address and undefined-behaviour sanitizers
	@$(MAKE) --no-print-directory test PRESET=asan

ubsan: ## tests under clang with undefined and implicit-conversion sanitizers
	@$(MAKE) --no-print-directory test PRESET=ubsan

tsan: ## tests under g++ with the thread sanitizer
	@$(MAKE) --no-print-directory test PRESET=tsan

install: release ## install the release build (PREFIX=/usr/local, DESTDIR=)
	@cmake --install build/release --prefix '$(PREFIX)'

.PHONY: deb portable portable-binary portable-sources test-kernels test-arm64
deb: release ## build the Debian packages promtact and promtact-dev into dist/
	@cd build/release && umask 022 && cpack
	@mkdir -p dist && mv build/release/promtact*.deb dist/ && ls dist/*.deb

portable: portable-binary ## build one file that needs no library of the host, and an OCI image of it, into dist/
	@python3 tools/portable/package.py $(PORTABLE) dist

portable-binary:
	@$(MAKE) --no-print-directory build PRESET=release TARGET=promtact_portable

.PHONY: portable-arm64 portable-arm64-binary portable-arm64-sources
portable-arm64: portable-arm64-binary ## cross-build the portable file and its image for arm64, into dist/
	@python3 tools/portable/package.py $(PORTABLE_ARM64) dist qemu-aarch64

portable-arm64-binary:
	@tools/portable/sysroot.sh
	@$(MAKE) --no-print-directory build PRESET=arm64 TARGET=promtact_portable

portable-arm64-sources: portable-arm64-binary
	@tools/portable/sources.sh $(PORTABLE_ARM64) dist qemu-aarch64

portable-sources: portable-binary ## collect the source code that must be offered with the portable file, into dist/
	@tools/portable/sources.sh $(PORTABLE) dist

test-kernels: portable-binary $(if $(filter arm64%,$(or $(GUEST),arm64)),portable-arm64-binary) ## run the README's commands on stock kernels under QEMU; writes docs/reference/platforms.md (GUEST=amd64-6.1, CELL=wal, PAGE=file)
	@python3 -B verification/kernels/matrix.py --amd64 $(PORTABLE) --arm64 '$(PORTABLE_ARM64)' \
	  --page '$(or $(PAGE),docs/reference/platforms.md)' $(if $(GUEST),--guests $(GUEST)) $(if $(CELL),--cells $(CELL))

test-arm64: binary portable-arm64-binary ## cross-build for arm64 and compare the example scenarios and WALs under qemu-aarch64
	@verification/kernels/arm64.sh $(PROMTACT) $(PORTABLE_ARM64)

dist: ## source archive of the last commit with its checksum, in dist/; needs a pass of `make test-release`
	@tools/run_dist.sh

clean: ## remove build trees and archives; results/ is never touched
	@rm -rf build dist

ci: ## exactly what continuous integration runs
	@.ci/run

nightly: benchmarks ## run the long campaigns (SET=nightly|release, LIST=1 only lists, ONLY=name); resumable
	@tools/nightly $(if $(SET),--set '$(SET)') $(if $(LIST),--list) $(if $(ONLY),--only '$(ONLY)')
