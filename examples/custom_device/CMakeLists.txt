# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# A write-ahead log on a device of your own: cmake -B build -DCMAKE_PREFIX_PATH=<prefix> && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(promtact_custom_device LANGUAGES CXX)

find_package(promtact 0.1 REQUIRED COMPONENTS wal wal_uring wal_testing)

add_executable(custom_log custom_log.cpp)
target_link_libraries(custom_log PRIVATE promtact::wal_uring)

add_executable(custom_suite custom_suite.cpp)
target_link_libraries(custom_suite PRIVATE promtact::wal_testing)
