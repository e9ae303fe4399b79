# Tests each change on Linux, macOS and Windows. xtask/src/ci/table.rs says what runs on Linux.
name: ci
on:
  push:
    branches: [main]
  pull_request:
  # These three also run the deep suites. release.yml calls this workflow, and waits for it.
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true
env:
  CARGO_INCREMENTAL: 0
  CARGO_PROFILE_DEV_DEBUG: "false"
jobs:
  # A job for each deep suite, so that they run at the same time.
  plan:
    runs-on: ubuntu-latest
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        env:
          # A called workflow sees the event of its caller, which is the push of a tag.
          IS_FULL: ${{ github.ref_type == 'tag' || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
          # These can fail without any change to tenure, so a release does not wait for them.
          IS_WEEKLY: ${{ github.event_name == 'schedule' }}
        run: |
          deep=
          if "$IS_FULL"; then deep=$(cargo xtask ci --list full); fi
          if "$IS_WEEKLY"; then deep=$(echo "$deep"; cargo xtask ci --list newest; echo soak); fi
          echo "jobs=$(jq -cn --arg deep "$deep" '[""] + ($deep | split("\n"))')" >>"$GITHUB_OUTPUT"

  linux:
    name: ${{ matrix.suite || 'linux' }}
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        # The empty name is the ordinary run.
        suite: ${{ fromJSON(needs.plan.outputs.jobs) }}
    runs-on: ubuntu-latest
    timeout-minutes: ${{ matrix.suite == 'soak' && 240 || 90 }}
    container:
      # The tests expect the packages of Debian 12, and some need namespaces and mounts.
      image: rust:1-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v7
        with:
          # `cargo xtask compat` builds the releases from their commits.
          fetch-depth: 0
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          cache: false
      - uses: actions/setup-node@v7
        with:
          node-version: 22
      # xtask gets the test servers and some tools from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - run: apt-get update && apt-get install --yes python3-dev python3-venv
      - if: matrix.suite != 'soak'
        run: .ci/run ${{ matrix.suite }}
      - if: matrix.suite == 'soak'
        run: cargo xtask soak --minutes 180
      - if: matrix.suite == 'soak' && !cancelled()
        run: cargo xtask fuzz --seconds 300

  macos:
    runs-on: macos-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - run: brew install valkey
      - run: cargo xtask test
      - name: the command holds a lock
        run: |
          cargo build -p tenure-cli
          valkey-server --port 7399 --save "" --daemonize yes
          until valkey-cli -p 7399 ping; do sleep 1; done
          TENURE_SERVERS=redis://127.0.0.1:7399 target/debug/tenure run demo -- true

  # Redis has no build for Windows, so the job `wine` has the tests with servers.
  windows:
    runs-on: windows-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - name: the contract in memory, and what differs on Windows
        run: cargo test -p tenure --all-features --test contract -- memory_ windows::differences
