# Tests, builds and publishes the version that a tag names. See docs/contributing/publishing.md.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  tag:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      # For gofmt.
      - uses: actions/setup-go@v5
        with:
          go-version: "1.26"
          cache: false
      - name: the tag names the version
        run: test "$GITHUB_REF_NAME" = "v$(cargo pkgid -p tenure-cli | sed 's/.*[#@]//')"
      - name: the changelog has a section for it
        run: grep -F "## ${GITHUB_REF_NAME#v} (" CHANGELOG.md
      - name: the files have this repository's address
        run: |
          cargo xtask address "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          git diff --stat --exit-code
      - name: the registries' tokens are set
        run: ': "${CARGO_REGISTRY_TOKEN:?}" "${PYPI_TOKEN:?}" "${NPM_TOKEN:?}"'
        env:
          CARGO_REGISTRY_TOKEN: ${{ secrets.CARGO_REGISTRY_TOKEN && 'set' }}
          PYPI_TOKEN: ${{ secrets.PYPI_TOKEN && 'set' }}
          NPM_TOKEN: ${{ secrets.NPM_TOKEN && 'set' }}

  # For a tag, this includes the deep suites.
  tests:
    needs: tag
    uses: ./.github/workflows/ci.yml

  dist:
    needs: tests
    strategy:
      matrix:
        runner: [ubuntu-latest, ubuntu-24.04-arm, macos-latest, windows-latest]
    runs-on: ${{ matrix.runner }}
    steps:
      # The packages' licences are symbolic links. On Windows, git would write plain files.
      - run: git config --global core.symlinks true && git config --global core.autocrlf false
      - uses: actions/checkout@v4
        with:
          # `tenure --version` names the commit only in a clone with the history.
          fetch-depth: 0
      - uses: actions/setup-python@v5
        with:
          python-version: "3.12"
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - run: cargo xtask dist --complete
      - uses: actions/upload-artifact@v4
        with:
          name: dist-${{ matrix.runner }}
          path: target/dist
          if-no-files-found: error

  # A registry never takes a version twice, so all packages are checked before the first upload.
  packages:
    needs: dist
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          pattern: dist-*
          path: target/platforms
      - run: cargo xtask dist --merge target/platforms
      - run: pipx run twine check --strict target/dist/*.whl "target/dist/tenure-${GITHUB_REF_NAME#v}.tar.gz"
      - run: cargo package --locked -p tenure-core -p tenure -p tenure-cli
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: target/dist

  # Each upload has its own job, so that one which fails can be repeated alone.
  rust:
    needs: packages
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      # The job `packages` has built them, and no build script needs to see the token.
      - run: cargo publish --locked --no-verify -p tenure-core -p tenure -p tenure-cli
        env:
          CARGO_REGISTRY_TOKEN: ${{ secrets.CARGO_REGISTRY_TOKEN }}

  python:
    needs: packages
    runs-on: ubuntu-latest
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: packages
      - run: pipx run twine upload --non-interactive --skip-existing ./*.whl "tenure-${GITHUB_REF_NAME#v}.tar.gz"
        env:
          TWINE_USERNAME: __token__
          TWINE_PASSWORD: ${{ secrets.PYPI_TOKEN }}

  node:
    needs: packages
    runs-on: ubuntu-latest
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: packages
      - run: |
          registry=$(npm config get registry)
          npm config set "${registry#https:}:_authToken=$NPM_TOKEN"
          npm publish "./tenure-${GITHUB_REF_NAME#v}.tgz"
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}

  # Go finds the versions of a module by tags that begin with its directory.
  go:
    needs: packages
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
      - run: git push --atomic origin "HEAD:refs/tags/go/$GITHUB_REF_NAME" "HEAD:refs/tags/go/gocron/$GITHUB_REF_NAME"

  page:
    needs: packages
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: packages
      - run: |
          changelog="$GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md"
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See [the changelog]($changelog)." ./*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
