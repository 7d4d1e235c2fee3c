# Runs each part of `make test-long` once a week, as a job of its own.
name: Long tests

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  parts:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The parts release-COMMIT only build what the part upgrades builds anyway. The parts search and kubernetes need
      # a server that the container of the other parts lacks, so they have jobs of their own.
      - id: list
        run: |
          names=$(scripts/test-long --list | grep -vxE 'release-.*|search|kubernetes' | jq -Rnc '[inputs]')
          echo "names=$names" >>"$GITHUB_OUTPUT"

  part:
    name: ${{ matrix.part }}
    needs: parts
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # Earlier releases are built from their commits.
      - run: .ci/in-container long "$PART"
        env:
          PART: ${{ matrix.part }}

  ubuntu:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: tests/containers/first-run ubuntu:24.04

  search:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    services:
      opensearch:
        image: opensearchproject/opensearch:2.19.1 # Sandstore matches the behaviour of 2.19.
        ports:
          - 127.0.0.1:19200:9200
        env:
          discovery.type: single-node
          DISABLE_SECURITY_PLUGIN: "true"
          DISABLE_INSTALL_DEMO_CONFIG: "true"
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: make test-long PART=search
        env:
          SANDSTORE_TEST_NEEDS_TOOLS: "1"
          OPENSEARCH_PEER_URL: http://127.0.0.1:19200

  kubernetes:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: kind create cluster --wait 5m
      - run: make test-long PART=kubernetes
        env:
          SANDSTORE_TEST_NEEDS_TOOLS: "1"
