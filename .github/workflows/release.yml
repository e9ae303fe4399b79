# Publishes the packages of the command and the Python package for each version tag.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
jobs:
  dist:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - name: compare the tag with the version
        run: test "$GITHUB_REF_NAME" = "v$(cargo pkgid -p tenure-cli | sed 's/.*[:@]//')"
      - run: rustup target add aarch64-unknown-linux-gnu
      - run: cargo xtask dist
      - run: gh release create "$GITHUB_REF_NAME" --generate-notes target/dist/*
        env:
          GH_TOKEN: ${{ github.token }}
