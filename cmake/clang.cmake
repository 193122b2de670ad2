# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Toolchain of the clang presets: clang 22 with the libstdc++ of the g++ on the PATH.
find_program(CMAKE_C_COMPILER NAMES clang-22 REQUIRED)
find_program(CMAKE_CXX_COMPILER NAMES clang++-22 REQUIRED)
execute_process(COMMAND g++ -print-libgcc-file-name OUTPUT_VARIABLE libgcc COMMAND_ERROR_IS_FATAL ANY)
cmake_path(GET libgcc PARENT_PATH gcc)
set(CMAKE_C_FLAGS_INIT "--gcc-install-dir=${gcc}")
set(CMAKE_CXX_FLAGS_INIT "--gcc-install-dir=${gcc}")
