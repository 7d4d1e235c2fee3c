# Runs the gate on every change, and publishes the packages and the image for a version tag.
# docs/design/contributing.md lists the settings.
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

  packages:
    if: github.event_name == 'push' && github.ref_type == 'tag'
    needs: gate
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Build the packages on Debian 12
        run: |
          mkdir dist
          docker run --rm --volume "$PWD:/checkout:ro" --volume "$PWD/dist:/dist" debian:bookworm sh -ec '
            cp -R /checkout /sandstore
            cd /sandstore
            scripts/setup --build-only
            make package
            cp build/release/*.deb build/release/*.tar.gz /dist'
      - name: Test the static packages on each system
        env:
          SANDSTORE_TEST_NEEDS_TOOLS: "1"
        run: tests/containers/package --static dist debian:bookworm-slim debian:trixie-slim ubuntu:24.04
      - name: Attach them to the release
        working-directory: dist
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          if [ ! -e "sandstore-${GITHUB_REF_NAME#v}-linux-amd64.tar.gz" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but CMakeLists.txt has another version."
            exit 1
          fi
          sha256sum -- *.deb *.tar.gz >SHA256SUMS
          gh release view "$GITHUB_REF_NAME" >/dev/null ||
            gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes
          gh release upload "$GITHUB_REF_NAME" --clobber ./*

  image:
    if: github.event_name == 'push' && github.ref_type == 'tag'
    needs: gate
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    env:
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Check the tag and the settings
        id: release
        run: |
          version=$(sed -nE 's/^project\(sandstore VERSION ([0-9.]+).*/\1/p' CMakeLists.txt)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but CMakeLists.txt has version $version."
            exit 1
          fi
          if [[ ! $IMAGE =~ ^[^/]+[.:][^/]+/.+ ]]; then
            echo "::error::Set the repository variable IMAGE to REGISTRY/OWNER/NAME."
            exit 1
          fi
          {
            echo "registry=${IMAGE%%/*}"
            echo "version=$version"
            echo "commit=$(git rev-parse --short=12 HEAD)"
            echo "created=$(TZ=UTC git log -1 --date=format-local:%Y-%m-%dT%H:%M:%SZ --format=%cd)"
          } >>"$GITHUB_OUTPUT"
      - uses: docker/login-action@v4
        with:
          registry: ${{ steps.release.outputs.registry }}
          username: ${{ secrets.REGISTRY_USERNAME }}
          password: ${{ secrets.REGISTRY_PASSWORD }}
      # The Dockerfile cross-compiles and runs nothing of the target architecture, so there is no emulator to set up.
      - uses: docker/setup-buildx-action@v4
      - uses: docker/build-push-action@v7
        with:
          context: .
          platforms: linux/amd64,linux/arm64
          push: true
          tags: |
            ${{ env.IMAGE }}:${{ steps.release.outputs.version }}
            ${{ env.IMAGE }}:latest
          build-args: |
            SANDSTORE_VERSION=${{ steps.release.outputs.version }}
            SANDSTORE_COMMIT=${{ steps.release.outputs.commit }}
            CREATED=${{ steps.release.outputs.created }}
