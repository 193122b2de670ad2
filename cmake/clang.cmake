# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Toolchain of the clang presets: the distribution's default version, which matches its libstdc++.
find_program(CMAKE_C_COMPILER NAMES clang clang-14 REQUIRED)
find_program(CMAKE_CXX_COMPILER NAMES clang++ clang++-14 REQUIRED)
