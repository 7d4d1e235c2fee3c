# Micro benchmarks, with Google Benchmark: one program for each file, in bench/ of the build directory. Figures mean
# something only with optimization.
find_package(benchmark QUIET)  # `make test` does not need it; `scripts/setup` installs it.

add_library(bench_allocation_counter OBJECT allocation_counter.cc)
target_link_libraries(bench_allocation_counter PRIVATE sandstore_messages)
if(benchmark_FOUND)
    file(GLOB BENCH_SOURCES CONFIGURE_DEPENDS *_bench.cc)
endif()
foreach(source ${BENCH_SOURCES})
    get_filename_component(name ${source} NAME_WE)
    add_executable(${name} ${source})
    target_link_libraries(${name} PRIVATE bench_allocation_counter sandstore_services_policy sandstore_client
                          sandstore_actors_root sandstore_runtime_sim benchmark::benchmark_main)
endforeach()

# The load generators of bench/background, bench/churn, bench/groups and bench/scale.
foreach(load chunk_load file_load row_load scale_load)
    add_executable(${load} ${load}.cc)
    target_link_libraries(${load} PRIVATE sandstore_client sandstore_net)
endforeach()

sandstore_hot_objects(hot_objects sandstore_services_s3)
add_executable(s3_load ${hot_objects} s3_load.cc)  # Of bench/s3.
target_link_libraries(s3_load PRIVATE sandstore_services_s3)
add_executable(put_limit put_limit.cc)  # Of bench/s3 --compare.
target_link_libraries(put_limit PRIVATE sandstore_services_s3_protocol sandstore_runtime_disk)

get_property(targets DIRECTORY PROPERTY BUILDSYSTEM_TARGETS)
foreach(target ${targets})
    sandstore_reuse_headers(${target} sandstore_precompiled)
endforeach()
