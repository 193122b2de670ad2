# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# The level of each test. Read by CMake and by ctest.
#   quick     make test           the C++ unit tests, and a real run of each command
#   ci        .ci/run             also the kernel tests, the script tests and the fuzz replays
#   release   make test-release   also the slow tests, the campaigns, the mutants and the sanitizers

# Ordinary tests that take too long for CI. Each group names the shorter tests of its feature that stay there.
string(JOIN "|" PROMTACT_RELEASE_TESTS
  # NodeProgram.LivenessSample, NodeProgram.Eventually and NodeTemplate.JavaScript
  "^NodeProgram[.](Flapping|Wedged|Convergence)$|^NodeTemplate[.]Rust$|^GoNode[.]"
  # PowercutSubjects.Generated, PowercutSearch and PowercutSuites.Sample
  "^PowercutSubjects[.](TheOtherHalf|BrokenOnes)|^Powercut(Causes|Suites)[.]Command$|ChecksGitCommitWithAChecker"
  # WatchedHosts.Sample and WatchedHosts.Counts
  "^WatchedHosts[.](Causes|Gates)$")

# promtact_label_test(<name> <level> <label>...): every test is registered through this, so each has exactly one
# level-* label. <level> applies unless the test's labels or name put it in the release level.
function(promtact_label_test name level)
  if("${ARGN}" MATCHES "(^|;)(bench-smoke|campaign|mutants|slow)(;|$)" OR name MATCHES "${PROMTACT_RELEASE_TESTS}")
    set(level release)
  endif()
  # tools/run_tests.sh gives ctest 3 job slots for each CPU. kernel_lock.cmake lowers this for tests that mostly wait.
  set_tests_properties("${name}" PROPERTIES LABELS "${ARGN};level-${level}" PROCESSORS 3)
endfunction()
