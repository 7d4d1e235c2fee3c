find_package(GTest REQUIRED)
# The code under test is optimised, the tests themselves need not be: they compile twice as fast.
add_compile_options(-O0)
include(suites.cmake)

# sandstore_optimize(<target>): for code that runs by the hundred thousand.
function(sandstore_optimize target)
    string(TOUPPER "CMAKE_CXX_FLAGS_${CMAKE_BUILD_TYPE}" flags)
    if("${${flags}}" MATCHES "-O[1-3]")  # Otherwise the product's precompiled header would not fit.
        # GCC 16 accepts that header only at its own level.
        target_compile_options(${target} PRIVATE $<IF:$<CXX_COMPILER_ID:GNU>,${CMAKE_MATCH_0},-O1>)
        sandstore_reuse_headers(${target} sandstore_precompiled)
    endif()
endfunction()

file(GLOB KIT_SOURCES CONFIGURE_DEPENDS kit/*.cc)
add_library(sandstore_test_kit STATIC ${KIT_SOURCES})
sandstore_unity(sandstore_test_kit test_kit ${KIT_SOURCES})
target_link_libraries(sandstore_test_kit PUBLIC sandstore_runtime_sim sandstore_runtime_disk GTest::gtest)

file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/source_path.cc
     CONTENT "namespace sandstore { const char* source_directory() { return R\"(${PROJECT_SOURCE_DIR})\"; } }\n")
add_library(sandstore_source_path STATIC ${CMAKE_BINARY_DIR}/generated/source_path.cc)
set_target_properties(sandstore_source_path PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)

# The simulated disk: for the simulator and for tests of actors that use the disk.
add_library(sandstore_sim_disk STATIC sim/sim_disk.cc)
sandstore_optimize(sandstore_sim_disk)
target_link_libraries(sandstore_sim_disk PUBLIC sandstore_runtime_sim sandstore_runtime_disk)

# Quick ones first: each actor through its messages.
sandstore_test(runtime_test unit/runtime unit LINK sandstore_runtime_async)
sandstore_test(net_test unit/net unit LINK sandstore_net_http sandstore_net_curl sandstore_services_crypto)
# The transport's tests once more, over HTTP/1.1: linked with the other communicator, nothing else differs.
# Not by its library: that brings all commands, and a linker may take any of them for a template's sake.
add_executable(net_http_test unit/net/transport_test.cc unit/net/client_connection_test.cc unit/net/net_kit.cc
                             $<TARGET_OBJECTS:sandstore_communicator_http>)
set_target_properties(net_http_test PROPERTIES UNITY_BUILD ${SANDSTORE_UNITY})
target_link_libraries(net_http_test PRIVATE sandstore_net_http sandstore_test_kit GTest::gtest GTest::gtest_main)
# Left out: those that speak frames through a socket of their own.
set(frame_tests *bears_our_own_name:*may_not_answer_anything:*more_clients_than_allowed*:*does_not_read*)
string(APPEND frame_tests :*idle_for_longest*:*find_room_when_clients*)
sandstore_suite(net_http_test unit COMMAND $<TARGET_FILE:net_http_test> --gtest_filter=-${frame_tests})
sandstore_test(status_test unit/status unit LINK sandstore_services_status sandstore_runtime_json)
target_sources(status_test PRIVATE unit/net/net_kit.cc)
sandstore_test(log_test unit/log unit LINK sandstore_actors_log sandstore_sim_disk)
sandstore_test(raft_test unit/raft unit LINK sandstore_actors_raft)
sandstore_test(state_test unit/state unit LINK sandstore_actors_root sandstore_runtime_pages sandstore_sim_disk)
sandstore_test(placement_test unit/placement unit LINK sandstore_actors_placement)
sandstore_test(table_test unit/table unit LINK sandstore_actors_range sandstore_client)
sandstore_test(fs_test unit/fs unit LINK sandstore_actors_frontend)
sandstore_test(salvage_test unit/salvage unit LINK sandstore_apps_salvage)
sandstore_test(chunk_test unit/chunk unit LINK sandstore_actors_chunk sandstore_sim_disk)
sandstore_test(stripe_test unit/stripe unit LINK sandstore_actors_stripe)
sandstore_test(cluster_test unit/cluster unit LINK sandstore_actors_etcd sandstore_actors_peers sandstore_actors_status)
sandstore_test(access_test unit/access unit LINK sandstore_services_policy)
sandstore_test(groups_test unit/groups unit LINK sandstore_actors_groups sandstore_actors_shard)
sandstore_test(client_test unit/client unit LINK sandstore_client sandstore_actors_root)
sandstore_test(security_test unit/security unit LINK sandstore_services_crypto)
sandstore_test(gates_test unit/gates unit LINK sandstore_services_access)
sandstore_test(s3_test unit/s3 unit LINK sandstore_services_s3 sandstore_actors_range)
target_sources(s3_test PRIVATE unit/net/net_kit.cc)
sandstore_test(mount_test unit/mount unit LINK sandstore_actors_mount)
include(search/tests.cmake)
# With the modules of the default build.
sandstore_resolve(DEFAULT PROFILE=default-etcd)
sandstore_modules_of(default_modules DEFAULT ${SANDSTORE_MODULE_OPTIONS})
sandstore_test(apps_test unit/apps unit LINK ${default_modules} sandstore_apps_sandstore)

# The same actors, whole clusters of them, under virtual time and faults; and each alone, from its recorded inbox.
file(GLOB sim_sources CONFIGURE_DEPENDS sim/*.cc)
list(FILTER sim_sources EXCLUDE REGEX "/sim_disk\\.cc$")
add_library(sandstore_sim STATIC ${sim_sources})
sandstore_unity(sandstore_sim sim ${sim_sources})
sandstore_optimize(sandstore_sim)
target_link_libraries(sandstore_sim PUBLIC sandstore_sim_disk sandstore_client sandstore_actors_mount
                      sandstore_actors_groups sandstore_actors_stripe sandstore_actors_etcd sandstore_actors_status
                      sandstore_services_status sandstore_runtime_pages)
# Simulations spend much of their time in std::string and the allocator, so they get the same ones as the product.
target_sources(sandstore_sim INTERFACE $<TARGET_OBJECTS:string_instances>)
if(NOT has_sanitizers)
    target_link_libraries(sandstore_sim INTERFACE ${JEMALLOC_LIBRARY})
endif()
sandstore_test(sim_test sim/runs sim LINK sandstore_sim)
sandstore_test(replay_test replay sim LINK sandstore_sim sandstore_services_search_core)

# The actors once more, with injected bugs that a test can switch on (runtime/planted.h). A program that is linked with
# these objects never takes the same code from the libraries, so they must replace whole units: every unit with a file
# that calls planted(), and the folders that use the bug in actors/state/cow_map.h.
get_property(libraries GLOBAL PROPERTY SANDSTORE_LIBRARIES)
list(FILTER libraries INCLUDE REGEX "^sandstore_(actors_.*|services_.*|client|runtime|runtime_pages)$")
list(REMOVE_ITEM libraries ${sanitized_libraries})  # These have the bugs already.
set(candidates)
foreach(library ${libraries})
    foreach(target ${library} ${library}_hot)
        if(TARGET ${target})
            get_target_property(sources ${target} SOURCES)
            list(FILTER sources EXCLUDE REGEX "/generated/|TARGET_OBJECTS")
            list(APPEND candidates ${sources})
        endif()
    endforeach()
endforeach()
set(planted_units)
set(planted_runtime_units)  # Only the copies of the unit tests have these.
set(planted_search_units)  # Only sim_search_test has these.
foreach(source ${candidates})
    get_source_file_property(unit ${source} DIRECTORY ${PROJECT_SOURCE_DIR} UNITY_GROUP)
    if(unit)
        set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${unit})
    else()
        string(MAKE_C_IDENTIFIER ${source} unit)
    endif()
    list(APPEND sources_of_${unit} ${source})
    file(STRINGS ${source} uses REGEX "planted\\(")
    if(uses AND source MATCHES "/services/search/")
        list(APPEND planted_search_units ${unit})
    elseif(uses AND source MATCHES "/runtime/[^/]*$")
        list(APPEND planted_runtime_units ${unit})
    elseif(uses AND source MATCHES "/services/feed/jobs/")  # Only sim_replication_test has these.
    elseif(uses AND source MATCHES "/services/s3/")  # Only sim_s3_test has these.
        list(APPEND planted_s3_sources ${source})
    elseif(uses OR source MATCHES "/actors/(state|fs|root)/[^/]*$")
        list(APPEND planted_units ${unit})
    endif()
endforeach()
list(REMOVE_DUPLICATES planted_units)
list(REMOVE_DUPLICATES planted_search_units)
if(libraries_have_injected_bugs)
    add_library(sandstore_planted INTERFACE)
    target_link_libraries(sandstore_planted INTERFACE sandstore_sim sandstore_services_policy sandstore_runtime_async)
else()
    add_library(sandstore_planted OBJECT)
    foreach(unit ${planted_units})
        target_sources(sandstore_planted PRIVATE ${sources_of_${unit}})
    endforeach()
    set_target_properties(sandstore_planted PROPERTIES UNITY_BUILD ${SANDSTORE_UNITY} UNITY_BUILD_MODE GROUP)
    sandstore_optimize(sandstore_planted)
    target_compile_definitions(sandstore_planted PUBLIC SANDSTORE_PLANTED_FAULTS)
    target_link_libraries(sandstore_planted PUBLIC sandstore_sim sandstore_services_policy sandstore_runtime_async)
endif()
# Otherwise the linker may take a function of std::string from a replaced unit, and with it the unit's other symbols.
target_sources(sandstore_planted INTERFACE $<TARGET_OBJECTS:string_instances>)

# The unit tests that sim/planted_faults.txt names, linked once more with the injected bugs. Only scripts/injected-bugs
# builds them. The objects with bugs come first, so that the linker takes their copies of templates.
set(planted_unit_tests chunk_test cluster_test fs_test groups_test log_test placement_test raft_test runtime_test
                       state_test stripe_test)
if(NOT libraries_have_injected_bugs AND NOT has_sanitizers)
    add_library(planted_for_units OBJECT EXCLUDE_FROM_ALL sim/app/inject_from_environment.cc sim/sim_disk.cc)
    list(REMOVE_DUPLICATES planted_runtime_units)
    foreach(unit ${planted_runtime_units})
        target_sources(planted_for_units PRIVATE ${sources_of_${unit}})
    endforeach()
    set_target_properties(planted_for_units PROPERTIES UNITY_BUILD ${SANDSTORE_UNITY} UNITY_BUILD_MODE GROUP)
    target_link_libraries(planted_for_units PRIVATE sandstore_planted)
    foreach(test ${planted_unit_tests})
        add_executable(${test}_planted EXCLUDE_FROM_ALL $<TARGET_OBJECTS:sandstore_planted>
                       $<TARGET_OBJECTS:planted_for_units> $<TARGET_OBJECTS:${test}>)
        get_target_property(used ${test} LINK_LIBRARIES)
        target_link_libraries(${test}_planted PRIVATE sandstore_planted ${used})
    endforeach()
endif()

# Gateways of objects on simulated nodes, with faults of their own to find.
sandstore_test(sim_objects_test sim/objects sim LINK sandstore_planted sandstore_services_feed)

# S3's handlers and access checks on simulated nodes. A file of theirs with an injected bug must be listed as ALONE.
sandstore_test(sim_s3_test sim/s3 sim LINK sandstore_planted sandstore_services_s3)
if(NOT libraries_have_injected_bugs)
    target_sources(sim_s3_test PRIVATE ${planted_s3_sources})
endif()

# Webhooks on simulated nodes, with a failing receiver and an operator.
sandstore_test(sim_webhooks_test sim/webhooks sim LINK sandstore_sim sandstore_services_feed_jobs)

# Two mounts under a model of the kernel's caches.
sandstore_test(sim_mounts_test sim/mounts sim LINK sandstore_planted)

# The etcd gateway's client and watches on simulated nodes.
sandstore_test(sim_keyspace_test sim/keyspace sim LINK sandstore_sim sandstore_services_etcd)

# A search shard with the real engine, and search's background jobs, on simulated nodes.
sandstore_test(sim_search_test sim/search sim LINK sandstore_planted sandstore_services_search_indexer
               sandstore_services_search_lifecycle)
if(NOT libraries_have_injected_bugs)
    foreach(unit ${planted_search_units})
        target_sources(sim_search_test PRIVATE ${sources_of_${unit}})
    endforeach()
endif()

# Replication between two sites, with a failing link and an operator who makes mistakes.
sandstore_test(sim_replication_test sim/replication sim LINK sandstore_sim sandstore_services_feed_jobs)
sandstore_hot_objects(hot_objects sandstore_sim)
file(GLOB planted_sources ${PROJECT_SOURCE_DIR}/services/feed/jobs/*.cc)
sandstore_unity(sim_replication_test planted_feed_jobs ${planted_sources})
target_sources(sim_replication_test PRIVATE ${planted_sources} ${hot_objects})
target_compile_definitions(sim_replication_test PRIVATE SANDSTORE_PLANTED_FAULTS)

# Two-way replication between two simulated clusters with real gateways.
sandstore_test(sim_two_way_test sim/replication/two_way sim LINK sandstore_planted sandstore_services_s3)
sandstore_unity(sim_two_way_test planted_feed_jobs ${planted_sources})
target_sources(sim_two_way_test PRIVATE ${planted_sources})
target_compile_definitions(sim_two_way_test PRIVATE SANDSTORE_PLANTED_FAULTS)

# A virtual week, in which no table may grow.
sandstore_test(sim_week_test sim/week sim LINK sandstore_sim sandstore_services_search sandstore_services_etcd)

# An operator who destroys nodes in turn and trusts the health checks.
sandstore_test(sim_operator_test sim/careful sim LINK sandstore_planted)

# The leader's count of replicas beside the disks, and the reference cluster's rebuild.
sandstore_test(sim_census_test sim/census sim LINK sandstore_planted)

# The replacement of the root group's voters, and the replicas of ranges under a promise.
sandstore_test(sim_votes_test sim/votes sim LINK sandstore_planted)

# Hosts with several drives, which are lost, replaced, added and rebooted.
sandstore_test(sim_hosts_test sim/hosts sim LINK sandstore_planted)

# Forced recovery and salvage, interrupted at every step. Their files with injected bugs must be listed as ALONE.
sandstore_test(sim_recovery_test sim/recovery sim LINK sandstore_sim ${default_modules} sandstore_apps_sandstore)
foreach(name actors/groups/group_survivor apps/cluster/forced_recovery apps/cluster/range_adoption
        apps/fsck/replica_salvage)
    target_sources(sim_recovery_test PRIVATE ${PROJECT_SOURCE_DIR}/${name}.cc)
endforeach()
target_compile_definitions(sim_recovery_test PRIVATE SANDSTORE_PLANTED_FAULTS)

# The simulator's command, and the same that can plant faults.
set(SIM_SOURCES sim/app/command_line.cc sim/app/many_seeds.cc sim/app/planted_list.cc sim/app/simulator.cc)
sandstore_hot_objects(hot_objects sandstore_sim)
add_executable(sim ${hot_objects} ${SIM_SOURCES})
target_link_libraries(sim PRIVATE sandstore_sim)
add_executable(sim_planted ${SIM_SOURCES})
target_link_libraries(sim_planted PRIVATE sandstore_planted)
foreach(binary sim sim_planted)
    sandstore_unity(${binary} sim_app ${SIM_SOURCES})
    target_link_libraries(${binary} PRIVATE sandstore_source_path)
endforeach()
# The seeds are fixed, so that an old bug cannot fail an unrelated change. `make test-long` tries fresh ones.
sandstore_suite(sim_short sim COMMAND $<TARGET_FILE:sim> --seeds 8 --from 1 --jobs 1 --trace-dir sim-traces)
sandstore_suite(sim sim COMMAND $<TARGET_FILE:sim> --seeds 24 --from 9 --jobs 1 --trace-dir sim-traces)
sandstore_suite(planted_faults sim COMMAND $<TARGET_FILE:sim_planted> --quick --jobs 1 TIMEOUT 1200)

# Scenarios that are written out (tests/scenarios/README.md), and the proof that each needs the line that protects it.
file(GLOB scenario_sources CONFIGURE_DEPENDS scenarios/runner/*.cc)
add_executable(scenarios ${scenario_sources})
sandstore_unity(scenarios scenarios ${scenario_sources})
target_link_libraries(scenarios PRIVATE sandstore_sim)
add_executable(scenarios_planted ${scenario_sources})
sandstore_unity(scenarios_planted scenarios ${scenario_sources})
target_link_libraries(scenarios_planted PRIVATE sandstore_planted)
sandstore_suite(scenarios sim COMMAND $<TARGET_FILE:scenarios> ${CMAKE_CURRENT_SOURCE_DIR}/scenarios
                CASES tests/scenarios)
sandstore_suite(scenarios_protected sim
                COMMAND $<TARGET_FILE:scenarios_planted> --protected ${CMAKE_CURRENT_SOURCE_DIR}/scenarios)

# What clients of a real cluster were told, judged by the simulator's means: for scripts/chaos.
add_library(sandstore_history STATIC history/history.cc history/history_check.cc)
sandstore_optimize(sandstore_history)
target_link_libraries(sandstore_history PUBLIC sandstore_sim jsoncpp_lib)
sandstore_test(history_test history/runs unit LINK sandstore_history)
add_executable(chaos_check history/app/check.cc)
target_link_libraries(chaos_check PRIVATE sandstore_history)
string(TOLOWER ${SELECTED_COMMUNICATOR} communicator)  # They speak as the nodes do.
add_executable(chaos_load history/app/load.cc history/app/history_writer.cc history/app/recorded_client.cc)
sandstore_optimize(chaos_load)
target_link_libraries(chaos_load PRIVATE sandstore_communicator_${communicator} sandstore_history)

# The fuzzers' targets, a file each (fuzz/input.h). `make fuzz` makes a program of each, with clang's libFuzzer.
# Everywhere else one program has all of them: it runs what is in the corpus, and some changed inputs.
add_library(sandstore_fuzz_kit STATIC fuzz/seals.cc fuzz/served_group.cc unit/chunk/memory_disk.cc)
sandstore_optimize(sandstore_fuzz_kit)
target_link_libraries(sandstore_fuzz_kit PUBLIC sandstore_sim_disk sandstore_test_kit sandstore_actors_frontend
                                                sandstore_apps_backup sandstore_apps_trace sandstore_actors_etcd
                                                sandstore_services_etcd sandstore_services_s3 sandstore_search_query
                                                sandstore_services_search_readers)
set(fuzz_libraries sandstore_fuzz_kit)
if(has_sanitizers)  # AddressSanitizer registers every global, so the linker keeps code that refers to the modules.
    list(APPEND fuzz_libraries ${default_modules} sandstore_apps_sandstore)
endif()
file(GLOB fuzz_targets CONFIGURE_DEPENDS fuzz/targets/*.cc)
if(SANDSTORE_SANITIZE MATCHES "fuzzer")
    foreach(source ${fuzz_targets})
        get_filename_component(name ${source} NAME_WE)
        add_executable(fuzz_${name} ${source})
        sandstore_optimize(fuzz_${name})
        if(name MATCHES "^(frame|http_wire|envelope)$")  # The first that one tries, and a fourth of the compiling.
            target_link_libraries(fuzz_${name} PRIVATE sandstore_net_http)
        else()
            target_link_libraries(fuzz_${name} PRIVATE ${fuzz_libraries})
        endif()
        target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    endforeach()
else()
    set(declarations)
    set(entries)
    set(renamed_targets)
    foreach(source ${fuzz_targets})
        get_filename_component(name ${source} NAME_WE)
        file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/fuzz/${name}.cc @ONLY CONTENT [[
#define LLVMFuzzerTestOneInput fuzz_@name@
#include "tests/fuzz/targets/@name@.cc"
#undef LLVMFuzzerTestOneInput
]])
        list(APPEND renamed_targets ${CMAKE_BINARY_DIR}/generated/fuzz/${name}.cc)
        string(APPEND declarations "extern \"C\" int fuzz_${name}(const uint8_t* data, size_t size);\n")
        string(APPEND entries "    {\"${name}\", fuzz_${name}},\n")
    endforeach()
    file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/replayed_targets.cc @ONLY CONTENT [[
#include "tests/fuzz/replay.h"

@declarations@
static constexpr sandstore::ReplayedTarget kTargets[] = {
@entries@};

std::span<const sandstore::ReplayedTarget> sandstore::replayed_targets() {
    return kTargets;
}
]])
    add_executable(fuzz_test fuzz/replay.cc ${renamed_targets} ${CMAKE_BINARY_DIR}/generated/replayed_targets.cc)
    sandstore_unity(fuzz_test fuzz ${renamed_targets})
    target_link_libraries(fuzz_test PRIVATE ${fuzz_libraries} sandstore_source_path)
    sandstore_suite(fuzz_test unit COMMAND $<TARGET_FILE:fuzz_test>)
    file(GLOB seed_sources CONFIGURE_DEPENDS fuzz/seeds/*.cc)
    add_executable(fuzz_seeds ${seed_sources})
    sandstore_unity(fuzz_seeds fuzz_seeds ${seed_sources})
    target_link_libraries(fuzz_seeds PRIVATE ${fuzz_libraries})
endif()

# Discovery against a real etcd (Debian's etcd-server).
sandstore_test(etcd_test etcd cluster LINK sandstore_net_curl sandstore_actors_etcd sandstore_actors_status
               sandstore_apps_common)

# The rules of the house that a program can check, and their second half: a header that has no .cc to prove that it is
# self-sufficient is compiled alone, by `make test-long`.
sandstore_suite(tidy tidy COMMAND ${CMAKE_SOURCE_DIR}/scripts/tidy)
sandstore_script_test(guardrails tidy profiles/guardrails_test.py)
sandstore_script_test(precompiled tidy profiles/precompiled_test.py)
sandstore_script_test(tidy_rules tidy docs/tidy_test.py)
sandstore_script_test(s3_table tidy s3/conformance.py)
sandstore_script_test(reference tidy docs/reference_test.py USES sandstore smoke)
sandstore_script_test(help tidy docs/help_test.py USES sandstore smoke)
# It builds a copy of the checkout, which is cheap only if this build has filled ccache with the same objects.
if(CMAKE_CXX_COMPILER_LAUNCHER AND SANDSTORE_BUILD STREQUAL "default" AND NOT has_sanitizers)
    sandstore_script_test(tutorial tidy docs/tutorial_test.py USES scenarios replay_test)
endif()
sandstore_script_test(lint_rules tidy lint/lint_test.py)
sandstore_script_test(injected_bugs tidy lint/injected_bugs_test.py)
sandstore_script_test(build_cache tidy lint/build_cache_test.py)
sandstore_script_test(setup tidy setup/setup_test.py)
sandstore_script_test(jobs tidy setup/jobs_test.py)
sandstore_script_test(release tidy setup/release_test.py)
sandstore_script_test(rolling_restart tidy setup/rolling_restart_test.py)
sandstore_script_test(test_report tidy lint/report_test.py)
sandstore_script_test(short_loop tidy lint/short_loop_test.py)

file(GLOB_RECURSE headers CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/runtime/*.h
     ${CMAKE_SOURCE_DIR}/net/*.h ${CMAKE_SOURCE_DIR}/actors/*.h ${CMAKE_SOURCE_DIR}/client/*.h
     ${CMAKE_SOURCE_DIR}/search/*.h ${CMAKE_SOURCE_DIR}/services/*.h
     ${CMAKE_SOURCE_DIR}/apps/*.h ${CMAKE_SOURCE_DIR}/tests/*.h)
set(header_checks)
foreach(header ${headers})
    string(REGEX REPLACE "\\.h$" ".cc" source ${header})
    if(NOT EXISTS ${CMAKE_SOURCE_DIR}/${source})
        set(check ${CMAKE_BINARY_DIR}/header_check/${source})
        file(CONFIGURE OUTPUT ${check} CONTENT "#include \"${header}\"\n")
        list(APPEND header_checks ${check})
    endif()
endforeach()
add_library(header_check OBJECT EXCLUDE_FROM_ALL ${header_checks})
target_compile_options(header_check PRIVATE -O0 -g0)
set_target_properties(header_check PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
target_link_libraries(header_check PRIVATE sandstore_runtime PkgConfig::LIBEVENT PkgConfig::LIBCURL jsoncpp_lib
                      GTest::gtest)

# Programs of other selections from the same objects, in profiles/<name>: what was not chosen is not in them, and they
# work. Linked, not compiled, so they cost little.
foreach(name default-etcd static single-node http-etcd minimal memory no-search)
    set(choice PROFILE=${name})
    if(name STREQUAL "memory")
        set(choice PROFILE=static CHUNK_STORE=memory)
    elseif(name STREQUAL "no-search")
        set(choice SEARCH=off)
    endif()
    sandstore_resolve(OTHER ${choice})
    sandstore_programs(_${name} OTHER)
    foreach(binary sandstore smoke)
        list(APPEND profile_programs ${binary}_${name})
        set_target_properties(${binary}_${name} PROPERTIES OUTPUT_NAME ${binary}
                              RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/profiles/${name})
    endforeach()
endforeach()
sandstore_script_test(profiles cluster profiles/profiles_test.py USES sandstore smoke ${profile_programs})

# Clusters of real processes on loopback. They need the modules of the default build, with either communicator.
if("${SELECTED_DISCOVERY} ${SELECTED_REPLICATOR} ${SELECTED_CHUNK_STORE} ${SELECTED_TRACE} ${SELECTED_TOOLS}"
   STREQUAL "etcd raft disk on all")
    add_executable(cluster_load cluster/load.cc)
    target_link_libraries(cluster_load PRIVATE sandstore_communicator_${communicator} sandstore_apps_common)
    if(SELECTED_TLS STREQUAL "on")
        target_link_libraries(cluster_load PRIVATE sandstore_client_tls_flags)
    endif()
    # The program once more, as if it were another release, which knows a higher feature level: rolling_test.py runs
    # both in one cluster. The two files come first, so nothing asks the libraries for the other ones.
    sandstore_modules_of(selected_modules SELECTED ${SANDSTORE_MODULE_OPTIONS})
    sandstore_hot_objects(hot_objects sandstore_main ${selected_modules})
    add_executable(sandstore_next ${hot_objects} $<TARGET_OBJECTS:build_facts> ${CMAKE_SOURCE_DIR}/runtime/version.cc
                                  ${CMAKE_SOURCE_DIR}/actors/raft/feature_level.cc)
    set_source_files_properties(${CMAKE_SOURCE_DIR}/actors/raft/feature_level.cc PROPERTIES COMPILE_DEFINITIONS
                                "SANDSTORE_FEATURE_LEVEL=99")
    set_source_files_properties(${CMAKE_SOURCE_DIR}/runtime/version.cc PROPERTIES COMPILE_DEFINITIONS
                                "SANDSTORE_VERSION=\"99.0.0\";SANDSTORE_COMMIT=\"next\";SANDSTORE_BUILD=\"next\"")
    target_link_libraries(sandstore_next PRIVATE sandstore_main ${selected_modules})
    sandstore_script_test(trace_command sim replay/trace_command_test.py USES sandstore)
    set(cluster_chaos_uses chaos_check chaos_load)
    set(cluster_paged_uses scale_load)
    set(cluster_readme_uses sim scenarios)
    set(cluster_rolling_uses sandstore_next)
    set(library_uses all)
    set(s3_cluster_uses chaos_check chaos_load)
    sandstore_process_test(library library/library_test.py)
    sandstore_process_test(isolation cluster/isolation_test.py)
    # Programs that were written against the releases' client library, unchanged: their sources are in the fixtures.
    foreach(program f1eee8d/load fd27732/load fd27732/row_load 584177c6/example 584177c6/checks)
        cmake_path(GET program PARENT_PATH release)
        cmake_path(GET program FILENAME name)
        set(unpacked ${CMAKE_BINARY_DIR}/generated/releases/${release})
        file(ARCHIVE_EXTRACT INPUT ${CMAKE_CURRENT_SOURCE_DIR}/compat/fixtures/${release}.tar.xz
             DESTINATION ${unpacked} PATTERNS programs/${name}.cc)
        add_executable(${release}_${name} ${unpacked}/programs/${name}.cc)
        target_link_libraries(${release}_${name} PRIVATE sandstore_communicator_${communicator} sandstore_apps_common)
        add_dependencies(quick_tests ${release}_${name})
        list(APPEND compat_uses ${release}_${name})
    endforeach()
    set(tls_tests)
    if(SELECTED_TLS STREQUAL "on")
        set(tls_tests access cert contract encryption etcd_api etcd_differential etcd_grpc etcd_https fstab input paged
            etcd_migrate etcd_services host_loss mount_coherence page_login roles tls)
        sandstore_process_test(cluster_restore_failures cluster/restore_failures_test.py)
        sandstore_process_test(compat compat/compat_test.py TIMEOUT 1800)
        sandstore_process_test(compat_drives compat/stored_drives_test.py)
        foreach(name api authorization backup clients client_safety cluster commands consistency data isolation memory
                blocks damage disk_space directory directory_model operations protocol)
            sandstore_process_test(s3_${name} s3/${name}_test.py)
        endforeach()
        if(SELECTED_SEARCH STREQUAL "on")
            foreach(name ${search_process_tests})
                sandstore_process_test(search_${name} search/${name}_test.py)
            endforeach()
            sandstore_process_test(cluster_setup cluster/setup_test.py)
            sandstore_process_test(cluster_setup_drives cluster/setup_drives_test.py)
            sandstore_process_test(cluster_volatile_keys cluster/volatile_keys_test.py)
            sandstore_process_test(cluster_key_rotation cluster/key_rotation_test.py)
            sandstore_process_test(cluster_rotation_record cluster/rotation_record_test.py)
            sandstore_process_test(cluster_leaving cluster/leaving_test.py)
            sandstore_process_test(cluster_host_changes cluster/host_changes_test.py)
            sandstore_process_test(cluster_standby cluster/standby_test.py)
            sandstore_process_test(cluster_growing cluster/growing_test.py)
            sandstore_process_test(cluster_other_servers cluster/other_servers_test.py)
            sandstore_process_test(cluster_proxies cluster/proxies_test.py)
            sandstore_process_test(cluster_election cluster/election_test.py)
            sandstore_process_test(search_budgets search/budgets_test.py)
            sandstore_process_test(search_growth search/growth_test.py)
            sandstore_process_test(cluster_cost cluster/cost_test.py TIMEOUT 1800)
            sandstore_process_test(s3_certificates s3/certificates_test.py)
            sandstore_process_test(cluster_ports cluster/ports_test.py)
            sandstore_process_test(cluster_lasting_faults cluster/lasting_faults_test.py)
            sandstore_process_test(cluster_verdict cluster/verdict_test.py)
            sandstore_process_test(cluster_stopping cluster/stopping_test.py)
            sandstore_process_test(cluster_meeting_points cluster/meeting_points_test.py)
        endif()
        sandstore_process_test(console console/console_test.py TIMEOUT 1800)
        sandstore_process_test(s3_origins s3/origins_test.py USES sandstore_http-etcd)
        sandstore_process_test(s3_console_api s3/console_api_test.py)
        sandstore_process_test(s3_transfers s3/transfers_test.py)
        sandstore_process_test(s3_records s3/records_test.py)
        sandstore_process_test(s3_request_log s3/request_log_test.py)
        sandstore_process_test(s3_outside s3/outside_test.py)
        sandstore_process_test(s3_identity s3/identity_test.py)
        sandstore_process_test(s3_dialect s3/dialect_test.py)
        sandstore_process_test(s3_people s3/people_test.py)
        sandstore_process_test(s3_import s3/import_test.py)
        sandstore_process_test(s3_minio s3/minio_test.py)
        sandstore_process_test(s3_drives s3/drives_test.py)
        sandstore_process_test(s3_host_voice s3/host_voice_test.py)
        sandstore_process_test(s3_metadata_drives s3/metadata_drives_test.py)
        sandstore_process_test(s3_growing_server s3/growing_server_test.py)
        sandstore_process_test(s3_missing_mounts s3/missing_mounts_test.py)
        sandstore_process_test(s3_auto_coding s3/auto_coding_test.py)
        sandstore_process_test(s3_lost_drives s3/lost_drives_test.py)
        sandstore_process_test(s3_restored_settings s3/restored_settings_test.py)
        sandstore_process_test(s3_website s3/website_test.py)
        sandstore_process_test(s3_addresses s3/addresses_test.py)
        sandstore_process_test(s3_set_id s3/set_id_test.py)
        sandstore_process_test(s3_copy_model s3/copy_model_test.py)
        sandstore_process_test(cluster_backup_damage cluster/backup_damage_test.py)
        sandstore_process_test(s3_backup_rules s3/backup_rules_test.py)
        sandstore_process_test(cluster_backup_lineage cluster/backup_lineage_test.py)
        sandstore_process_test(s3_cloud s3/cloud_test.py)
        sandstore_process_test(s3_notifications s3/notifications_test.py)
        sandstore_process_test(s3_replication s3/replication_test.py)
        sandstore_process_test(s3_replication_hosts s3/replication_hosts_test.py)
        sandstore_process_test(s3_replication_versions s3/replication_versions_test.py)
        sandstore_process_test(s3_two_way s3/two_way_test.py)
        sandstore_process_test(s3_switch s3/switch_test.py)
        sandstore_process_test(s3_rewind s3/rewind_test.py)
        sandstore_process_test(s3_offsite s3/offsite_test.py)
        sandstore_process_test(s3_model s3/model_test.py)
        sandstore_process_test(s3_requests s3/requests_test.py)
        sandstore_suite(workers "cluster;processes" COMMAND ${CMAKE_SOURCE_DIR}/scripts/test-workers
                        USES sandstore CASES workers/tests)
    endif()
    foreach(name addresses backup btrfs chaos coding commands config copies demo differential discovery disks doctor
            durability events files full_disk fuzz joining kv limits lock metrics mount operator_race page readme
            reclaim recover recover_tables redundancy rolling scaling scale_down scrub smoke mount_guarantees preserve
            newcomer client_failover procedures mount_caches mount_daily mount_leases mount_races successors
            many_nodes timing mount_databases mount_delegation mount_sharing top transfer volumes invalid_utf8
            held_faults ${tls_tests})
        sandstore_process_test(cluster_${name} cluster/${name}_test.py)
    endforeach()
endif()

# Alert rules, dashboards and the page of all metrics, without any node.
sandstore_script_test(monitoring unit monitoring/monitoring_test.py)
sandstore_script_test(monitoring_anomalies unit monitoring/anomaly_test.py)

# The files that the container image is made from; the image itself is tested in tests/containers/.
sandstore_script_test(image_files tidy images/image_files_test.py)
sandstore_script_test(installed_notices tidy images/installed_notices_test.py USES sandstore smoke)

# The simulated clouds' settings and link model; the containers are tested in tests/containers/.
sandstore_script_test(clouds_settings unit clouds/settings_test.py)

# The Helm chart as text; `make test-kubernetes` runs it.
sandstore_script_test(helm_chart tidy kubernetes/chart_test.py)

sandstore_precompile_headers(sandstore_precompiled_tests HEADERS <gtest/gtest.h> DEFINE GTEST_HAS_PTHREAD=1)
