# Runs a command for the other workflows, in Debian 12 and with the caches of its last run.
name: debian
on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true
      gcc:
        description: Build with GCC 16 in place of clang 22.
        type: boolean
        default: false
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: debian:12
      # The tests make namespaces and mounts, and need a first process that collects orphans.
      options: --privileged --init
    steps:
      # make installs the compiler, clang-22. Node.js needs libatomic1.
      - run: >-
          apt-get update &&
          apt-get install -y --no-install-recommends ca-certificates git libatomic1 make zstd
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The upgrade tests build earlier releases.
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # Debian has no GCC 16. That of conda-forge is pointed at Debian's headers and libraries.
      - if: inputs.gcc
        run: |
          micromamba create -q -y -p /opt/gcc -c conda-forge --no-deps \
            gcc_impl_linux-64=16 gxx_impl_linux-64=16 libgcc-devel_linux-64=16 \
            libstdcxx-devel_linux-64=16 libsanitizer=16 libgcc libstdcxx libgomp \
            binutils_impl_linux-64 ld_impl_linux-64
          cat >/usr/local/bin/gcc <<'END'
          #!/bin/sh
          exec /opt/gcc/bin/x86_64-conda-linux-gnu-gcc --sysroot=/ -B/usr/lib/x86_64-linux-gnu \
              -idirafter /usr/include/x86_64-linux-gnu "$@"
          END
          chmod +x /usr/local/bin/gcc
          echo CC=gcc >>"$GITHUB_ENV"
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/tsmkit
          key: ${{ inputs.command }}/${{ github.sha }}
          restore-keys: ${{ inputs.command }}/
      - run: git config --system safe.directory "$PWD" && ${{ inputs.command }}
        env:
          CCACHE_MAXSIZE: 1G
      - if: failure() && github.workflow == 'explore'
        uses: actions/upload-artifact@v4
        with:
          name: findings
          path: build*/findings
