# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# A project that uses an installed Promtact: cmake -B build -DCMAKE_PREFIX_PATH=<prefix> && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(promtact_consumer LANGUAGES CXX)

find_package(promtact 0.1 REQUIRED COMPONENTS base_pure base engine)

add_executable(decide decide.cpp)
target_link_libraries(decide PRIVATE promtact::base_pure)

add_executable(latency latency.cpp)
target_link_libraries(latency PRIVATE promtact::base)

add_executable(ping "${CMAKE_CURRENT_SOURCE_DIR}/../ping/ping.cpp")
target_link_libraries(ping PRIVATE promtact::engine)
