# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# A project that builds Promtact as part of itself. Tests, gates, tools and everything that touches the kernel are off
# by default; a library whose dependencies this machine lacks is left out, base_pure needs only xxhash.h.
cmake_minimum_required(VERSION 4.4)
project(promtact_embedder LANGUAGES CXX)

include(FetchContent)
set(PROMTACT_REPOSITORY "${CMAKE_CURRENT_SOURCE_DIR}/../.." CACHE STRING "Where to fetch Promtact from")
set(PROMTACT_TAG "HEAD" CACHE STRING "Which commit of it")
FetchContent_Declare(promtact GIT_REPOSITORY "${PROMTACT_REPOSITORY}" GIT_TAG "${PROMTACT_TAG}")
FetchContent_MakeAvailable(promtact)

set(sources "${CMAKE_CURRENT_SOURCE_DIR}/../consumer_find_package")
add_executable(decide "${sources}/decide.cpp")
target_link_libraries(decide PRIVATE promtact::base_pure)

add_executable(ping "${CMAKE_CURRENT_SOURCE_DIR}/../ping/ping.cpp")
target_link_libraries(ping PRIVATE promtact::engine)

if(TARGET promtact::base)
  add_executable(latency "${sources}/latency.cpp")
  target_link_libraries(latency PRIVATE promtact::base)
endif()
