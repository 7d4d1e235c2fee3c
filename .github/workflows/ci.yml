# Runs the gate and a new user's `docker compose up` on every change, and publishes a release for a version tag
# (docs/design/releasing.md).
name: CI

on:
  push:
    branches: [main]
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # The linter compares with earlier commits.
      - name: Build, lint and test on Debian 12
        run: .ci/in-container

  # The gate builds the Dockerfile without compiling. This job builds all of it, on the published base images.
  compose:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: docker compose up --detach
      - run: scripts/compose await-smoke

  build-release:
    if: github.event_name == 'push' && github.ref_type == 'tag'
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Build and check the images
        run: scripts/release images
      - name: Build the packages on Debian 12
        run: |
          docker run --rm --volume "$PWD:/checkout" debian:bookworm-slim sh -ec '
            cp -R /checkout /sandstore
            cd /sandstore
            scripts/setup --build-only
            scripts/release packages
            cp build/dist/* /checkout/build/dist'
      - name: Test the static packages on each system
        env:
          SANDSTORE_TEST_NEEDS_TOOLS: "1"
        run: tests/containers/package --static build/dist debian:bookworm-slim debian:trixie-slim ubuntu:24.04
      - uses: actions/upload-artifact@v7
        with:
          name: release-${{ matrix.runner }}
          path: build/dist
          if-no-files-found: error

  publish:
    needs: [gate, compose, build-release]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: release-*
          path: build/dist
          merge-multiple: true
      - name: Push the images and the chart
        run: |
          export REGISTRY=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}
          docker login "${REGISTRY%/*}" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm registry login "${REGISTRY%/*}" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          scripts/release publish
      - name: Start the published Compose file in an empty directory
        env:
          IS_PRIVATE: ${{ github.event.repository.private }}
        run: |
          [ "$IS_PRIVATE" = true ] || docker logout ghcr.io # The images of a public repository must be public.
          docker image prune --all --force
          mkdir "$RUNNER_TEMP/empty"
          cp build/dist/docker-compose.yaml "$RUNNER_TEMP/empty"
          cd "$RUNNER_TEMP/empty"
          docker compose up --detach
          test "$(docker wait "$(docker compose ps --all --quiet smoke)")" = 0
      - name: Attach the files to the release
        run: |
          gh release view "$GITHUB_REF_NAME" >/dev/null ||
            gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes
          gh release upload "$GITHUB_REF_NAME" --clobber build/dist/*
