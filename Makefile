# observer-patch for Apache Kafka. Start with 'make kafka' or 'make test', which install their own prerequisites.

VERSION ?= 4.1.0
ARGS    ?=
# The tests read the Kafka version from the environment.
export VERSION

# Resolved when first used: installs what is missing and prints the Go command.
GO = "$(or $(GO_COMMAND),$(eval GO_COMMAND := $(shell ci/prerequisites))$(GO_COMMAND),$(error ci/prerequisites failed, see above))"
COMMIT = $(shell git rev-parse HEAD 2>/dev/null | cut -c1-12)
DIRTY = $(shell git diff --quiet HEAD -- ':!evidence' 2>/dev/null || echo -dirty)
TAG = $(shell git describe --tags --exact-match --match 'v*' 2>/dev/null)
# The same version as in .goreleaser.yaml, because it is recorded in bundles and locks.
STAMP = -ldflags "-X main.stamp=$(or $(TAG:v%=%),0.0.0+g$(COMMIT))$(DIRTY)"
TOOL = bin/observer-patch
OBSERVERCTL = bin/observerctl
# -trimpath lets all clones share Go's build cache, and keeps local paths out of programs and logs.
export GOFLAGS += -trimpath
# $(GO) may not be the Go for which the user has set GOROOT.
unexport GOROOT
# The programs are statically linked. Disabling cgo for all targets lets them share compiled packages.
export CGO_ENABLED = 0
# Collecting garbage less often saves a third of the CPU time of Go's tools and the tests.
export GOGC ?= 1000
export GOMEMLIMIT ?= 1GiB

ifeq ($(origin version),command line)
$(error write VERSION=$(version), in capital letters)
endif

# Installs the given groups of ci/prerequisites. Outside CI, a failure is ignored, and the affected tests are skipped.
install-for-tests = ci/prerequisites $(1) >/dev/null || [ "$$CI" != true ]
# A command prefix that puts $(GO) first on PATH, and stops nested make calls from searching for Go again.
WITH_GO = PATH="$$(dirname $(GO)):$$PATH" GO_COMMAND=$(GO)
# gotestsum, the linters and the plots have a module of their own, so that go.mod lists only what the product and its tests import.
GO_TOOL = $(GO) tool -modfile ci/tools/go.mod
# $(call list-targets,FILE) prints the help lines of a makefile.
list-targets = sed -n 's/^\#\# //p' $(1) | awk -F ': ' '{ printf "%-18s %s\n", $$1, substr($$0, length($$1) + 3) }'

.PHONY: kafka build quick test lint update docs clean help help-all

## kafka: build the patched jars of a Kafka version into dist/ (make kafka VERSION=4.1.0 ARGS=--profile=full)
kafka: build
	$(TOOL) apply --version '$(VERSION)' --install-gradle 'ci/prerequisites own-gradle' $(ARGS)
	@echo 'The programs are in bin/. README.md has the next steps.' >&2

## build: observer-patch and observerctl, in bin/
# Programs that 'make binary-ARCH' has built are kept up to date, so that an image never gets an older observerctl.
build: $(patsubst $(OBSERVERCTL)-linux-%,binary-%,$(wildcard $(OBSERVERCTL)-linux-amd64 $(OBSERVERCTL)-linux-arm64))
	$(GO) build $(STAMP) -o bin/ ./cmd/...

## quick: the product's tests that need neither Java nor a network; run them after every edit
# Linking takes much of the time, so skip the packages whose tests all belong to other suites.
quick:
	@selection=$$(ci/select-tests test) && $(GO) test -short -vet=off -timeout 5m $(ARGS) $$(echo "$$selection" | grep '^\./')

## test: the unit tests, the patch's tests, real Gradle, and the patched jars on real brokers; needs no root
test:
	ci/prerequisites gradle >/dev/null
	$(GO) run ./ci/stock prefetch '$(VERSION)'
	$(WITH_GO) ci/test test $(ARGS)

## lint: run golangci-lint and actionlint, and check that go.mod is tidy
# Each clone has its own cache, because cached findings refer to the files of the clone in which they were made.
# The pinned linter cannot read packages that a newer Go has compiled, so it uses the version in go.mod.
lint:
	ci/prerequisites lint >/dev/null
	$(WITH_GO) GOGC=200 GOMEMLIMIT=3GiB GOTOOLCHAIN=go$$($(GO) list -m -f '{{.GoVersion}}') \
	  GOLANGCI_LINT_CACHE="$(CURDIR)/bin/lint-cache" bin/tools/golangci-lint run
	$(GO_TOOL) actionlint .github/workflows/*.yml examples/graviton/.github/workflows/*.yml
	$(GO) mod tidy -diff
	$(GO) -C ci/tools mod tidy -diff

## update: after any change, update outputs.lock for the versions that CI builds, and regenerate golden files and docs
update: build
	$(TOOL) apply --no-gradle 3.9.2 4.1.0 --profile all --out bin/update --update-outputs-lock outputs.lock
	$(MAKE) regenerate GO_COMMAND=$(GO)
	$(MAKE) build GO_COMMAND=$(GO) # again, because the programs embed outputs.lock and the pages

## docs: build the documentation site in bin/site; a broken link is an error
docs:
	ci/prerequisites docs >/dev/null
	$(GO) test -run TestLinks ./test/docs # the site's generator does not notice a link that leaves docs/
	python3 -m venv bin/venv
	bin/venv/bin/pip install -q zensical==0.1.6
	bin/venv/bin/zensical build --clean --strict

## clean: remove bin/ and dist/
clean:
	rm -rf bin dist

## help-all: also list the shards, the steps of a release, and the rarely needed targets
help-all:
	@$(call list-targets,Makefile)
	@printf '\nShards, of at most 30 minutes each:\n'
	@$(call list-targets,ci/shards.mk)
	@printf '\nRarely needed:\n'
	@$(call list-targets,ci/rare.mk)

help:
	@$(call list-targets,Makefile)

include ci/shards.mk ci/rare.mk
