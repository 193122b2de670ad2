# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# A project of its own, for an installed Promtact. The main build compiles the same files.
cmake_minimum_required(VERSION 4.4)
project(libraft_sim CXX)
find_package(promtact REQUIRED COMPONENTS sim_main)
find_package(PkgConfig REQUIRED)
pkg_check_modules(LIBRAFT REQUIRED IMPORTED_TARGET raft>=0.15 raft<0.16)
add_executable(libraft_sim main.cpp)
target_link_libraries(libraft_sim PRIVATE promtact::sim_main PkgConfig::LIBRAFT)
