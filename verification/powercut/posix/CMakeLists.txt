# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(posix UNIT verification/powercut/posix
  SOURCES candidates.cpp cause_text.cpp content.cpp crash.cpp draw.cpp linux_rules.cpp
          error_injector.cpp file_calls.cpp image.cpp model.cpp
          mount.cpp observe.cpp overtaken.cpp read_image.cpp recorder.cpp replay.cpp shapes.cpp shrink.cpp
          store_barrier.cpp store_stepper.cpp sync_calls.cpp tree.cpp
          difference.cpp direct_io.cpp ext4_rules.cpp signal_guard.cpp threads.cpp watched_calls.cpp
          address_space.cpp stack.cpp stack_reader.cpp unwind.cpp
          python_lines.cpp python_stack.cpp rare_work.cpp test_window.cpp
          accesses.cpp blocks.cpp hazard_states.cpp held_calls.cpp real_error.cpp
          ptrace/boot.cpp ptrace/call_table.cpp ptrace/confinement.cpp ptrace/data_calls.cpp ptrace/name_calls.cpp
          ptrace/places.cpp ptrace/process_guard.cpp ptrace/real_tree.cpp ptrace/socket_guard.cpp
          ptrace/traced_directory.cpp ptrace/tracer.cpp
  DEPENDS promtact::base
  PRIVATE PkgConfig::FUSE Threads::Threads fmt::fmt)
if(TARGET promtact_posix)
  promtact_use_if_present(posix PkgConfig::DW PROMTACT_HAVE_LIBDW)
  if(TARGET PkgConfig::DW)
    target_sources(promtact_posix PRIVATE dwarf/binary.cpp dwarf/elf_file.cpp dwarf/lines.cpp)
    promtact_use(PRIVATE promtact_posix ZLIB::ZLIB) # which libdw needs too
    set_property(GLOBAL APPEND PROPERTY PROMTACT_LINKS_posix ZLIB::ZLIB)
  endif()
endif()
promtact_test(posix FILES draw_test.cpp model_test.cpp observe_test.cpp rare_work_test.cpp
  shrink_test.cpp store_barrier_test.cpp
  DEPENDS promtact::posix)
promtact_test(posix KIND kernel FILES recorder_test.cpp stack_test.cpp DEPENDS promtact::posix promtact::powercut)
if(PROMTACT_TESTS)
  promtact_executable(posix_seeded_calls SOURCES testing/seeded_calls.cpp DEPENDS Threads::Threads)
  promtact_cold(posix_seeded_calls)
  add_dependencies(posix_kernel_tests posix_seeded_calls)
endif()
promtact_fuzz(posix state_fuzz.cpp DEPENDS promtact::posix)
promtact_fuzz(posix python_lines_fuzz.cpp DEPENDS promtact::posix)
promtact_bench(posix FILES model_bench.cpp DEPENDS promtact::posix)
