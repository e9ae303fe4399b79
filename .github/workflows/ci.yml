# Tests each change on Linux, macOS and Windows. xtask/src/ci/table.rs says what runs on Linux.
name: ci
on:
  push:
    branches: [main]
  pull_request:
  # These three also run the release gate. release.yml calls this workflow, and waits for it.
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
  # A newer clippy has new lints, so only the scheduled run takes it. release.yml has the same version.
  RUSTUP_TOOLCHAIN: ${{ github.event_name == 'schedule' && 'stable' || '1.100.1' }}
jobs:
  # A job for each suite beyond the ordinary run, so that they run at the same time.
  plan:
    runs-on: ubuntu-latest
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
      options: ${{ steps.list.outputs.options }}
    steps:
      - uses: actions/checkout@v7
      - &rust
        run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --no-self-update --profile minimal --component clippy,rustfmt
        shell: bash
      - id: list
        env:
          # A called workflow sees the event of its caller, which is the push of a tag.
          IS_FULL: ${{ github.ref_type == 'tag' || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
          IS_WEEKLY: ${{ github.event_name == 'schedule' }}
          IS_PULL_REQUEST: ${{ github.event_name == 'pull_request' }}
        run: |
          more=
          if "$IS_PULL_REQUEST"; then more=changes; fi
          if "$IS_FULL"; then more=$(cargo xtask ci --list gate); fi
          if "$IS_FULL"; then echo "options=--budgets" >>"$GITHUB_OUTPUT"; fi
          if "$IS_WEEKLY"; then more=$(echo "$more"; cargo xtask ci --list weekly; echo soak); fi
          echo "jobs=$(jq -cn --arg more "$more" '[""] + ($more | split("\n"))')" >>"$GITHUB_OUTPUT"

  linux:
    name: ${{ matrix.suite || 'linux' }}
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        # The empty name is the ordinary run. `changes` answers a pull request sooner, and adds the
        # suites of the gate that read its files. A merge needs both.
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
          # `cargo xtask compat` builds the last release from its commit.
          fetch-depth: 0
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      # xtask gets the test servers and some tools from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - *rust
      - run: apt-get update
      # For Redisson.
      - if: matrix.suite == 'full:migration'
        run: |
          micromamba create --yes --prefix /opt/java --channel conda-forge openjdk=25 maven
          echo /opt/java/bin >> "$GITHUB_PATH"
      # The ordinary run of main fills the cache. Only `changes` reads it, so all others build afresh.
      - if: matrix.suite == '' || matrix.suite == 'changes'
        uses: Swatinem/rust-cache@v2
        with:
          shared-key: linux
          cache-directories: |
            ~/.cache/go-build
            ~/go/pkg/mod
          lookup-only: ${{ matrix.suite == '' }}
          save-if: ${{ github.event_name == 'push' && github.ref == 'refs/heads/main' }}
      # A pull request is checked out as a merge, whose first parent is its base.
      - if: matrix.suite == 'changes'
        run: .ci/run --since HEAD^
      - if: matrix.suite != 'soak' && matrix.suite != 'changes'
        run: .ci/run ${{ needs.plan.outputs.options }} ${{ matrix.suite }}
      - if: matrix.suite == 'soak'
        run: cargo xtask soak --minutes 180
      - if: matrix.suite == 'soak' && !cancelled()
        run: cargo xtask fuzz --seconds 300

  macos:
    runs-on: macos-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - *rust
      - run: brew install valkey
      - run: cargo xtask test
      - name: the command holds a lock
        run: |
          cargo build -p tenure-cli
          valkey-server --port 7399 --save "" --daemonize yes
          until valkey-cli -p 7399 ping; do sleep 1; done
          TENURE_SERVERS=redis://127.0.0.1:7399 target/debug/tenure run demo -- true

  # Redis has no build for Windows, so `full:wine` has the tests with servers.
  windows:
    runs-on: windows-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - *rust
      - name: the contract in memory, and what differs on Windows
        run: cargo test -p tenure --all-features --test contract -- memory_ windows::differences
