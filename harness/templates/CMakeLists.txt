# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# The projects that `promtact new` writes. Their files become part of the program.
set(rows "")
# The files that a template shares with another one.
set(source_of_rust/scenario.json python/scenario.json)
set(source_of_javascript/scenario.json python/scenario.json)
set(source_of_nodejs/scenario.json asyncio/scenario.json)
foreach(file IN ITEMS cluster/CMakeLists.txt cluster/README.md cluster/cluster.hpp cluster/main.cpp cluster/protocol.hpp
        cluster/protocol_test.cpp cluster/run.hpp cluster/scenario.json
        register/CMakeLists.txt register/README.md register/main.cpp register/register.hpp
        register/cluster.json register/scenario.json
        python/README.md python/node.py python/scenario.json
        rust/Cargo.toml rust/README.md rust/scenario.json rust/src/main.rs rust/src/promtact.rs
        rust/src/promtact/files.rs rust/src/promtact/serve.rs
        javascript/README.md javascript/node.mjs javascript/promtact_node.mjs javascript/scenario.json
        asyncio/README.md asyncio/kv.py asyncio/node.py asyncio/promtact_asyncio/__main__.py
        asyncio/scenario.json
        nodejs/README.md nodejs/kv.mjs nodejs/node.mjs nodejs/promtact_nodejs/index.mjs
        nodejs/promtact_nodejs/main.cjs nodejs/promtact_nodejs/package.json nodejs/scenario.json
        service/CMakeLists.txt service/README.md service/bank.hpp service/chaos.json service/chaos_client.cpp
        service/main.cpp service/scenario.json service/simulate.cpp service/simulation.hpp service/sweep_test.cpp
        chaos/README.md chaos/client.py chaos/scenario.json chaos/server.py)
  set(path "${file}.in")
  if(DEFINED source_of_${file})
    set(path "${source_of_${file}}.in")
  endif()
  set(subdirectory "")
  if(file MATCHES "^[^/]+/(.+)/")
    set(subdirectory "${CMAKE_MATCH_1}")
  endif()
  if(file MATCHES "^cluster/")
    configure_file("${path}" "${file}" COPYONLY) # for the tests
  endif()
  promtact_read("${path}" text)
  string(APPEND rows "        SkeletonFile{\"${file}\", R\"promtact(${text})promtact\", \"${subdirectory}\"},\n")
endforeach()
promtact_embed(skeleton_files.cpp.in PROMTACT_SKELETON_ROWS "${rows}")
promtact_library(templates UNIT harness/templates SOURCES skeleton.cpp "${CMAKE_CURRENT_BINARY_DIR}/skeleton_files.cpp"
                 DEPENDS promtact::base)
promtact_test(templates FILES skeleton_test.cpp DEPENDS promtact::templates promtact::sim_main)
if(NOT PROMTACT_SANITIZE)
  foreach(language IN ITEMS Rust JavaScript)
    promtact_script_test(NodeTemplate.${language} LABELS unit script sim TIMEOUT 900
      COMMAND python3 harness/templates/templates_test.py "$<TARGET_FILE:promtact>"
              "${CMAKE_CURRENT_BINARY_DIR}/cargo" ${language})
  endforeach()
  foreach(runtime IN ITEMS Asyncio NodeJs)
    promtact_script_test(NodeRuntime.${runtime} LABELS unit script sim TIMEOUT 900
      COMMAND python3 harness/templates/runtimes_test.py "$<TARGET_FILE:promtact>" ${runtime})
    promtact_script_test(NodeIsolation.${runtime} LABELS unit script sim TIMEOUT 900
      COMMAND python3 -B harness/templates/isolation_test.py "$<TARGET_FILE:promtact>" ${runtime})
    promtact_script_test(NodeFidelity.${runtime} LABELS unit script sim
      COMMAND python3 -B harness/templates/fidelity_test.py "$<TARGET_FILE:promtact>" ${runtime})
  endforeach()
  promtact_script_test(NodeRuntime.NewestPython LABELS slow script sim TIMEOUT 1800
    COMMAND harness/templates/newest_python_test.sh "$<TARGET_FILE:promtact>")
endif()
