# tsmkit: build, test, measure, install. GNU make; everything goes below $(BUILD).
#
#   make              build the programs
#   make demo         install what is missing, build, run the main job on generated data
#   make test         install what the quick tests need, and run them; also named make check
#   make test-all     the same for all tests. Both take TESTS='NAME...' (see tests/programs.sh) and LINT=yes
#   make unit         one suite, without installing; also: make tools, make interop, make page, make lifecycle
#   make coverage     line coverage by folder, of the quick tests or of TESTS
#   make explore      search for faults with new seeds for MINUTES (default 30); SEARCHES: see tests/searches.txt
#   make torture  loss of power, kill -9, full disks, no memory, random requests: TORTURE_CUTS, TORTURE_SECONDS,
#                 TORTURE_REQUESTS; runs of the lifecycle test: TORTURE_RUNS (long)
#   make bench        compare with influxd, VictoriaMetrics and DuckDB (long)
#   make fuzz         fuzz every format for FUZZ_SECONDS each (default 600)
#   make lint         formatting, linters, and the rules for includes and calls
#   make install      DESTDIR, PREFIX, SYSCONFDIR; make uninstall
#   make test-arm64   the tests of formats and queries, cross-compiled and under qemu; part of make torture
#   make deb, make image, make dist, and their tests: see dist/Makefile
#   make clean
#
# Only apt installs what is missing; elsewhere the build names it. LIBRAFT=FOLDER, LLHTTP=FOLDER, DYGRAPHS=FILE: see docs/install.md.
# SANITIZER=address,undefined works with every target. V=1 prints whole commands.
# WERROR=yes makes each warning in lib and cmd an error.

VERSION = 0.9.0-dev
PREFIX ?= /usr/local
DESTDIR ?=
SYSCONFDIR ?= $(if $(filter /usr /usr/local,$(PREFIX)),,$(PREFIX))/etc
SANITIZER ?=
LINT =
TESTS =
MINUTES ?= 30
SEARCHES =
FUZZ_SECONDS ?= 600
TORTURE_CUTS ?= 10000
TORTURE_SECONDS ?= 120
TORTURE_RUNS ?= 300
TORTURE_REQUESTS ?= 1000000

comma := ,
BUILD ?= build$(if $(SANITIZER),-$(subst $(comma),-,$(SANITIZER)))
FUZZ_BUILD = build-fuzz

APT := $(shell command -v apt-get)
# The compiler is GCC 16 or later. Debian 12 and 13 have no package of it, but one of clang 22.
CLANG = clang-22
ifeq ($(origin CC),default)
CC := $(if $(APT),$(shell gcc -dumpversion 2>/dev/null | grep -qE '^(1[6-9]|[2-9][0-9])' && echo gcc || echo $(CLANG)),gcc)
endif
OPTIMIZE ?= $(if $(SANITIZER),-O1,-O2)
WARNINGS = -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wvla -Wpointer-arith -Wwrite-strings
override CPPFLAGS += -D_GNU_SOURCE -DTSM_VERSION_TEXT='"$(VERSION)"' -Ilib -Icmd
CFLAGS ?= -g
override CFLAGS := -std=c23 $(OPTIMIZE) $(WARNINGS) -fno-math-errno -pthread $(CFLAGS)
override LDFLAGS += -pthread -Wl,--as-needed
# The same results on every processor: char has a sign, and a * b + c is rounded twice, which gcc does by -std=c23.
MACROS := $(shell $(CC) -dM -E -x c /dev/null 2>/dev/null)
override CFLAGS += $(if $(filter __CHAR_UNSIGNED__,$(MACROS)),-fsigned-char) $(if $(filter __clang__,$(MACROS)),-ffp-contract=off)
# The code expects that an initializer clears the rest of a union, which gcc does only on request.
CLEAR_UNIONS := $(if $(filter __clang__,$(MACROS)),,-fzero-init-padding-bits=unions)
override CFLAGS += $(CLEAR_UNIONS)

# ---- libraries ----------------------------------------------------------------------------------
PKG_CONFIG ?= pkg-config
# msgpack-c has this name since its version 6.
MSGPACK_MODULE := $(if $(shell $(PKG_CONFIG) --exists msgpack-c 2>/dev/null || $(PKG_CONFIG) --modversion msgpack 2>/dev/null),msgpack,msgpack-c)
MSGPACK = $(if $(filter msgpack,$(MSGPACK_MODULE)),-lmsgpackc,-lmsgpack-c)
MODULES = zlib libdeflate snappy liblz4 libzstd libxxhash re2 yaml-0.1 libcurl jansson yajl $(MSGPACK_MODULE) libjwt \
	libarchive libedit openssl libcrypt
MODULE_FLAGS := $(filter -I/% -L/%,$(shell $(PKG_CONFIG) --cflags --libs $(MODULES) 2>/dev/null))
# yajl names the folder of its headers, but they include each other as <yajl/...>.
MODULE_FLAGS := $(filter-out -I/usr/include,$(MODULE_FLAGS:%/yajl=%))
DYGRAPHS_ROOT = $(wildcard .fetched/libjs-dygraphs)
DYGRAPHS ?= $(DYGRAPHS_ROOT)/usr/share/javascript/dygraphs/dygraph.min.js
# $(call archive,NAME): the path of a static library that the compiler finds, or nothing.
archive = $(filter /%,$(shell $(CC) -print-file-name=$(1) 2>/dev/null))

# With apt, libraft 0.22.1 and llhttp 9.2 are fetched into .libraft and .llhttp, unless those versions are installed.
# A given folder has the header and the static library, or is a prefix of an installation, or libraft's built source.
unless_installed = $(if $(APT),$(if $(filter installed=$(2)%,$(shell \
	dpkg-query -W -f='$${db:Status-Status}=$${Version} ' $(1) 2>/dev/null)),,$(3)))
headers_in = $(firstword $(wildcard $(1)/include) $(1))
archive_in = $(firstword $(wildcard $(patsubst %,$(1)/%/$(2),lib lib64 lib/* .libs)) $(1)/$(2))
LIBRAFT ?= $(call unless_installed,libraft-dev,0.22.1-,.libraft)
LIBRAFT := $(LIBRAFT)
LLHTTP ?= $(call unless_installed,libllhttp-dev,9.2.,.llhttp)
LLHTTP := $(LLHTTP)
FETCHED = $(filter .libraft .llhttp,$(LIBRAFT) $(LLHTTP))
LIBRAFT_INCLUDE := $(if $(LIBRAFT),$(call headers_in,$(LIBRAFT)))
LIBRAFT_A := $(if $(LIBRAFT),$(call archive_in,$(LIBRAFT),libraft.a),$(call archive,libraft.a))
LLHTTP_A := $(if $(LLHTTP),$(call archive_in,$(LLHTTP),libllhttp.a),$(or $(call archive,libllhttp.a),-lllhttp))
FOLDER_FLAGS := $(addprefix -isystem ,$(LIBRAFT_INCLUDE) $(if $(LLHTTP),$(call headers_in,$(LLHTTP))))

# libsnappy and RE2 are C++, whose runtime takes a filter 2 ms at each start unless all three are
# linked in. SNAPPY=-lsnappy: the shared ones.
# --gc-sections drops the unused parts of that runtime, one of which needs glibc 2.36.
ifndef SNAPPY
SNAPPY := $(if $(and $(if $(SANITIZER),,static),$(call archive,libstdc++.a),$(call archive,libsnappy.a),$(call archive,libre2.a)),-l:libsnappy.a \
	-l:libstdc++.a -static-libgcc -Wl$(comma)--gc-sections,-lsnappy)
endif
# Since 2023, RE2 needs dozens of Abseil's libraries, which pkg-config names in no usable order.
RE2_LIBRARIES := $(filter -lre2 -labsl%,$(shell $(PKG_CONFIG) --static --libs re2 2>/dev/null))
RE2 = $(if $(filter -l:%,$(SNAPPY)),-Wl$(comma)--start-group $(RE2_LIBRARIES:-l%=-l:lib%.a) -Wl$(comma)--end-group,$(RE2_LIBRARIES) -lstdc++)
override CPPFLAGS += $(FOLDER_FLAGS) $(filter -I%,$(MODULE_FLAGS))
override LDFLAGS += $(filter -L%,$(MODULE_FLAGS))
override LDLIBS += -lz -ldeflate $(RE2) $(SNAPPY) -llz4 -lzstd -lyaml $(LIBRAFT_A) $(LLHTTP_A) -ljansson -lyajl $(MSGPACK) -ljwt -lssl -lcrypto -lcrypt -lm

ifneq ($(SANITIZER),)
override CFLAGS += -fsanitize=$(SANITIZER) -fno-sanitize-recover=all -fno-omit-frame-pointer
override LDFLAGS += -fsanitize=$(SANITIZER)
endif

# The test targets compile through ccache if it is installed. Objects then do not name the
# checkout's path, so that all checkouts share them.
CCACHE =
WITH_CCACHE = CCACHE="$$(command -v ccache)"
RELOCATABLE = $(if $(CCACHE),'-fdebug-prefix-map=$(CURDIR)=.')

LIB_SOURCES := $(sort $(shell find lib -name "*.c" -o -name "*.cc"))
PROGRAMS := $(notdir $(sort $(wildcard cmd/*)))
UNIT_TESTS := $(patsubst tests/unit/%.c,%,$(sort $(wildcard tests/unit/test_*.c)))
UNIT_SUPPORT := $(filter-out $(wildcard tests/unit/test_*.c),$(wildcard tests/unit/*.c))
FUZZERS := $(patsubst tests/fuzz/%.c,%,$(sort $(wildcard tests/fuzz/fuzz_*.c)))
FUZZ_SUPPORT := $(filter-out $(wildcard tests/fuzz/fuzz_*.c),$(wildcard tests/fuzz/*.c))
INTEROP_TOOLS := $(patsubst tests/interop/%.c,%,$(sort $(wildcard tests/interop/*.c)))
BENCH_TOOLS := $(patsubst tests/bench/%.c,%,$(sort $(wildcard tests/bench/*.c)))

# For a make that this one starts: as many jobs as CPUs, unless -j was given.
PARALLEL = $(if $(findstring j,$(firstword -$(MAKEFLAGS))),,-j$(shell nproc))

# $(call brief,WORD) before a command prints the word and the target instead.
brief = $(if $(filter 1,$(V)),,@$(if $(findstring s,$(firstword -$(MAKEFLAGS))),,echo '  $(1) $@';))

LIB_OBJECTS := $(patsubst %,$(BUILD)/%.o,$(basename $(LIB_SOURCES)))
LIB := $(BUILD)/libtsmkit.a

.PHONY: all demo test test-all coverage check unit tools interop page pictures test-programs torture torture-programs bench fuzz fuzz-programs lint format install uninstall \
	releases lifecycle test-arm64 clean deps-build deps-test deps-torture deps-lint \
	deps-bench deps-check \
	deps-rootfs test-helpers explore
.DELETE_ON_ERROR:
.SECONDARY:

all: $(PROGRAMS:%=$(BUILD)/%)

# Nothing is made before this, so that a machine that cannot build gets one message.
READY = $(BUILD)/prerequisites
PREREQUISITES = COMPILE='$(CC) $(CFLAGS) $(FOLDER_FLAGS) $(filter -I%,$(CPPFLAGS))' PKG_CONFIG='$(PKG_CONFIG)' \
	LIBRAFT_A='$(LIBRAFT_A)' LLHTTP_A='$(LLHTTP_A)' DYGRAPHS='$(DYGRAPHS)' sh scripts/prerequisites.sh $(MODULES)
$(READY): Makefile scripts/prerequisites.sh $(wildcard $(LIBRAFT_A) $(LLHTTP_A)) | $(FETCHED)
	@$(PREREQUISITES)
	@mkdir -p $(@D) && touch $@

$(BUILD)/%.o: %.c Makefile | $(READY)
	@mkdir -p $(@D)
	$(call brief,CC)$(CCACHE) $(CC) $(CPPFLAGS) $(CFLAGS) $(RELOCATABLE) -MMD -MP -MT '$$(BUILD)/$*.o' -c -o $@ $<

# A .cc file makes a C++ library callable from C. The same compiler takes it, with the flags
# that are not for C alone.
for_cxx = -std=c++23 -fno-exceptions $(filter-out -std=% -W%-prototypes -Werror=implicit%,$(1))
$(BUILD)/%.o: %.cc Makefile | $(READY)
	@mkdir -p $(@D)
	$(call brief,CC)$(CCACHE) $(CC) $(CPPFLAGS) $(call for_cxx,$(CFLAGS)) $(RELOCATABLE) -MMD -MP -MT '$$(BUILD)/$*.o' -c -o $@ $<

$(BUILD)/lib/%.o $(BUILD)/cmd/%.o: private override CFLAGS += $(if $(filter-out no,$(WERROR)),-Werror)
# Optimizing the test functions takes longer than it saves.
$(BUILD)/tests/unit/test_%.o: private override CFLAGS += -O0

$(LIB): $(LIB_OBJECTS)
$(LIB) $(BUILD)/libunit.a $(FUZZ_BUILD)/libtsmkit.a $(FUZZ_BUILD)/libunit.a:
	@rm -f $@
	$(call brief,AR)$(AR) rcs $@ $^

objects_of = $(patsubst %.c,$(BUILD)/%.o,$(sort $(wildcard cmd/$(1)/*.c)))
.SECONDEXPANSION:
$(PROGRAMS:%=$(BUILD)/%): $(BUILD)/%: $$(call objects_of,$$*) $(LIB)
	$(call brief,LD)$(CC) $(LDFLAGS) -o $@ $^ $(LDLIBS)

# From an archive, a unit test links only the helpers that it uses, and their part of the library.
$(BUILD)/libunit.a: $(UNIT_SUPPORT:%.c=$(BUILD)/%.o)
$(BUILD)/unit/%: $(BUILD)/tests/unit/%.o $(BUILD)/libunit.a $(LIB)
	@mkdir -p $(@D)
	$(call brief,LD)$(CC) $(LDFLAGS) $(WRAPS) -o $@ $^ $(LDLIBS) -lcmocka

%/unit/test_raft_peers: WRAPS = -Wl,--wrap=tsm_monotonic,--wrap=tsm_link_read
%/unit/test_many_fields: WRAPS = -Wl,--wrap=tsm_series_field_seek \
	-Wl,--wrap=tsm_series_field_cells,--wrap=tsm_select_run
%/unit/test_install_mixed: WRAPS = -Wl,--wrap=tsm_raft_ask,--wrap=tsm_raft_check_room
%/unit/test_install_again: WRAPS = \
	-Wl,--wrap=tsm_raft_ask,--wrap=tsm_raft_answer_write,--wrap=tsm_raft_check_room

# The HTTP server without its sockets and event loops.
NETWORK_WRAPS = tsm_loops_start tsm_loops_retire tsm_loops_stop tsm_wakeups_add \
	tsm_transport_read tsm_transport_write tsm_transport_finish tsm_transport_close

# A group with simulated threads, clocks, memory and network.
WORLD_WRAPS = malloc calloc realloc free malloc_usable_size pthread_create pthread_join pthread_mutex_init pthread_mutex_destroy \
	pthread_mutex_lock pthread_mutex_trylock pthread_mutex_unlock pthread_cond_init pthread_cond_destroy pthread_cond_signal \
	pthread_cond_broadcast pthread_cond_wait pthread_cond_clockwait clock_gettime nanosleep usleep getrandom getpid setpriority \
	tsm_raft_peers_open tsm_raft_peers_close tsm_raft_peers_send tsm_raft_peers_ask tsm_raft_answer_write tsm_raft_random \
	tsm_raft_log_open tsm_raft_log_set_member tsm_raft_pending_settle tsm_raft_pending_find tsm_raft_read_index tsm_node_apply \
	tsm_engine_write_to tsm_senders_find tsm_map_digest tsm_entry_level_known snappy_compress tsm_curl_load tsm_listen_tcp tsm_cpu_count \
	$(NETWORK_WRAPS)
$(BUILD)/tests/world/%.o: override CPPFLAGS += -Itests/unit -Itests/torture
$(BUILD)/unit/test_world: $(patsubst %.c,$(BUILD)/%.o,$(wildcard tests/world/*.c) tests/unit/power_fs.c tests/unit/power_cut.c \
	tests/torture/odd_snappy.c) $(filter-out %/main.o,$(call objects_of,tsm-cluster)) $(LIB)
	@mkdir -p $(@D)
	$(call brief,LD)$(CC) $(LDFLAGS) $(WORLD_WRAPS:%=-Wl,--wrap=%) -o $@ $^ $(LDLIBS) -lcmocka

$(BUILD)/interop/%: $(BUILD)/tests/interop/%.o $(LIB)
	@mkdir -p $(@D)
	$(call brief,LD)$(CC) $(LDFLAGS) -o $@ $^ $(LDLIBS)

torture-programs: $(BUILD)/torture/cuts $(BUILD)/torture/requests $(BUILD)/torture/allocfail.so $(BUILD)/torture/hang.so \
	$(BUILD)/torture/pause.so $(BUILD)/torture/bad_disk.so $(BUILD)/torture/source_address.so \
	$(BUILD)/torture/late.so $(BUILD)/torture/replace \
	$(BUILD)/torture/odd-raftd $(BUILD)/torture/next-raftd

# A member whose files have other bytes than those of the others.
$(BUILD)/torture/odd-raftd: $(call objects_of,tsm-raftd) $(BUILD)/tests/torture/odd_snappy.o $(LIB)
	@mkdir -p $(@D)
	$(call brief,LD)$(CC) $(LDFLAGS) -Wl,--wrap=snappy_compress -Wl,--defsym=__wrap_snappy_compress=odd_snappy_compress -o $@ $^ $(LDLIBS)

# A program of the future, for upgrades.
$(BUILD)/torture/next-raftd: $(call objects_of,tsm-raftd) $(BUILD)/tests/torture/next_level.o $(LIB)
	@mkdir -p $(@D)
	$(call brief,LD)$(CC) $(LDFLAGS) -Wl,--wrap=tsm_entry_level_known -o $@ $^ $(LDLIBS)

# The programs of the last release, in $(BUILD)/torture/VERSION with the link `last`. Without its
# commit, tests skip.
RELEASED := $(shell awk '$$1 == "Commit:" {print version, $$2; exit} NF {version = $$2}' CHANGELOG.md)
LAST_RELEASE = $(word 1,$(RELEASED))
releases: $(BUILD)/torture/$(LAST_RELEASE)
	@ln -sfn $(LAST_RELEASE) $(BUILD)/torture/last

# Without sanitizers: what they find in a release cannot be changed any more.
RELEASE = $(BUILD)-release-$(@F)
COMMIT = $(word 2,$(RELEASED))
$(BUILD)/torture/$(LAST_RELEASE): | $(READY)
	@rm -rf $(RELEASE) && mkdir -p $(RELEASE)/programs $(@D)
	$(call brief,MK)if git cat-file -e '$(COMMIT)^{commit}' 2>/dev/null; then \
	    git archive $(COMMIT) | tar -x -C $(RELEASE) && \
	    CCACHE_BASEDIR='$(CURDIR)' $(MAKE) --no-print-directory $(if $(filter 1,$(V)),,-s) -C $(RELEASE) \
	        CC='$(CCACHE) $(CC)' CCACHE= BUILD=build OPTIMIZE=-O0 WARNINGS=-w CFLAGS=$(CLEAR_UNIONS) SANITIZER= \
	        DYGRAPHS='$(abspath $(DYGRAPHS))' $(if $(LLHTTP),LLHTTP=$(abspath $(LLHTTP))) \
	        $(if $(LIBRAFT),LIBRAFT=$(abspath $(LIBRAFT_INCLUDE))) LIBRAFT_A=$(abspath $(LIBRAFT_A)) \
	        CPPFLAGS='$(if $(LIBRAFT),-isystem $(abspath $(LIBRAFT_INCLUDE))) $(filter -I%,$(MODULE_FLAGS))' \
	        MSGPACK=$(MSGPACK) SNAPPY='$(SNAPPY)' LDFLAGS='$(filter -L%,$(MODULE_FLAGS))' all && \
	    mv $(RELEASE)/build/tsm-* $(RELEASE)/programs && mv $(RELEASE)/programs $@; \
	else \
	    echo "$@ is not built: there is no git history with the commit $(COMMIT)"; \
	fi
	@rm -rf $(RELEASE)

$(BUILD)/tests/torture/%.o: override CPPFLAGS += -Itests/unit -Itests/fuzz
$(BUILD)/torture/cuts: $(BUILD)/tests/torture/cuts.o $(patsubst %.c,$(BUILD)/%.o,$(wildcard tests/unit/power_*.c)) $(LIB)
	@mkdir -p $(@D)
	$(call brief,LD)$(CC) $(LDFLAGS) -o $@ $^ $(LDLIBS)

$(BUILD)/torture/replace: $(BUILD)/tests/torture/replace.o $(LIB)
	@mkdir -p $(@D)
	$(call brief,LD)$(CC) $(LDFLAGS) -o $@ $^ $(LDLIBS)

$(BUILD)/torture/requests: $(BUILD)/tests/torture/requests.o $(BUILD)/tests/fuzz/grammar.o $(LIB)
	@mkdir -p $(@D)
	$(call brief,LD)$(CC) $(LDFLAGS) -o $@ $^ $(LDLIBS)

# The files of the web page (lib/page), packed for browsers. The chart is Debian's dygraphs.
PAGE_FILES := $(wildcard $(addprefix lib/page/*.,html css js svg))
PAGE := $(PAGE_FILES:lib/page/%=$(BUILD)/page/%.gz) $(BUILD)/page/dygraph.js.gz

$(BUILD)/page/%.gz: lib/page/% | $(READY)
	@mkdir -p $(@D)
	$(call brief,GZ)gzip -9nc $< >$@
$(BUILD)/page/dygraph.js.gz: $(wildcard $(DYGRAPHS)) | $(READY)
	@mkdir -p $(@D)
	$(call brief,GZ)grep -v '^//# sourceMappingURL=' $(DYGRAPHS) | gzip -9n >$@

%/lib/page/page.o: override CPPFLAGS += -DTSM_PAGE='"$(BUILD)/page"'
$(BUILD)/lib/page/page.o: $(PAGE)

# Preloaded into programs, so without sanitizers.
$(BUILD)/torture/%.so: tests/torture/%.c | $(READY)
	@mkdir -p $(@D)
	$(call brief,CC)$(CC) -std=c23 -D_GNU_SOURCE -O2 $(WARNINGS) $(CLEAR_UNIONS) -shared -fPIC -o $@ $<

# Without the library, which generate does not need and load must not: it stands for other people's clients.
$(BUILD)/bench/load: LDLIBS = -lcurl
$(BUILD)/bench/generate $(BUILD)/bench/aging: LDLIBS = -lm
$(addprefix $(BUILD)/bench/,codec series_index decode_merge beside shard): $(LIB)
$(BUILD)/bench/%: $(BUILD)/tests/bench/%.o
	@mkdir -p $(@D)
	$(call brief,LD)$(CC) $(LDFLAGS) -o $@ $^ $(LDLIBS)

# ---- Debian packages ----------------------------------------------------------------------------
DEBIAN_LIBRARIES = libc6-dev zlib1g-dev libdeflate-dev libsnappy-dev liblz4-dev libzstd-dev libxxhash-dev libre2-dev libyaml-dev \
	libcurl4-openssl-dev libjansson-dev libyajl-dev libmsgpack-dev libjwt-dev libarchive-dev libedit-dev libssl-dev libcrypt-dev
# Another flavour of libcurl or pkg-config, or InfluxData's client, would conflict with these.
DEBIAN_PRESENT = $(shell $(PKG_CONFIG) --exists libcurl 2>/dev/null && echo libcurl4-openssl-dev) \
	$(if $(filter /usr/bin/% /bin/%,$(shell command -v $(PKG_CONFIG))),pkgconf) \
	$(shell $(PKG_CONFIG) --exists msgpack-c 2>/dev/null && echo libmsgpack-dev) \
	$(if $(wildcard /usr/bin/influx),influxdb-client)
# clang takes the linker and the C++ library of gcc.
DEBIAN_COMPILER = gcc g++ $(if $(filter $(CLANG),$(CC)),$(if $(SANITIZER),$(DEBIAN_CLANG),$(CLANG)))
DEBIAN_CLANG = $(CLANG) lld-22 libclang-rt-22-dev
DEBIAN_BUILD = $(DEBIAN_COMPILER) pkgconf $(DEBIAN_LIBRARIES) libjs-dygraphs tzdata
DEBIAN_CHECK = $(DEBIAN_BUILD) libcmocka-dev bats jq curl gzip lz4 zstd xz-utils bzip2 influxdb influxdb-client \
	python3 procps openssl python3-msgpack
DEBIAN_ROOTFS = binutils ca-certificates curl influxdb influxdb-client less mawk procps wget
DEBIAN_TEST = $(DEBIAN_CHECK) ccache $(DEBIAN_CLANG) python3-influxdb python3-pandas postgresql prometheus nginx-light \
	collectd-core \
	mosquitto mosquitto-clients strace iproute2 iptables chromium fonts-dejavu-core $(DEBIAN_DBUS) \
	$(DEBIAN_ROOTFS) buildah umoci bubblewrap iproute2 python3-yaml $(DEBIAN_COMPOSE)
# Chromium depends on a session bus. apt's first choice brings the system bus, which cannot be disabled.
DEBIAN_DBUS = $(if $(wildcard /usr/bin/dbus-daemon),,dbus-x11)
DEBIAN_LINT = $(DEBIAN_BUILD) clang-format clang-tidy-22 libcmocka-dev cppcheck shellcheck pyflakes3 \
	mypy groff-base binutils git
DEBIAN_TORTURE = bindfs exfat-fuse exfatprogs e2fsprogs mount
DEBIAN_BENCH = $(DEBIAN_TEST) victoria-metrics clickhouse-server
DEBIAN_ARM64 = $(DEBIAN_BUILD) $(CLANG) binutils-aarch64-linux-gnu qemu-user
DEBIAN_COMPOSE = $(if $(shell command -v docker-compose),,docker-compose)

# $(call need,packages): installs the missing ones, without starting or enabling a service.
need = @$(if $(APT),sh scripts/install-packages.sh $(filter-out $(DEBIAN_PRESENT),$(1)),echo "no apt-get here: nothing is installed")
# $(call fetch_unless,COMMAND,package): unpacks Debian's package in .fetched if the command fails.
fetch_unless = @$(if $(APT),[ -d .fetched/$(2) ] || $(1) || \
	sh scripts/fetch-debian.sh $(2) .fetched/$(2))
define FETCH_LIBRARIES
@$(if $(FETCHED),$(MAKE) -s --no-print-directory $(FETCHED))
$(call fetch_unless,[ -f '$(DYGRAPHS)' ],libjs-dygraphs)
endef
# The runner needs the tags of bats 1.8.
FETCH_BATS = $(call fetch_unless,bats --version 2>/dev/null | grep -qv ' 0\.\| 1\.[0-7]\.',bats)
# Debian's Node.js is too old, so none is installed.
NOTE_NODE = @sh scripts/check-node.sh || echo 'going on without the tests and tools that need it'

deps-build:
	$(call need,$(DEBIAN_BUILD))
	$(FETCH_LIBRARIES)
deps-check:
	$(call need,$(DEBIAN_CHECK))
	$(FETCH_LIBRARIES)
	$(FETCH_BATS)
	@$(if $(APT),,$(PREREQUISITES) cmocka)
deps-test:
	$(call need,$(DEBIAN_TEST))
	$(FETCH_LIBRARIES)
	$(FETCH_BATS)
	$(NOTE_NODE)
	@$(if $(APT),,$(PREREQUISITES) cmocka)
deps-torture: deps-test
	$(call need,$(DEBIAN_TORTURE))
deps-lint:
	$(call need,$(DEBIAN_LINT))
	$(FETCH_LIBRARIES)
	$(NOTE_NODE)
deps-bench:
	$(call need,$(DEBIAN_BENCH))
	$(FETCH_LIBRARIES)
	$(NOTE_NODE)
deps-rootfs: deps-build
	$(call need,$(DEBIAN_ROOTFS))

.libraft:
	@sh scripts/fetch-library.sh raft $@
.llhttp:
	@sh scripts/fetch-library.sh llhttp $@

# ---- the main targets ---------------------------------------------------------------------------
demo: deps-build
	@$(MAKE) --no-print-directory $(PARALLEL) all $(BUILD)/bench/generate
	@BUILD=$(BUILD) bash examples/demo.sh

# The chosen test programs decide what is installed and built.
SUITES = $(or $(TESTS),$(if $(filter test-all,$@),all,quick)) $(if $(filter-out no,$(LINT)),lint)
list_programs = $(shell SANITIZER=$(SANITIZER) bash tests/programs.sh $(1))
CHOSEN = $(or $(call list_programs,$(SUITES)),$(error TESTS names no test that can run))
SLOW = $(filter-out $(call list_programs,quick) unit/% lint:%,$(CHOSEN))
TEST_PACKAGES = $(if $(SLOW),deps-test,deps-check) $(if $(filter lint:%,$(CHOSEN)),deps-lint)
UNIT_GOALS = $(foreach p,$(filter unit/%,$(CHOSEN)),$(firstword $(subst :, ,$(p))))
SLOW_GOALS = $(patsubst sanitized/%,$(FUZZ_BUILD)/unit/%,$(filter sanitized/%,$(SLOW))) \
	$(if $(filter search/%,$(SLOW)),test-programs) \
	$(if $(filter fuzz growth,$(SLOW)),fuzz-programs) $(if $(filter-out fuzz growth sanitized/%,$(SLOW)),releases)

check: test
test test-all:
	@$(MAKE) --no-print-directory $(TEST_PACKAGES)
	@$(MAKE) --no-print-directory $(PARALLEL) $(WITH_CCACHE) all test-helpers $(UNIT_GOALS:%=$(BUILD)/%) $(SLOW_GOALS)
	@BUILD="$(abspath $(BUILD))" SANITIZER=$(SANITIZER) bash tests/run.sh $(SUITES)

# clang can keep its counters in a mapped file. gcov would lose those of each daemon that a test kills.
COVERAGE_BUILD = build-coverage
COVERAGE_FLAGS = -fprofile-instr-generate -fcoverage-mapping -fprofile-update=atomic -mllvm -runtime-counter-relocation
coverage:
	@$(MAKE) --no-print-directory $(TEST_PACKAGES)
	$(call need,$(DEBIAN_CLANG) llvm-22)
	@$(MAKE) --no-print-directory $(PARALLEL) BUILD=$(COVERAGE_BUILD) CC=$(CLANG) OPTIMIZE=-O1 WARNINGS=-w \
	    CFLAGS='$(COVERAGE_FLAGS)' LDFLAGS='-fprofile-instr-generate -fuse-ld=lld' \
	    all test-helpers $(UNIT_GOALS:%=$(COVERAGE_BUILD)/%)
	@$(if $(SLOW),$(MAKE) --no-print-directory $(PARALLEL) $(WITH_CCACHE) $(SLOW_GOALS))
	@ln -sf $(abspath $(addprefix $(BUILD)/torture/,$(LAST_RELEASE) last)) $(COVERAGE_BUILD)/torture
	@BUILD="$(abspath $(COVERAGE_BUILD))" bash tests/coverage.sh $(SUITES)

# One suite, without installing anything.
lifecycle: releases
unit tools interop page lifecycle: all test-programs
	@BUILD="$(abspath $(BUILD))" SANITIZER=$(SANITIZER) bash tests/run.sh $@

test-programs: $(UNIT_TESTS:%=$(BUILD)/unit/%) $(BUILD)/unit/test_world test-helpers
test-helpers: $(INTEROP_TOOLS:%=$(BUILD)/interop/%) $(addprefix $(BUILD)/bench/,generate load tsbs) torture-programs

torture: deps-torture
	@$(MAKE) --no-print-directory $(PARALLEL) all torture-programs $(BUILD)/unit/test_raft_group $(BUILD)/unit/test_world \
	    $(BUILD)/unit/test_edit releases
	@BUILD="$(abspath $(BUILD))" SANITIZER=$(SANITIZER) TORTURE_CUTS=$(TORTURE_CUTS) TORTURE_SECONDS=$(TORTURE_SECONDS) \
	    TORTURE_REQUESTS=$(TORTURE_REQUESTS) TORTURE_RUNS=$(TORTURE_RUNS) bash tests/torture/run.sh

explore: deps-test
	@$(MAKE) --no-print-directory $(PARALLEL) $(WITH_CCACHE) all test-programs releases \
	    $(if $(SANITIZER),,fuzz-programs $(addprefix $(FUZZ_BUILD)/unit/test_,power compaction_run select shortcuts))
	@BUILD="$(abspath $(BUILD))" SANITIZER=$(SANITIZER) bash tests/explore.sh '$(MINUTES)' $(SEARCHES)

bench: deps-bench
	@$(MAKE) --no-print-directory $(PARALLEL) all $(BENCH_TOOLS:%=$(BUILD)/bench/%)
	@BUILD="$(abspath $(BUILD))" bash tests/bench/run.sh

test-arm64:
	$(call need,$(DEBIAN_ARM64))
	@MAKEFLAGS= bash tests/arm64.sh $(DEBIAN_LIBRARIES) libcmocka-dev

# ---- fuzzing: the library again, by clang with libFuzzer ----------------------------------------
FUZZ_FLAGS = -std=c23 -O1 -gline-tables-only -ffp-contract=off -fsigned-char \
	-fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all -pthread -w
FUZZ_LINK = $(CLANG) -fsanitize=address,undefined -pthread -fuse-ld=lld

$(FUZZ_BUILD)/%.o: %.c Makefile | $(READY)
	@mkdir -p $(@D)
	$(call brief,CC)$(CCACHE) $(CLANG) $(CPPFLAGS) $(FUZZ_FLAGS) $(RELOCATABLE) -MMD -MP -c -o $@ $<

$(FUZZ_BUILD)/%.o: %.cc Makefile | $(READY)
	@mkdir -p $(@D)
	$(call brief,CC)$(CCACHE) $(CLANG) $(CPPFLAGS) $(call for_cxx,$(FUZZ_FLAGS)) -fno-sanitize=vptr,function $(RELOCATABLE) -MMD -MP -c -o $@ $<

$(FUZZ_BUILD)/lib/page/page.o: $(PAGE)

$(FUZZ_BUILD)/libtsmkit.a: $(LIB_OBJECTS:$(BUILD)/%=$(FUZZ_BUILD)/%)
$(FUZZ_BUILD)/libunit.a: $(UNIT_SUPPORT:%.c=$(FUZZ_BUILD)/%.o)

# The suite "sanitized": unit tests, linked with the fuzzers' library for its ASan and UBSan.
$(FUZZ_BUILD)/tests/unit/%.o: FUZZ_FLAGS += -O0 -fno-sanitize=fuzzer-no-link
$(FUZZ_BUILD)/unit/%: SNAPPY = -lsnappy
$(FUZZ_BUILD)/unit/%: $(FUZZ_BUILD)/tests/unit/%.o $(FUZZ_BUILD)/libunit.a $(FUZZ_BUILD)/libtsmkit.a
	@mkdir -p $(@D)
	$(call brief,LD)$(FUZZ_LINK) $(WRAPS) -o $@ $^ $(LDLIBS) -lcmocka

$(FUZZ_BUILD)/fuzz_connection: WRAPS = $(NETWORK_WRAPS:%=-Wl,--wrap=%)
$(FUZZ_BUILD)/fuzz_%: SNAPPY = -lsnappy
$(FUZZ_BUILD)/fuzz_%: $(FUZZ_BUILD)/tests/fuzz/fuzz_%.o $(FUZZ_SUPPORT:%.c=$(FUZZ_BUILD)/%.o) $(FUZZ_BUILD)/libtsmkit.a
	$(call brief,LD)$(FUZZ_LINK) -fsanitize=fuzzer $(WRAPS) -o $@ $^ $(LDLIBS)

# Counts the comparisons that clang reports to it, and what the C library copies and searches.
GROWTH_WRAPS = __asan_memcpy __asan_memmove __asan_memset memcmp memchr crypt_gensalt_rn
$(FUZZ_BUILD)/growth: SNAPPY = -lsnappy
$(FUZZ_BUILD)/growth: $(FUZZ_BUILD)/tests/growth/growth.o $(FUZZ_BUILD)/libtsmkit.a
	$(call brief,LD)$(FUZZ_LINK) $(GROWTH_WRAPS:%=-Wl,--wrap=%) -o $@ $^ $(LDLIBS)

fuzz-programs: $(FUZZERS:%=$(FUZZ_BUILD)/%) $(FUZZ_BUILD)/growth

fuzz: deps-test
	@$(MAKE) --no-print-directory $(PARALLEL) fuzz-programs
	@FUZZ_BUILD=$(FUZZ_BUILD) bash tests/fuzz/run.sh $(FUZZ_SECONDS) $(FUZZERS)

# ---- the rest -----------------------------------------------------------------------------------
lint: deps-lint
	@$(MAKE) --no-print-directory $(PARALLEL) all
	@BUILD=$(BUILD) bash tests/lint.sh

# Those of the documents, as the tests see them.
pictures: deps-test
	@$(MAKE) --no-print-directory $(PARALLEL) all
	@mkdir -p $(BUILD)/pictures
	for test in tests/page/*.test; do \
		BUILD="$(abspath $(BUILD))" PICTURES="$(BUILD)/pictures" $$test || exit; done
	cp $(BUILD)/pictures/page.png $(BUILD)/pictures/page-server.png docs
	PICTURES="$(CURDIR)/docs" BUILD="$(abspath $(BUILD))" bats -f picture tests/tools/shell.bats

format:
	clang-format -i $$(find lib cmd tests -name '*.[ch]' -o -name '*.cc')

COMMANDS = $(PROGRAMS) tsm-switch
MAN1 := $(notdir $(wildcard docs/man/*.1))
MAN5 := $(notdir $(wildcard docs/man/*.5))
MAN7 := $(notdir $(wildcard docs/man/*.7))
UNITS := $(notdir $(wildcard share/systemd/*))
COMPLETIONS = share/bash-completion/completions
DOC = $(DESTDIR)$(PREFIX)/share/doc/tsmkit
CONFIGURATION = $(DESTDIR)$(SYSCONFDIR)/tsmkit
SERVICES = tsm-raftd tsm-proxy
# The directory of a service is named by its unit, so the configuration names none.
SERVICE_CONFIGURATION = sed "s|^data: .*|\# The directory is in the unit: systemctl cat $$s|" share/$$s.yaml
DOCUMENTS := README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md $(wildcard docs/*.md docs/*/*.md)
# The source is not installed, and the manual pages are elsewhere: a link to these becomes its text.
UNLINK_SOURCE = sed -zE 's,\[([^][]*)\]\((\.\./|docs/)*(cmd|lib|tests|man)(/[^)]*)?\),\1,g'

# A configuration that is there already stays. Its unit gives it to the group of the service.
install: all
	install -d $(addprefix $(DESTDIR)$(PREFIX)/,bin share/man/man1 share/man/man5 $(COMPLETIONS) \
	    share/man/man7 lib/systemd/system lib/sysusers.d) \
	    $(addprefix $(DOC)/,$(sort $(dir $(DOCUMENTS))) examples) $(CONFIGURATION)
	install -m 755 $(PROGRAMS:%=$(BUILD)/%) scripts/tsm-switch $(DESTDIR)$(PREFIX)/bin
	install -D -m 755 -t $(DESTDIR)$(PREFIX)/libexec/tsmkit scripts/influx_inspect
	install -m 644 $(MAN1:%=docs/man/%) $(DESTDIR)$(PREFIX)/share/man/man1
	install -m 644 $(MAN5:%=docs/man/%) $(DESTDIR)$(PREFIX)/share/man/man5
	install -m 644 $(MAN7:%=docs/man/%) $(DESTDIR)$(PREFIX)/share/man/man7
	for p in $(COMMANDS); do install -m 644 completions/tsmkit $(DESTDIR)$(PREFIX)/$(COMPLETIONS)/$$p || exit 1; done
	for u in $(UNITS); do \
	    sed 's|/usr/local|$(PREFIX)|; s|/etc/|$(SYSCONFDIR)/|' share/systemd/$$u >$(DESTDIR)$(PREFIX)/lib/systemd/system/$$u || exit 1; \
	done
	install -m 644 share/sysusers.d/tsmkit.conf $(DESTDIR)$(PREFIX)/lib/sysusers.d
	install -m 644 LICENSE $(DOC)
	umask 022; for d in $(DOCUMENTS); do $(UNLINK_SOURCE) $$d >$(DOC)/$$d || exit 1; done
	install -m 644 $(wildcard docs/*.svg docs/*.png) $(DOC)/docs
	install -m 755 $(filter-out examples/demo.sh,$(wildcard examples/*.sh)) $(DOC)/examples
	install -m 644 $(wildcard examples/*.yaml) $(DOC)/examples
	for f in $(wildcard examples/*/*.yaml examples/*/*.conf); do install -D -m 644 $$f $(DOC)/$$f || exit 1; done
	umask 027; for s in $(SERVICES); do [ -e $(CONFIGURATION)/$$s.yaml ] || $(SERVICE_CONFIGURATION) >$(CONFIGURATION)/$$s.yaml || exit 1; done

# Data stay, and so does a configuration that was changed.
uninstall:
	@! grep -qs '=$(PREFIX)/bin/tsm-switch ' $(DESTDIR)/etc/systemd/system/influxdb.service.d/*.conf || \
	    { echo 'influxdb.service runs tsm-raftd: run tsm-switch off first' >&2; exit 1; }
	rm -f $(addprefix $(DESTDIR)$(PREFIX)/,$(COMMANDS:%=bin/%) $(MAN1:%=share/man/man1/%) $(MAN5:%=share/man/man5/%) \
	    $(MAN7:%=share/man/man7/%) \
	    $(COMMANDS:%=$(COMPLETIONS)/%) $(UNITS:%=lib/systemd/system/%) lib/sysusers.d/tsmkit.conf)
	rm -rf $(DOC) $(DESTDIR)$(PREFIX)/libexec/tsmkit
	for s in $(SERVICES); do ! $(SERVICE_CONFIGURATION) | cmp -s - $(CONFIGURATION)/$$s.yaml || rm $(CONFIGURATION)/$$s.yaml; done
	[ ! -d $(CONFIGURATION) ] || rmdir --ignore-fail-on-non-empty $(CONFIGURATION)

include dist/Makefile

clean:
	rm -rf build build-*

-include $(shell [ -d $(BUILD) ] && find $(BUILD) -type f -name '*.d')
-include $(shell [ -d $(FUZZ_BUILD) ] && find $(FUZZ_BUILD) -type f -name '*.d')
