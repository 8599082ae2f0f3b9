# Builds the packages of a tag, and keeps them as an artifact. It publishes nothing; see "Make a release" in CONTRIBUTING.md.
# This workflow is checked with actionlint, but has not run on a hosted service.
name: Packages

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true # the packages get the latest fixes of the standard library
          cache: false # a release depends on no earlier run
      - run: packaging/build "$GITHUB_REF_NAME" amd64 arm64 darwin_amd64 darwin_arm64
      - name: Check the checksums and the version
        working-directory: dist
        run: |
          version=${GITHUB_REF_NAME#v}
          sha256sum -c "supnode_${version}_SHA256SUMS"
          tar -xzf "supnode_${version}_amd64.tar.gz" -C "$RUNNER_TEMP"
          "$RUNNER_TEMP/supnode-$version/supnode" version | grep -F "v$version"
      - uses: actions/upload-artifact@v4
        with:
          name: supnode-${{ github.ref_name }}
          path: dist/supnode_*
          if-no-files-found: error
