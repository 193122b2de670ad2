# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Builds the portable file into dist/, on a host whose own packages cannot build it:
#   podman build --output dist .
#   docker build --output dist -f Containerfile .
# docs/reference/install.md has the command for Podman 3.
ARG BASE=docker.io/library/debian:12
ARG MICROMAMBA=docker.io/mambaorg/micromamba:2

FROM ${MICROMAMBA} AS micromamba

FROM ${BASE} AS build
WORKDIR /src
# The packages have a layer of their own, which outlasts changes to the source.
COPY --from=micromamba /bin/micromamba /usr/local/bin/
COPY .ci/setup .ci/toolchain .ci/packages.txt .ci/
ENV PATH=/opt/toolchain/bin:$PATH
RUN apt-get update && apt-get install -y ca-certificates && .ci/toolchain /opt/toolchain
RUN .ci/setup --for build
COPY . .
RUN make portable && rm -rf build

FROM scratch
COPY --from=build /src/dist/ /
