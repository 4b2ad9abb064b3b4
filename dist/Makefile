# dist/Makefile: packages, images and the files of a release. The Makefile at the top includes this
# one, so run make there.
#
#   make deb          Debian packages, for the Debian that this runs on
#   make image        a container image that stands in for InfluxDB, without Docker
#   make dist         the files of a release, for amd64 and arm64; make test-dist tests them (long, as root)
#   make test-deb     builds, installs and removes them in bare roots of Debian 12 and 13 (long, as root)
#   make test-compose the Compose examples, with Podman and runc (as root)

.PHONY: deb image dist test-deb test-dist test-compose deps-deb

# Packages are built by clang, whatever CC is.
DEBIAN_NO_COMPILER = $(filter-out $(DEBIAN_COMPILER),$(DEBIAN_BUILD))
DEBIAN_DEB = $(DEBIAN_NO_COMPILER) $(CLANG) architecture-properties build-essential debhelper \
	dpkg-dev lintian
DEBIAN_CROSS = $(DEBIAN_DEB) ccache patchelf binutils-aarch64-linux-gnu \
	$(DEBIAN_LIBRARIES:%=%:arm64) libstdc++-12-dev:arm64 pkgconf:arm64
DEBIAN_ROOTS = mmdebstrap debian-archive-keyring

deps-deb: deps-build
	$(call need,$(DEBIAN_DEB))

# Packages for the Debian that this runs on, in build-deb. Names have its number, so that a newer Debian's replace them.
# For dpkg 1.0~dev comes before 1.0, and a native package has no hyphen. FOREIGN=arm64 cross-compiles.
DEB_VERSION = $(subst -,~,$(VERSION))
DEB_SOURCE = build-deb/tsmkit-$(VERSION)
deb: deps-deb
	rm -rf build-deb && mkdir -p $(DEB_SOURCE)
	tar -c --exclude='./build*' --exclude=./.git --exclude=node_modules . | tar -x -C $(DEB_SOURCE)
	sed -i "1s/(.*)/($(DEB_VERSION)~deb$$(. /etc/os-release && echo $$VERSION_ID))/" $(DEB_SOURCE)/debian/changelog
	cd $(DEB_SOURCE) && dpkg-buildpackage --build=binary --unsigned-changes $(FOREIGN:%=--host-arch=%) $(if $(LIBRAFT)$(LLHTTP),--no-check-builddeps)
	rm -rf $(DEB_SOURCE)
	lintian --fail-on error,warning build-deb/*.changes
	@ls -l build-deb/*.deb

# For `docker load` or `podman load`.
IMAGE = $(BUILD)/tsmkit-image.tar
image: deps-rootfs
	$(call need,buildah)
	@$(MAKE) --no-print-directory $(PARALLEL) all
	@rm -f $(IMAGE)
	bash container/image.sh $(BUILD) docker-archive:$(IMAGE):localhost/tsmkit:latest
	@ls -l $(IMAGE)

test-compose: deps-rootfs
	$(call need,buildah podman runc netavark aardvark-dns iproute2 iptables $(DEBIAN_COMPOSE))
	@$(MAKE) --no-print-directory $(PARALLEL) all
	bash tests/compose.sh $(BUILD)

# Two more systems, made and thrown away.
test-deb:
	$(call need,$(DEBIAN_ROOTS) iproute2)
	bash tests/packages.sh

# The files of a release, from the commit HEAD: see docs/design/releases.md.
ROOTS ?= build-dist/roots
ARCHITECTURES ?= amd64 arm64
DIST = VERSION=$(VERSION) ROOTS='$(ROOTS)' ARCHITECTURES='$(ARCHITECTURES)' unshare --mount bash
dist:
	$(call need,$(DEBIAN_ROOTS) qemu-user-static binutils buildah git)
	@$(DIST) dist/build.sh '$(DEBIAN_CROSS)' '$(DEBIAN_NO_COMPILER) $(DEBIAN_ROOTFS)'

test-dist:
	$(call need,$(DEBIAN_ROOTS) qemu-user-static buildah binutils bubblewrap curl iproute2 jq openssl)
	@$(DIST) tests/dist/run.sh
