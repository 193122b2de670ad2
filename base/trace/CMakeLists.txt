# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Seccomp filters and tracers. Only this library needs libseccomp.
promtact_library(trace UNIT base/trace
  SOURCES seccomp_filter.cpp system_calls.cpp tracee.cpp clock_tracer.cpp
          file_inputs.cpp ignored_signals.cpp input_tracer.cpp kernel_timeouts.cpp
          registers.cpp unshifted_time.cpp wall_deadlines.cpp
  DEPENDS promtact::base PRIVATE PkgConfig::SECCOMP)
promtact_test(trace FILES trace_test.cpp DEPENDS promtact::trace)
