# The README has `make dev`, `make demo`, `make sim` and `make test`; the rest is for
# whoever works on Reprise.

GO      ?= go
JOBS    ?= $(shell nproc 2>/dev/null || getconf _NPROCESSORS_ONLN)
BUF      = $(GO) run github.com/bufbuild/buf/cmd/buf@v1.76.0
CHECK    = $(GO) run honnef.co/go/tools/cmd/staticcheck@v0.8.2

# $(call TEST,MODULE) runs tests of the module in that folder, with progress and a summary. A package
# may take long where other work slows the machine down. Vet is left to `make lint`.
# SKIP=REGEXP leaves tests out.
SKIP     =
TEST     = $(GO) tool gotestsum --format-hide-empty-pkg --raw-command -- $(GO) test -C $(1) -json -vet=off -timeout 60m $(if $(SKIP),-skip '$(SKIP)')
# Many tests mostly wait, so more of them run at a time than there are cores.
CROWD    = -p $$((2 * $(JOBS))) -parallel $$((2 * $(JOBS)))

.PHONY: sim test dev demo record-demo e2e verify verify-planted soak overload clients race race-broker race-simtest lint generate campaign planted regressions mutants coverage fuzz build dist bench benchtest benchdiff

# 60 seeded clusters with faults, every history checked.
sim:
	$(GO) build -ldflags "-X main.version=$(VERSION)" -o bin/ ./cmd/reprise-sim
	bin/reprise-sim run --seeds 1..60 --jobs $(JOBS)

# The tests that take seconds. The packages that take longest come first. Most tests have
# small heaps, and would spend much of their time in garbage collections.
test:
	GOGC=400 $(call TEST,.) $(CROWD) ./broker/rpc ./cmd/reprise ./broker/internal/nodetest ./sim ./broker/server ./...

# A cluster in one process, to try things. It prints how.
dev: build
	bin/reprise dev

# Plants a bug in the broker, finds it, and shrinks the run. The page and the answer go to out/demo.
demo:
	$(GO) run ./sim/planted/demo $(ARGS)

# Records the run that `reprise-sim demo` shows.
record-demo:
	$(GO) run ./sim/planted/demo --bug acknowledge-before-sync --scenario minority-behind --out out/record-demo $(ARGS)
	cp out/record-demo/failure.run.gz cmd/reprise-sim/demo.run.gz

# The tests that take minutes or need other builds: real clusters under faults, earlier releases (which
# git must have), other systems and processors, and Kafka's clients in Go. Tests with kcat or Chromium run
# if it is installed. The tutorials need Python 3 with venv, and install a client from PyPI.
e2e:
	$(call TEST,cmd/e2e) -count=1 ./...

# Three real nodes for a minute under kills, freezes and, with root, network and disk faults. The page goes to out/verify.
verify: build
	bin/reprise-sim verify --local 3 --out out/verify $(ARGS)

# The same with each of BUGS planted in the nodes. It needs root, and fails unless all are found.
BUGS = reply-before-commit retry-appended-again end-of-log-without-quorum
verify-planted:
	$(GO) test -C cmd/e2e -vet=off -v -timeout 0 -run TestVerifyFindsPlantedBugs -planted '$(BUGS)'

# Real nodes under RATE MB/s and faults for TIME. It fails on a loss or a leak, and plots to out/soak.
TIME = 1h
RATE = 6
soak:
	$(GO) test -C cmd/e2e/soak -vet=off -v -timeout 0 -run TestSoak -time '$(TIME)' -rate '$(RATE)' -out '$(CURDIR)/out/soak'

# Real nodes in network namespaces, flooded for TIME at each rate of MBITS. It needs root, and logs to
# out/overload. The build comes first, because the namespaces cannot download modules.
MBITS      = 100,1000
PARTITIONS = 500
overload: TIME = 3m
overload: build
	$(GO) test -C cmd/e2e/overload -vet=off -v -timeout 0 -mbits '$(MBITS)' -time '$(TIME)' -partitions '$(PARTITIONS)' -out '$(CURDIR)/out/overload'

# Kafka's clients in all languages, Kafka Streams, Kafka Connect and franz-go's own tests, against real
# nodes. It needs Python 3, Node.js, Java 25 and Maven, and installs the clients under out/clients.
DRIVERS   = cmd/e2e/clients/testdata
INSTALLED = out/clients
CLASSPATHS = $(addprefix $(INSTALLED)/,classpath spring-classpath flink-classpath debezium-classpath kafka-3.8-classpath avro-classpath registry-classpath)
clients: $(INSTALLED)/python $(INSTALLED)/node_modules $(CLASSPATHS)
	$(call TEST,cmd/e2e) -count=1 -timeout 3h ./clients -installed '$(CURDIR)/$(INSTALLED)' $(ARGS)
	$(if $(ARGS),,$(MAKE) helpers)

# The packages for pytest, Node.js and JUnit as users install them, and the projects of their guide. Maven gets a
# repository of its own, because an older jar in yours could hide a fault. PACKED=out/dist tests those of `make dist`.
PACKED = out/packages
MAVEN  = MAVEN_OPTS='-Dmaven.repo.local=$(CURDIR)/out/maven'
.PHONY: helpers lint-helpers compare-embedded out/packages
helpers: $(PACKED)
	rm -rf out/maven/io/github/reprise-mq
	$(MAVEN) $(call TEST,cmd/e2e) -count=1 ./tutorials -run Helpers -packages '$(abspath $<)' $(ARGS)
	$(MAVEN) $(call TEST,.) -count=1 ./cmd/reprise/deploy/pack -run Installed -packages '$(abspath $<)' $(ARGS)

out/packages: build
	$(GO) run ./cmd/reprise/deploy/pack --binaries bin

# The linters and type checkers of those helpers. They need Python 3, Node.js, Java 25 and Maven, and go to out/lint.
lint-helpers:
	cmd/reprise/deploy/lint/run

# The JUnit extension beside Spring's embedded Kafka, in one table. It needs Linux, Java 25 and Maven.
compare-embedded: ROUNDS = 7
compare-embedded: $(PACKED) $(INSTALLED)/embedded-classpath
	cmd/reprise/deploy/java/compare/run $</reprise-junit-*.jar $(INSTALLED)/embedded-classpath $(ROUNDS)

$(INSTALLED)/python: $(DRIVERS)/requirements.txt
	rm -rf $@ && python3 -m pip install --quiet --target $@ --requirement $<

$(INSTALLED)/node_modules: $(DRIVERS)/package.json
	mkdir -p $(@D) && cp $< $(@D) && npm install --prefix $(@D) --no-package-lock --no-audit --no-fund && touch $@

$(INSTALLED)/classpath: $(DRIVERS)/pom.xml
$(INSTALLED)/spring-classpath: docs/examples/spring/pom.xml
$(INSTALLED)/flink-classpath: docs/examples/flink/pom.xml
$(INSTALLED)/debezium-classpath: docs/examples/debezium/pom.xml
$(INSTALLED)/registry-classpath: $(DRIVERS)/registry.pom.xml
$(INSTALLED)/kafka-3.8-classpath: $(DRIVERS)/kafka-3.8.pom.xml
$(INSTALLED)/avro-classpath: $(DRIVERS)/avro.pom.xml
$(INSTALLED)/embedded-classpath: cmd/reprise/deploy/java/compare/pom.xml
$(CLASSPATHS) $(INSTALLED)/embedded-classpath:
	rm -f $@ && mvn --quiet --batch-mode --file $< -Dmdep.outputFile='$(CURDIR)/$@' \
	  org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath

# The commit that the commands show beside their version number, also where GOFLAGS keep Go from stamping it.
VERSION  = $(shell git describe --always --dirty --abbrev=12 --exclude '*' 2>/dev/null)

build:
	$(GO) build -ldflags "-X main.version=$(VERSION)" -o bin/ ./cmd/reprise ./cmd/reprise-sim

# Archives for Linux and macOS, packages for apt, dnf, pip, npm and Helm, and checksums, in out/dist.
# TARGETS=linux/amd64 builds only that one. RELEASE=1.2.3 replaces the version that is taken from the commit.
dist:
	$(GO) run ./cmd/reprise/deploy/pack $(if $(RELEASE),--release '$(RELEASE)') $(TARGETS)

# Writes cmd/reprise/deploy/kubernetes.yaml from the Helm chart. It needs helm.
.PHONY: manifest
manifest:
	HELM=$${HELM:-helm} $(GO) test -C cmd/e2e/chart -vet=off -count=1 -run TestManifestIsCurrent -rewrite

# The development image, which stands in for apache/kafka.
IMAGE ?= reprise-kafka:latest
.PHONY: dev-image dev-image-test
dev-image:
	docker build --file cmd/reprise/deploy/dev/Dockerfile --build-arg 'VERSION=$(VERSION)' --tag '$(IMAGE)' .

# Testcontainers and Compose files against that image, on the engine that DOCKER_HOST names. It needs Docker
# with Compose, Java 25 and Maven.
dev-image-test:
	$(GO) test -C cmd/e2e/devimage -vet=off -v -count=1 -timeout 60m -image '$(IMAGE)' $(ARGS)

# The .deb under systemd and the chart under Kubernetes, with upgrades and losses under `reprise-sim verify`. It needs root,
# QEMU, mmdebstrap and micromamba, and keeps its downloads, disk and logs in DEPLOYED. ARGS='-run Systemd' runs a part.
DEPLOYED = out/deployed
.PHONY: deployed
deployed:
	cmd/e2e/deployed/prepare '$(DEPLOYED)'
	$(GO) run ./cmd/reprise/deploy/pack --deb '$(DEPLOYED)/today.deb'
	$(GO) test -C cmd/e2e/deployed -vet=off -v -timeout 2h -folder '$(abspath $(DEPLOYED))' $(ARGS)

# The concurrent shells under the race detector. The client's core has no goroutines.
race: race-broker race-simtest

# The work of these two tests is done by the go command, which the detector does not see.
race-broker: SKIP = TestFirstProgram|TestTypesHaveNames
race-broker:
	$(call TEST,.) $(CROWD) -race ./broker/rpc/... ./broker/internal/kafkaserver ./broker/internal/session ./broker/osenv/... ./broker/client ./broker/client/clientprom ./broker/server/... ./broker/embed/... ./cmd/internal/backup

race-simtest:
	$(call TEST,.) $(CROWD) -race ./sim/simtest ./sim/simtest/internal/...

# Go's own checks and the rules of the house, cmd/detvet.
lint:
	test -z "$$(gofmt -l $$(git ls-files '*.go' | grep -v '\.pb\.go$$'))"
	$(GO) vet ./...
	$(CHECK) ./...
	$(GO) test -vet=off -timeout 60m ./cmd/detvet
	cd cmd/e2e && $(GO) vet ./... && $(CHECK) ./... && $(GO) tool detvet ./...
	cd cmd/bench && $(GO) vet ./... && $(CHECK) ./... && $(GO) tool detvet ./...

# Reprise beside Kafka and NATS, in one table. ARGS=--quick takes 3 minutes; ARGS=--help has the rest.
bench: build
	$(GO) build -C cmd/bench -o ../../bin/ . github.com/nats-io/nats-server/v2
	bin/bench $(ARGS)

# The tests of the benchmark itself. They start neither Kafka nor NATS.
benchtest:
	$(call TEST,cmd/bench) -count=1 ./...

# The Go benchmarks of the working tree beside those of the commit BASE.
PACKAGES  ?= ./broker/...
BENCH     ?= .
ROUNDS    ?= 6
BENCHTIME ?= 200ms
benchdiff:
	GO='$(GO)' cmd/bench/benchdiff '$(BASE)' '$(value BENCH)' '$(ROUNDS)' '$(BENCHTIME)' $(PACKAGES)

# The generated code is committed; this makes it again.
generate:
	$(BUF) generate --path broker/api --path broker/rpc

# Searches for MINUTES, plus builds: 70 % fresh seeds, 20 % the broker's property tests, 10 % fuzzers.
# A seed that fails is kept under out/.
# With RANGE=A..B it runs only those seeds. It keeps a copy of the simulator, so that the same command
# resumes after a stop, however the tree has changed. Delete out/campaign/A..B to start over.
MINUTES ?= 10
ifdef RANGE
campaign: out/campaign/$(RANGE)/reprise-sim
	$< campaign --seeds $(RANGE) --jobs $(JOBS) --save $(<D)

out/campaign/$(RANGE)/reprise-sim:
	$(GO) build -ldflags "-X main.version=$(VERSION)" -o $@ ./cmd/reprise-sim
else
campaign: build
	bin/reprise-sim campaign --minutes $$(((7 * $(MINUTES) + 5) / 10)) --jobs $(JOBS) --save out/campaign
	$(GO) run ./sim/planted/properties --jobs $(JOBS) --rapid-time $$((12 * $(MINUTES)))s --fuzzers $(MINUTES) --fuzz-time 6s
endif

# Plants each bug of the kill sheet, and prints by which seed and verdict it is found.
planted:
	$(GO) run ./sim/planted/killsheet --jobs $(JOBS) $(ARGS)

# Undoes the fix of each real bug, and shows that its test fails.
regressions:
	$(GO) run ./sim/planted/regressions --jobs $(JOBS) $(ARGS)

# Draws COUNT mechanical bugs from SEED, and prints which ones seeds find in BUDGET CPU seconds each.
SEED   ?= 1
COUNT  ?= 40
BUDGET ?= 30
mutants:
	$(GO) run ./sim/planted/mutants --seed $(SEED) --count $(COUNT) --budget $(BUDGET) --jobs $(JOBS) --survivors out/survivors.txt $(ARGS)

# Lists the statements of broker and client that SEEDS seeds never reach.
SEEDS ?= 200
coverage:
	$(GO) run ./sim/planted/coverage --seeds $(SEEDS) --jobs $(JOBS)

# Every decoder, fuzzed for FUZZTIME each. What is found is kept under testdata.
FUZZTIME ?= 5m
fuzz:
	$(GO) run ./sim/planted/properties --jobs $(JOBS) --rapid-time 0 --fuzz-time $(FUZZTIME)
