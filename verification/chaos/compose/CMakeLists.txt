# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(compose UNIT verification/chaos/compose
  SOURCES convert.cpp json_tree.cpp names.cpp process.cpp setting.cpp storage.cpp
  DEPENDS promtact::base
  PRIVATE promtact::chaos promtact::sandbox fmt::fmt)
promtact_fuzz(compose compose_fuzz.cpp DEPENDS promtact::compose promtact::chaos)
promtact_script_test(Compose.Converts LABELS unit script chaos
  COMMAND python3 -B verification/chaos/compose/compose_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(Compose.RunsADeployment KERNEL TIMEOUT 900 LABELS kernel chaos
  COMMAND python3 -B verification/chaos/tests/containers_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(ChaosExample.Patroni KERNEL TIMEOUT 900 LABELS slow chaos
  COMMAND python3 -B verification/chaos/tests/patroni_test.py "$<TARGET_FILE:promtact>")
