name: test
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  lint:
    uses: ./.github/workflows/debian.yml
    with:
      command: bash .ci/run lint:quick
  test:
    needs: lint
    strategy:
      fail-fast: false
      matrix:
        suites: [unit sanitized fuzz findings, tools, daemon interop page, lifecycle cpus64, 'lint:slow']
    uses: ./.github/workflows/debian.yml
    with:
      command: bash .ci/run ${{ matrix.suites }}
  gcc:
    needs: lint
    uses: ./.github/workflows/debian.yml
    with:
      gcc: true
      command: make test WERROR=yes
