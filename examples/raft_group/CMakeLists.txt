# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Three members of Raft with files of their own: cmake -B build -DCMAKE_PREFIX_PATH=<prefix> && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(promtact_raft_group LANGUAGES CXX)

find_package(promtact 0.1 REQUIRED COMPONENTS raft raft_kv raft_store)

add_executable(raft_group main.cpp member.cpp)
target_link_libraries(raft_group PRIVATE promtact::raft promtact::raft_kv promtact::raft_store)
