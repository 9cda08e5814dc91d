name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --cgroupns=host # The tests create namespaces and cgroups, and start their own Docker engine.
      volumes:
        - /tmp # That engine keeps its data here, and overlay2 cannot use the container's own overlay file system.
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The upgrade tests build the previous release.
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run

  test:
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - run: make test
