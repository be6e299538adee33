name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # Reports first, and shows that these need no root.
  unit:
    name: Source checks and unit tests
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: sudo apt-get update && sudo apt-get install -y python3-cryptography libpcap0.8t64 shellcheck
      - run: scripts/test --types --unit

  # Debian has every program that the kernel tests need, and Ubuntu does not. A skipped test would fail.
  kernel:
    name: ${{ matrix.shard && format('Release set, shard {0}', matrix.shard) || 'CI set' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    container:
      image: debian:12
      options: --privileged --init --cgroupns=host
    strategy:
      fail-fast: false
      matrix:
        # Shard 0 stands for .ci/run. Nightly and manual runs test the release set instead.
        shard: ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request') && '[0]' || '[1, 2, 3, 4, 5, 6, 7, 8]') }}
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      # The tests of earlier releases need the history.
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - if: matrix.shard == 0
        run: .ci/run
      - if: matrix.shard != 0
        run: scripts/test --release --shard ${{ matrix.shard }}/${{ strategy.job-total }}
      - if: ${{ !success() }}
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ matrix.shard }}
          path: node_modules/.cache/tapmesh/logs
          include-hidden-files: true
