# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Runs .ci/run on Debian 12. For a tag vVERSION it also attaches the files of `make dist` to a draft release.
# actionlint accepts this file, but it has not run on GitHub.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      image: debian:12
      # The kernel tests create namespaces and loop devices, and need a real file system in place of overlayfs.
      options: --privileged --init
      volumes: ["/dev:/dev", "/tmp", "/var/tmp"]
    env:
      CCACHE_DIR: /var/cache/ccache
      LC_ALL: C.UTF-8
    steps:
      - name: Install git and make
        run: |
          apt-get update
          apt-get install -y --no-install-recommends bzip2 ca-certificates git make zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # lint compares with the last release
          persist-credentials: false
      - name: Compare the tag with the version
        if: github.ref_type == 'tag'
        run: grep -F "project(promtact VERSION ${GITHUB_REF_NAME#v} " CMakeLists.txt
      - uses: actions/cache@v4
        if: github.ref_type != 'tag' # a release is compiled from its sources alone
        with:
          path: /var/cache/ccache
          key: ccache-${{ github.sha }}
          restore-keys: ccache-
      - name: Upgrade the image's libraries, which the portable file links
        run: apt-get upgrade -y
      - uses: mamba-org/setup-micromamba@v2
      - name: Install GCC, CMake and Node.js
        run: |
          .ci/toolchain /opt/toolchain
          echo /opt/toolchain/bin >>"$GITHUB_PATH"
      - run: .ci/run
      - name: Build the release, with the sources that the LGPL requires
        if: github.ref_type == 'tag'
        run: |
          make dist portable-sources
          cd dist
          sha256sum promtact-*.sources.tar >>SHA256SUMS
          rm ./*.sha256
      - uses: actions/upload-artifact@v4
        if: github.ref_type == 'tag'
        with:
          name: dist
          path: dist/
          if-no-files-found: error

  release:
    if: github.ref_type == 'tag'
    needs: test
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
      - name: Create a draft release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum --check SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Promtact ${GITHUB_REF_NAME#v}" \
            --notes "CHANGELOG.md has the upgrade steps, and results/RELEASE.md the tests of this release." ./*
