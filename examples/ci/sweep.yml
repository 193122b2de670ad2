# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Builds and sweeps the C++ node of `promtact new`. Copy to .github/workflows/sweep.yml.
# See docs/simulate/failures.md.
name: sweep
on: [push, pull_request, workflow_dispatch]
permissions:
  contents: read

jobs:
  sweep:
    runs-on: ubuntu-24.04
    container: debian:12
    timeout-minutes: 45
    env:
      PROGRAM: build/abd
      RUNS: 20000
      PROMTACT_PATH: third_party/promtact # Promtact's source tree, as a submodule or a copy
      CCACHE_DIR: /var/cache/ccache
    steps:
      - name: Install packages
        run: |
          apt-get update
          apt-get install -y --no-install-recommends build-essential bzip2 ca-certificates ccache git ninja-build \
            pkg-config zstd libcli11-dev libisal-dev libseccomp-dev libssl-dev libxxhash-dev nlohmann-json3-dev
      - uses: actions/checkout@v4
        with:
          submodules: true
          persist-credentials: false
      - uses: actions/cache@v4
        with:
          path: /var/cache/ccache
          key: sweep-${{ github.sha }}
          restore-keys: sweep-
      - uses: mamba-org/setup-micromamba@v2
      - name: Install GCC and CMake
        run: |
          "$PROMTACT_PATH/.ci/toolchain" /opt/toolchain
          echo /opt/toolchain/bin >>"$GITHUB_PATH"
      - name: Build
        run: |
          cmake -B build -G Ninja -DPROMTACT_SOURCE="$PWD/$PROMTACT_PATH" -DCMAKE_CXX_COMPILER_LAUNCHER=ccache
          cmake --build build
      - name: Run the saved cases
        if: hashFiles('found/*.json') != ''
        run: '"$PROGRAM" regress found'
      - name: Sweep # each run of the job takes other seeds
        run: |
          mkdir -p reports
          "$PROGRAM" sweep -c scenario.json --runs "$RUNS" --seed "$((GITHUB_RUN_NUMBER * RUNS))" \
            --corpus reports/found --html reports/failure.html
      - name: Keep the failure
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: sweep-failure
          path: reports/
