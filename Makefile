# The everyday commands. The work itself is in CMake, scripts/ and docker-compose.yaml.
# `make profiles` lists the build profiles and options; for example `make build PROFILE=static TRACE=off`.
SETUP ?= scripts/setup
JOBS ?= $(shell scripts/jobs)
ARGS ?=
SEEDS ?= 20000
PREFIX ?= /usr/local

.DEFAULT_GOAL := help
.PHONY: help run setup build test test-all test-containers asan tsan image up logs smoke down clean format tidy \
        profiles check test-packages \
        bench chaos fuzz monitoring-up size sbom shell check-arm64 test-long test-clients s3-up s3-health s3-down \
        programs install package release lint reference sim-up sim-down sim-status sim-test test-clouds \
        search-up search-down health shell-master shell-coordination shell-data scan test-search-clients \
        kubernetes-up kubernetes-down test-kubernetes

# --- The selection: checked before anything runs, whatever the target -------------------------------------------------
# Variables that are no build options. A name that stands neither here nor in scripts/profiles.txt is refused.
SETTINGS := SETUP JOBS ARGS COMPOSE DEPLOY SEEDS PREFIX DESTDIR SCANNER BUILD WERROR PART CXX REGISTRY
ifneq ($(filter test asan,$(MAKECMDGOALS)),)
    SETTINGS += ONLY REPEAT $(if $(filter asan,$(MAKECMDGOALS)),CHANGED)
endif
# The settings of the simulated clouds, which scripts/clouds validates.
ifneq ($(filter sim-% test-clouds,$(MAKECMDGOALS)),)
    SETTINGS += $(shell grep -ohE '[{][A-Z0-9_]+:-' scripts/deploy/clouds/*.yaml | tr -d '{:-')
endif
# The settings of the search cluster, which Compose reads from the environment.
ifneq ($(filter search-%,$(MAKECMDGOALS)),)
    SETTINGS += PATIENCE $(filter-out $(shell scripts/build-profile --names), \
        $(shell grep -ohE '[{][A-Z0-9_]+:-' scripts/deploy/search.yaml | tr -d '{:-'))
endif
ifneq ($(filter kubernetes-% test-kubernetes,$(MAKECMDGOALS)),)
    SETTINGS += SANDSTORE_IMAGE HELM_RELEASE HELM_NAMESPACE
endif
OPTIONS := $(shell scripts/build-profile --names)
GIVEN := $(sort $(foreach name,$(OPTIONS),$(if $($(name)),$(name))) \
    $(foreach name,$(.VARIABLES),$(if $(filter command,$(firstword $(origin $(name)))),$(name))))
quoted = '$(subst ','\'',$(1))'
SELECTION := $(foreach name,$(filter-out $(SETTINGS),$(GIVEN)),$(call quoted,$(name)=$($(name))))
ifneq ($(shell scripts/build-profile $(SELECTION) >/dev/null || echo refused),)
    $(error Nothing was done)
endif
SELECTED := $(shell scripts/build-profile --selection $(SELECTION) 2>/dev/null)

# --- How much is optimized (docs/reference/builds.md) -----------------------------------------------------------------
# The default and the full build share a folder, because only cold code differs. A folder that is full stays so.
ifeq ($(origin BUILD),environment)  # Other tools, such as conda, use this name for the platform.
    BUILD := $(filter default dev full,$(BUILD))
endif
ifneq ($(filter-out default dev full,$(BUILD)),)
    $(error BUILD=$(BUILD): expected default, dev or full. Nothing was done)
endif
IS_FULL := $(shell grep -sx 'SANDSTORE_BUILD:.*=full' build/release/CMakeCache.txt)
OPTIMIZED := $(or $(BUILD),$(if $(IS_FULL)$(filter install package,$(MAKECMDGOALS)),full,default))
PRESET := $(if $(filter dev,$(OPTIMIZED)),dev,release)

CHOICES = $(foreach name,$(OPTIONS),-DSANDSTORE_$(name)=$(call quoted,$($(name)))) \
    $(if $(WERROR),-DSANDSTORE_WERROR=$(WERROR))
configure = mkdir -p build/$(1) && { flock build/$(1) \
    cmake --preset $(1) $(CHOICES) $(2) >build/configure.log || { cat build/configure.log; exit 1; }; }
CONFIGURE = $(call configure,$(PRESET),-DSANDSTORE_BUILD=$(OPTIMIZED) $(1))
# The tests stay out of the configuration until a target that needs them has run.
CONFIGURE_PROGRAMS = $(call CONFIGURE,-DSANDSTORE_TESTS=$$( \
    grep -sqx 'SANDSTORE_TESTS:.*=ON' build/$(PRESET)/CMakeCache.txt && echo ON || echo OFF))
compile = scripts/compile build/$(1)
COMPILE = $(call compile,$(PRESET))
# $(call test_only,PRESET,PATTERNS): a `make` that a test runs must not inherit this selection.
test_only = env -u MAKEFLAGS -u MAKEOVERRIDES -u ONLY -u REPEAT -u CHANGED \
    scripts/test-only $(1) $(if $(ONLY),$(call quoted,$(ONLY)),$(2)) --repeat=$(call quoted,$(or $(REPEAT),1))
# $(call needs,FILE,COMMAND): runs the command, or says in a line what is missing.
needs = [ -e $(1) ] || { echo "make $@: $(1) is not here" >&2; exit 1; }; $(2)

help: ## show the targets in groups
	@awk -f scripts/make-help.awk $(MAKEFILE_LIST)

.PHONY: help-all
help-all: ## describe every target and the build options
	@awk -v all=1 -f scripts/make-help.awk $(MAKEFILE_LIST)
	@echo
	@echo "  PROFILE=... and single options ($(filter-out PROFILE,$(OPTIONS))) apply to every target."
	@echo "  BUILD=dev compiles without optimization, in build/dev; BUILD=full also optimizes cold code."

profiles: ## list the build profiles, options and their values
	@scripts/build-profile --profiles

run: programs ## build, then run a three-node cluster on this machine until Ctrl-C
	@exec build/$(PRESET)/sandstore demo $(ARGS)

programs: ## install the build dependencies and build the programs in build/release
	@scripts/build-profile $(SELECTION)
	@$(SETUP) --build-only
	@$(CONFIGURE_PROGRAMS)
	@$(COMPILE) sandstore smoke

install: programs ## install the fully optimized program, man pages, systemd unit and client library under PREFIX
	@$(SETUP) --package
	@cmake --install build/$(PRESET) --prefix $(PREFIX)

package: programs ## build the Debian packages and a tarball, fully optimized, in build/release
	@$(SETUP) --package
	@scripts/package build/$(PRESET)

release: ## build the packages, images, chart and Compose file in build/dist; REGISTRY=HOST/OWNER also pushes
	@scripts/release

setup: ## install the Debian packages that the build and the tests need
	@scripts/build-profile $(SELECTION)
	@$(SETUP)

build: setup ## build everything, tests included, in build/release
	@$(CONFIGURE)
	@$(COMPILE)

check: ## check the selection, the rules of scripts/tidy and the CMake configuration; compiles nothing
	@scripts/build-profile $(SELECTION)
	@scripts/tidy
	@$(CONFIGURE_PROGRAMS)
	@echo "check: all fine"

# It has its own build directory, for the generated headers, so that it can run beside other targets.
lint: setup ## run clang-tidy, ruff, mypy, shellcheck, ESLint and tsc on the files that are not exempt
	@$(call configure,release,-B build/lint/cmake)
	@cmake --build build/lint/cmake --parallel $(JOBS) --target sandstore_message_headers >/dev/null
	@scripts/lint --jobs $(JOBS) $(ARGS)

reference: programs ## regenerate docs/reference/commands.md from the program's help
	@scripts/reference

test: ## run the quick tests, or ONLY=SUITE[:CASE]; REPEAT=10 repeats them
	@scripts/build-profile $(SELECTION)
	@$(SETUP) --test
	@$(CONFIGURE)
ifeq ($(ONLY)$(REPEAT),)
	@$(COMPILE) quick_tests
	@JOBS=$(JOBS) scripts/run-tests $(PRESET) -L quick
else
	@$(call test_only,$(PRESET),"$$(awk '$$2 == "quick" { print $$1 }' tests/suites.txt)")
endif

test-all: build ## run the other tests that need no Docker; some need root, PyPI or npm
	@JOBS=$(JOBS) scripts/run-tests $(PRESET) -LE quick

test-long: ## run the long tests (hours), or one PART=... of them; `scripts/test-long --list` names the parts
	@SEEDS=$(SEEDS) SETUP=$(SETUP) scripts/test-long $(PART)

test-clouds: build ## lose workers and whole clouds under MapReduce jobs and under scripts/chaos; needs Docker
	@$(SETUP) --static
	@SANDSTORE_TEST_LINK_IMAGE=1 tests/containers/run cloud-faults

test-kubernetes: $(if $(SANDSTORE_IMAGE),,programs) ## test the Helm chart's operations under load; needs Docker
	@$(if $(SANDSTORE_IMAGE),,$(SETUP) --static)
	@scripts/kubernetes test $(ARGS)

.PHONY: test-etcd-clients
test-etcd-clients: build ## test the etcd API with real clients and Kubernetes; needs go, npm, maven and micromamba
	@$(SETUP) --long
	@tests/etcd/clients/build etcd storage apiserver others
	@python3 -B tests/etcd/clients_test.py
	@python3 -B tests/etcd/migration_test.py

.PHONY: test-identity-clients
test-identity-clients: build ## test single sign-on, STS and the import from MinIO; needs npm, maven and micromamba
	@tests/s3/clients/fetch-identity build/identity-clients
	@python3 -B tests/s3/identity_clients_test.py

# venv would keep the links to an earlier Python.
CLIENTS_PIP = rm -f build/clients/bin/python* && scripts/python -m venv build/clients && \
    build/clients/bin/pip -q install --upgrade

test-clients: test-identity-clients
test-clients: build test-search-clients test-etcd-clients ## test real clients; needs root, npm, maven, go, micromamba
	@$(SETUP) --exports
	@unshare --net --mount python3 -B tests/cluster/mount_exports_test.py
	@$(CLIENTS_PIP) boto3 awscli pyspark==4.3.0 \
	    pyarrow deltalake duckdb duckdb-extension-httpfs pandas pytest-html ./workers
	@# s3fs pins an older botocore. Beside the newest one, pip would choose a release of s3fs from 2020.
	@rm -rf build/clients/s3fs && build/clients/bin/pip -q install --no-warn-conflicts \
	    --target build/clients/s3fs 's3fs>=2025'
	@rm -rf build/clients/go && mkdir build/clients/go && cp tests/s3/clients/main.go build/clients/go
	@cd build/clients/go && go mod init go-client && go mod edit -go=1.27.0 && go mod tidy && go build -o ../bin/go-client
	@npm install --silent --prefix build/clients @aws-sdk/client-s3@latest minio@latest
	@# The versions that this Spark and its Hadoop were built with.
	@rm -rf build/clients/jars; for jar in org.apache.spark:spark-hadoop-cloud_2.13:4.3.0 \
	    org.apache.hadoop:hadoop-aws:3.5.0 software.amazon.awssdk:bundle:2.35.4 \
	    software.amazon.s3.analyticsaccelerator:analyticsaccelerator-s3:1.3.1; do \
	    mvn -B -q -f scripts/maven validate dependency:copy -Dartifact=$$jar \
	    -DoutputDirectory=$(CURDIR)/build/clients/jars || exit; done
	@SANDSTORE_S3_CLIENTS=$(CURDIR)/build/clients python3 -B tests/s3/clients_test.py
	@SANDSTORE_S3_CLIENTS=$(CURDIR)/build/clients python3 -B tests/s3/more_clients_test.py
	@SANDSTORE_S3_CLIENTS=$(CURDIR)/build/clients python3 -B tests/s3/directory_clients_test.py
	@build/clients/bin/python3 -B tests/s3/two_way_clients_test.py
	@SANDSTORE_TEST_PYTEST=$(CURDIR)/build/clients/bin/pytest python3 -B tests/s3/website_test.py
	@[ -x build/vaults/bin/weed ] || \
	    micromamba create -qy -p $(CURDIR)/build/vaults -c conda-forge minio-server garage=2 seaweedfs=4.18
	@for program in minio garage weed; do \
	    SANDSTORE_TEST_VAULT=$(CURDIR)/build/vaults/bin/$$program python3 -B tests/s3/offsite_test.py || exit; done
	@for program in minio garage; do \
	    SANDSTORE_TEST_VAULT=$(CURDIR)/build/vaults/bin/$$program python3 -B tests/s3/rewind_test.py || exit; done
	@for program in minio garage; do \
	    SANDSTORE_TEST_VAULT=$(CURDIR)/build/vaults/bin/$$program \
	    python3 -B tests/s3/replication_versions_test.py || exit; done
	@[ -x build/vaults/bin/mc ] || micromamba install -qy -p $(CURDIR)/build/vaults -c conda-forge minio-client
	@SANDSTORE_TEST_MINIO=$(CURDIR)/build/vaults/bin python3 -B tests/s3/feed_clients_test.py
	@SANDSTORE_TEST_MINIO=$(CURDIR)/build/vaults/bin python3 -B tests/s3/minio_differential_test.py
	@tests/s3/clients/fetch-moved build/moved-clients
	@for suite in import_clients minio_go; do SANDSTORE_TEST_MINIO=$(CURDIR)/build/vaults/bin \
	    SANDSTORE_TEST_MOVED_CLIENTS=$(CURDIR)/build/moved-clients python3 -B tests/s3/$${suite}_test.py || exit; done
	@build/clients/bin/python3 -B tests/s3/api_model.py >build/clients/api_model.txt
	@SANDSTORE_S3_MODEL=$(CURDIR)/build/clients/api_model.txt python3 -B tests/s3/model_test.py

test-search-clients: build ## test search with real clients, log shippers and a model; needs npm, maven, micromamba
	@$(CLIENTS_PIP) 'opensearch-py[async]' \
	    langchain-community opensearch-haystack llama-index-vector-stores-opensearch gguf safetensors huggingface_hub
	@rm -rf build/clients/search-jars && mvn -B -q -f tests/search/java/pom.xml validate dependency:copy-dependencies \
	    -DoutputDirectory=$(CURDIR)/build/clients/search-jars
	@npm install --silent --prefix build/clients @opensearch-project/opensearch@latest
	@tests/search/fetch-shippers build/clients/debian
	@build/clients/bin/python3 -B tests/search/clients_test.py
	@build/clients/bin/python3 -B tests/search/task_clients_test.py
	@build/clients/bin/python3 -B tests/search/framework_clients_test.py
	@[ -x build/llama/env/bin/llama-server ] || \
	    micromamba create -qy -p $(CURDIR)/build/llama/env -c conda-forge 'llama.cpp=*=cpu*'
	@[ -f build/llama/minilm.gguf ] || build/clients/bin/python3 -B tests/search/minilm_to_gguf.py build/llama/minilm.gguf
	@python3 -B tests/search/semantic_model_test.py

test-containers: programs ## test the image, docker-compose.yaml and the README's Compose tour; needs Docker
	@$(SETUP) --package
	@SANDSTORE_TEST_LINK_IMAGE=1 tests/containers/run $(ARGS)

test-packages: programs ## test the packages and the production walk-through in clean containers; needs Docker
	@$(SETUP) --package
	@scripts/package build/$(PRESET)
	@tests/containers/package build/$(PRESET)
	@SANDSTORE_BINARY_DIR=$(CURDIR)/build/$(PRESET) python3 -B tests/containers/walkthrough_test.py

# The README's commands build and run the release program, whatever the preset: they are left to `make test`.
asan: export SANDSTORE_TEST_PATIENCE_S ?= 120
asan: setup ## test under ASan and UBSan: everything, or with CHANGED=1 the changed folders; takes ONLY and REPEAT
	@$(SETUP) --fuzz
ifneq ($(CHANGED),)
	@folders=$$(scripts/changed folders $(call quoted,$(CHANGED))) && echo "asan: instrumenting $$folders" && \
	    $(call configure,release,-B build/asan-changed -DSANDSTORE_BUILD=default -DSANDSTORE_SANITIZED_FOLDERS=$$folders)
	@$(call test_only,asan-changed,"$$(scripts/changed suites $(call quoted,$(CHANGED)))")
else ifneq ($(ONLY)$(REPEAT),)
	@$(call configure,asan,-DSANDSTORE_BUILD=$(OPTIMIZED))
	@$(call test_only,asan,'')
else
	@$(call configure,asan,-DSANDSTORE_BUILD=$(OPTIMIZED))
	@$(call compile,asan)
	@scripts/run-tests asan -E '^cluster_readme$$' $(ARGS)
endif

# Disk and I/O threads, the page store, search's workers, the audit log, the mount and parallel transfers.
THREADED_UNITS := runtime_test net_test search_store_test
THREADED_SUITES := $(THREADED_UNITS) cluster_(access|paged|transfer) s3_(commands|transfers) \
                   search_(documents|queries|operations)
tsan: setup ## test the multithreaded code under ThreadSanitizer
	@$(SETUP) --fuzz
	@$(call configure,tsan,-DSANDSTORE_BUILD=$(OPTIMIZED))
	@$(call compile,tsan) sandstore smoke cluster_load scale_load $(THREADED_UNITS)
	@SANDSTORE_TEST_PATIENCE_S=120 SANDSTORE_TEST_IO_THREADS=2 \
	    scripts/run-tests tsan -R "^($$(echo '$(THREADED_SUITES)' | tr ' ' '|'))$$"

fuzz: setup ## fuzz the parsers with libFuzzer; ARGS="--target=frame --seconds=600"
	@$(SETUP) --fuzz
	@$(call configure,fuzz)
	@$(call needs,scripts/fuzz,scripts/fuzz $(ARGS))

bench: setup ## run a short benchmark: three nodes on this machine, then microbenchmarks
	@$(CONFIGURE)
	@$(COMPILE) sandstore dispatch_bench log_write_bench
	@$(call needs,scripts/bench,scripts/bench $(ARGS))

chaos: ## inject faults into a running cluster and check that nothing is lost; ARGS="--seed 7 --dry-run"
	@$(call needs,scripts/chaos,scripts/chaos $(ARGS))

# --- Containers -------------------------------------------------------------------------------------------------------
image up size sbom shell monitoring-up search-up check-arm64: \
    export SANDSTORE_COMMIT = $(shell git rev-parse --short=12 HEAD 2>/dev/null)
image up size sbom shell monitoring-up search-up check-arm64: export CREATED = \
    $(shell TZ=UTC git log -1 --date=format-local:%Y-%m-%dT%H:%M:%SZ --format=%cd 2>/dev/null)
export $(OPTIONS)
ifneq ($(BUILD),)
    export IMAGE_BUILD := $(BUILD)
endif
# What scripts/compose runs: files of scripts/deploy/. docker-compose.yaml itself needs etcd.
DEPLOY ?= $(if $(filter REPLICATOR=noop,$(SELECTED)),single-node,$(if $(filter DISCOVERY=static,$(SELECTED)),static))
export DEPLOY

image: ## build the container image, fully optimized
	@$(call needs,scripts/image,scripts/image build)

up: ## start the cluster in containers and run the smoke check; DEPLOY="five-nodes zones" adds to it
	@$(if $(SELECTION)$(BUILD),$(call needs,scripts/image,IMAGE_BUILD=$${IMAGE_BUILD:-default} scripts/image build))
	@scripts/compose up -d
	@scripts/compose await-smoke

monitoring-up: ## start the cluster with Prometheus and Grafana
	@DEPLOY="$(DEPLOY) monitoring" scripts/compose up -d

s3-up: ## serve S3 from two nodes behind nginx, at http://127.0.0.1:9000
	@DEPLOY=s3-two-nodes scripts/compose up -d

s3-health: ## show the health of the two S3 nodes; fails unless they are healthy
	@DEPLOY=s3-two-nodes scripts/compose exec -T balancer curl -sS http://127.0.0.1:9400/cluster/health | \
	    awk '{ print } /"status":"healthy"/ { good = 1 } END { exit !good }'

s3-down: ## stop the two S3 nodes and keep their data
	@DEPLOY=s3-two-nodes scripts/compose down

search-up: ## start a search cluster at http://localhost:9200: 3 masters, 1 coordination node and 2 data nodes
	@scripts/search-cluster up

search-down: ## stop the search cluster and keep its data; ARGS=--volumes deletes it
	@scripts/search-cluster down $(ARGS)

health: ## show the health of the search cluster; fails unless all its nodes are healthy
	@scripts/search-cluster health

shell-master: ## open a shell beside master-1 of the search cluster; ARGS runs a command instead
	@scripts/search-cluster shell master-1 $(ARGS)

shell-coordination: ## open a shell beside coordination-1 of the search cluster
	@scripts/search-cluster shell coordination-1 $(ARGS)

shell-data: ## open a shell beside data-1 of the search cluster
	@scripts/search-cluster shell data-1 $(ARGS)

kubernetes-up: ## build the image and install the Helm chart in kubectl's current cluster; ARGS go to Helm
	@scripts/kubernetes up $(ARGS)

kubernetes-down: ## uninstall the Helm chart and keep its data
	@scripts/kubernetes down

sim-up: ## start three simulated clouds with a control plane, MapReduce workers and an object store
	@scripts/clouds up

sim-status: ## show the clouds' containers, links and faults; fails unless all containers are healthy
	@scripts/clouds status $(ARGS)

sim-test: ## test the running clouds: latency, isolation, Raft traffic, storage and a MapReduce job
	@python3 -B tests/clouds/smoke_test.py $(ARGS)

sim-down: ## remove the clouds' containers and networks; ARGS=--volumes also deletes their data
	@scripts/clouds down $(ARGS)

logs: ## follow the containers' logs
	@scripts/compose logs -f

smoke: ## run the smoke check against the running containers again
	@scripts/compose run --rm smoke

down: ## stop the containers, keep their data
	@scripts/compose down

size: ## show the size and contents of the default image and the search cluster's lean one
	@$(call needs,scripts/image,scripts/image size)

sbom: ## write the image's software bill of materials as SPDX JSON
	@$(call needs,scripts/sbom,scripts/sbom)

scan: ## check the image's packages for known vulnerabilities, with trivy, grype or debsecan
	@scripts/scan $(ARGS)

shell: ## open a shell on a node's files, with the debug image
	@$(call needs,scripts/image,scripts/image shell)

check-arm64: ## build for arm64, and test files, S3 and search under qemu
	@$(call needs,scripts/image,scripts/image check-arm64)

clean: ## remove containers, volumes, networks and build outputs
	@scripts/compose clean
	@scripts/search-cluster compose clean
	@! docker version >/dev/null 2>&1 || scripts/clouds down --volumes
	rm -rf build

format: ## run clang-format on all sources
	@git ls-files --cached --others --exclude-standard -- '*.h' '*.cc' | xargs clang-format -i

tidy: ## check layering, folder cycles, links and formatting
	@scripts/tidy
