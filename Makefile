# make test is what has to pass; .ci/run calls it.

MODULE := $(shell go list -m)
PACKAGES = $(shell go list ./... | grep -v '^$(MODULE)/tests')
FUZZTIME = 30s
SCREENSHOTS = .cache/screenshots
SOAK = 10m
TIMES = 50
KILLS = 50
SEEDS = 50

# Packages whose tests run with the race detector as they are: they have goroutines, and cost little. Of the two large ones it is given the stories
# that mix most.
CONCURRENT = $(addprefix $(MODULE)/,cmd/holt/bench httpapi/client httpapi/client/recipes raftfsm/guard raftfsm/journal raftfsm/peer raftfsm/peer/peertest raftfsm/reaper raftfsm/watch sessions)
# Their tests that are about size or about files, and take several times as long with it.
UNRACED = HundredThousandSessions|FolderIsRefused|ZeroedPage|MayEndAnywhere|RoomOfDeletedLog
RAFTFSM_RACES = HistoriesWith(Faults|Changes)|UnderFaults|UnderLoad|ADayInTheLife|Interrupted|SentAgain
HTTPAPI_RACES = Stream|Pipeline|Watch|Held|Polls|Room|LineReader
HTTPAPI_IDLE = Idle|TooLong|NoMemory|ItsTransactions

# Tests compile as the Dockerfile and tests/harness do, so each package is compiled once for all of them, and once more for the race detector.
ALIKE = CGO_ENABLED=0 GOFLAGS='-trimpath -buildvcs=false -gcflags=all=-dwarf=false -ldflags=-w'
TEST = $(ALIKE) go test -vet=off
RACE = -race -gcflags=all=-dwarf=false
# For the compiler and for tests, which have small heaps and much garbage.
ROOMY = GOGC=400

.PHONY: long-processes long-page long-race long-seeds long-day long-dist long-clients
.PHONY: compile race steady build test test-long install format lint page unit blackbox docker scaling screenshots soak pictures bench fuzz dist generate module fresh

build:
	go build -o holt ./cmd/holt

# All that has to pass. What computes and what mostly waits run side by side; each says what it has to say when it is done.
test:
	$(MAKE) --jobs=2 --output-sync=target install compile
	$(MAKE) --jobs=2 --keep-going --output-sync=target blackbox race unit lint page format

# First and by one command: several that begin with an empty cache would each compile the same.
compile:
	$(ALIKE) $(ROOMY) go list -export -test -deps -f '{{""}}' ./...

# The stories RUN of the package IN, TIMES times, so many at once that every processor is busy. Outside tests with the race detector: a race
# may show in one run of many, too.
steady:
	$(if $(filter ./tests%,$(IN)),$(TEST),go test -vet=off $(RACE)) -c -o .cache/steady.test $(IN)
	cd $(IN) && seq $(TIMES) | xargs -P $$((2 * $$(nproc))) -I{} $(CURDIR)/.cache/steady.test -test.run='$(RUN)'

# The same stories at length. Each part says what it adds, and can be made alone.
test-long: install
	$(MAKE) --jobs=2 --keep-going --output-sync=target long-processes long-race long-seeds long-day long-page long-dist long-clients

long-processes:
	@echo "$@: $(KILLS) kills a story, 1,000,000 znodes, 10,000,000 lines, 5,000 clients, each fault at each container, go install"
	HOLT_TEST_LONG=1 HOLT_TEST_KILLS=$(KILLS) $(TEST) -count=1 -timeout=3h ./tests ./tests/docker

long-page:
	@echo "$@: the page in all 12 ways, and used 20 times over"
	HOLT_TEST_ROUNDS=20 HOLT_TEST_WAYS=12 $(TEST) -count=1 -timeout=2h ./tests/ui

long-race:
	@echo "$@: the race detector over every package"
	$(ROOMY) go test -vet=off $(RACE) -count=1 -timeout=3h $(PACKAGES)

long-seeds:
	@echo "$@: $(SEEDS) seeds of each history, $(SEEDS),000 of the journal's power losses"
	HOLT_TEST_SEEDS=$(SEEDS) $(ROOMY) $(TEST) -count=1 -timeout=$$((30 + 2 * $(SEEDS)))m ./raftfsm ./raftfsm/journal

long-day:
	@echo "$@: a whole simulated day"
	HOLT_TEST_DAY=24h $(TEST) -count=1 -timeout=2h -run=ADayInTheLife ./raftfsm

long-dist:
	@echo "$@: archives and packages for every system"
	$(ALIKE) $(ROOMY) ./cmd/holt/dist/build .cache/dist

long-clients:
	@echo "$@: clients generated from openapi.yaml in Go, TypeScript and Python"
	$(ALIKE) $(ROOMY) ./tests/clients/run

install:
	./tests/install

format:
	@test -z "$$(gofmt -l .)" || { echo "not formatted:"; gofmt -l .; exit 1; }

# With go vet's checks, which the tests therefore leave out.
lint:
	$(ALIKE) ./tests/lint

# The page's modules: their types, what in them can be tested without a browser, and whether the library is what its packages give.
page:
	tests/npm/node_modules/.bin/tsc -p web
	node --test --test-reporter=spec $(wildcard web/tests/*.test.js)
	node web/codemirror/build.js --check

unit:
	$(ROOMY) $(TEST) -timeout=30m $(filter-out $(CONCURRENT),$(PACKAGES))
	$(ROOMY) $(TEST) -run='$(UNRACED)' ./sessions ./raftfsm/guard

race:
	$(ROOMY) go test -vet=off $(RACE) -timeout=30m -skip='$(UNRACED)' $(CONCURRENT)
	HOLT_TEST_SEEDS=1 HOLT_TEST_DAY=5m $(ROOMY) go test -vet=off $(RACE) -timeout=30m -run='$(RAFTFSM_RACES)' ./raftfsm
	$(ROOMY) go test -vet=off $(RACE) -timeout=30m -run='$(HTTPAPI_RACES)' -skip='$(HTTPAPI_IDLE)' ./httpapi

# The built program: as processes, in containers, and its page in a browser.
blackbox:
	$(TEST) -count=1 -p=2 -timeout=40m ./tests/...

# The container stories alone, which blackbox has, too: the Dockerfile and the compose file on an engine of their own. As root.
docker:
	go test -count=1 -v ./tests/docker

# How reads grow and writes fall with observers, each member with a quarter of a processor. As root, on a machine that does
# nothing else.
scaling:
	go run ./tests/docker/scaling

# Each view of the page, light and dark, into SCREENSHOTS.
screenshots:
	go run ./tests/ui/screenshots $(SCREENSHOTS)

# Ten minutes of work with restarts and kills, in which nothing a member takes may grow; or SOAK=1h.
soak:
	go run ./tests/soak -for $(SOAK)

# Those of them that the manual shows.
pictures:
	go run ./tests/ui/screenshots web/pictures tree-light conflict-dark cluster-dark

bench:
	go test -run='^$$' -bench=. -benchmem $(PACKAGES)

# Every fuzz target for FUZZTIME.
fuzz:
	@for file in $$(grep -rl --include='*_test.go' '^func Fuzz' .); do \
		for target in $$(sed -n 's/^func \(Fuzz[A-Za-z0-9_]*\).*/\1/p' $$file); do \
			echo "$$target in $$(dirname $$file)"; \
			go test -run='^$$' -fuzz="^$$target$$" -fuzztime=$(FUZZTIME) $$(dirname $$file) || exit 1; \
		done; \
	done

# What holt is installed from, in the folder dist: archives for Linux and macOS, packages, checksums.
dist:
	rm -rf dist
	./cmd/holt/dist/build dist

# The copy of the contract that is built into the program, and the library of the page's editor.
generate:
	cp openapi.yaml httpapi/openapi.yaml
	node web/codemirror/build.js

# A copy of the sources as module NAME (HOST/PATH) in the folder TO, from which go get and go install work by that address.
module:
	go run ./tests/module $(NAME) $(TO)

# What a newcomer gets: the last commit, cloned and tested.
fresh:
	rm -rf .cache/fresh
	git clone -q . .cache/fresh
	cd .cache/fresh && ./.ci/run
