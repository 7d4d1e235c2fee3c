# Registers suites with ctest, and schedules them by tests/suites.txt.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS suites.txt)
file(STRINGS suites.txt suite_lines REGEX "^[a-z]")
foreach(line ${suite_lines})
    separate_arguments(line)
    list(POP_FRONT line name)
    set(suite_${name} ${line})
endforeach()

add_custom_target(quick_tests DEPENDS sandstore smoke)  # What `make test` builds.
file(WRITE ${CMAKE_BINARY_DIR}/suites.tsv "")  # For scripts/test-only.

# sandstore_suite(<name> <labels> COMMAND <word>... [USES <target>...] [CASES <path>] [ENVIRONMENT <setting>...]
# [TIMEOUT <seconds>]): one ctest entry. The command is a program or a unittest script. USES names the programs that it
# runs, besides the command. CASES is the script or folder that has its cases.
function(sandstore_suite name labels)
    cmake_parse_arguments(ARG "" "TIMEOUT;CASES" "COMMAND;USES;ENVIRONMENT" TIMEOUT 900 ${ARGN})
    if(ARG_COMMAND MATCHES "TARGET_FILE:([a-z0-9_]+)")
        list(APPEND ARG_USES ${CMAKE_MATCH_1})
    endif()
    list(JOIN ARG_USES " " targets)
    file(APPEND ${CMAKE_BINARY_DIR}/suites.tsv "${name}\t${targets}\t${ARG_CASES}\n")
    if(NOT DEFINED suite_${name})
        set(suite_${name} all 10 5)
    endif()
    list(POP_FRONT suite_${name} tier wall_s cpu_s)
    if(tier STREQUAL "quick")
        list(APPEND labels quick)
        add_dependencies(quick_tests sandstore ${ARG_USES})
        list(APPEND ARG_ENVIRONMENT SANDSTORE_TEST_STATIC=)  # So the gate tests the dynamic program too.
    endif()
    # A slot is an eighth of a core (scripts/run-tests). Instrumented programs are slower, so they take a whole core.
    math(EXPR slots "(8 * ${cpu_s} + ${wall_s} / 2) / ${wall_s}")
    if(has_sanitizers OR slots GREATER 8)
        set(slots 8)
    elseif(slots LESS 1)
        set(slots 1)
    endif()
    if(has_sanitizers OR SANDSTORE_BUILD STREQUAL "dev")
        math(EXPR ARG_TIMEOUT "4 * ${ARG_TIMEOUT}")
    endif()
    list(APPEND ARG_ENVIRONMENT SANDSTORE_SOURCE_DIR=${CMAKE_SOURCE_DIR} SANDSTORE_BINARY_DIR=${CMAKE_BINARY_DIR}
         PYTHONDONTWRITEBYTECODE=1)
    add_test(NAME ${name} COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/kit/run_suite.py
                                  ${CMAKE_BINARY_DIR}/test-results/${name} ${ARG_COMMAND})
    set_tests_properties(${name} PROPERTIES LABELS "${labels}" ENVIRONMENT "${ARG_ENVIRONMENT}" TIMEOUT ${ARG_TIMEOUT}
                         COST ${wall_s} PROCESSORS ${slots})
endfunction()

# sandstore_test(<name> <folder> <labels> LINK ...): a GoogleTest program from all sources of a folder, as one suite.
function(sandstore_test name folder labels)
    cmake_parse_arguments(ARG "" "" "LINK" ${ARGN})
    file(GLOB sources CONFIGURE_DEPENDS ${folder}/*.cc)
    add_executable(${name} ${sources})
    sandstore_unity(${name} ${name} ${sources})
    target_link_libraries(${name} PRIVATE ${ARG_LINK} sandstore_test_kit GTest::gtest GTest::gtest_main)
    if(SANDSTORE_SANITIZED_FOLDERS)  # The linker takes the test's copies of templates and inline functions.
        target_compile_options(${name} PRIVATE ${SANDSTORE_FOLDER_SANITIZERS})
    endif()
    sandstore_suite(${name} ${labels} COMMAND $<TARGET_FILE:${name}> CASES tests/${folder})
endfunction()

# sandstore_script_test(<name> <labels> <script> ...): a unittest script as one suite; the rest as in sandstore_suite.
function(sandstore_script_test name labels script)
    sandstore_suite(${name} "${labels}" COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${script} CASES tests/${script} ${ARGN})
endfunction()

# sandstore_process_test(<name> <script>): a script that runs clusters, on ports and in folders of its own. Most suites
# of the gateways test protocols rather than storage, and finish sooner with their clusters in memory. The variable
# <name>_uses names further programs that it runs.
function(sandstore_process_test name script)
    set(environment)
    if(script MATCHES "^(s3|search|console)/" AND NOT name MATCHES "^(s3_operations|search_documents)$")
        set(environment SANDSTORE_TEST_DATA_DIR=/dev/shm)
    endif()
    # Small machines have no I/O threads by default.
    if(name MATCHES "^(s3_(operations|protocol|data|cluster)|cluster_(durability|tls|transfer|coding)|search_queries)$")
        list(APPEND environment SANDSTORE_TEST_IO_THREADS=2)
    endif()
    sandstore_script_test(${name} "cluster;processes" ${script} ENVIRONMENT ${environment}
                          USES sandstore smoke cluster_load ${${name}_uses} ${ARGN})
endfunction()
