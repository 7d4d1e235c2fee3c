# scripts/pgo includes this file in a build. It compiles the folders that the training exercises with PGO_OPTION.
# Clang takes code that the training never ran for cold, and optimizes it for size, so the other folders are left out.
function(sandstore_use_pgo)
    sandstore_target_of(targets messages runtime runtime/async runtime/disk net net/http_stream actors/chunk
                        actors/frontend actors/groups_hot actors/keyspace actors/log actors/objects actors/raft
                        actors/range actors/state actors/table services/cluster services/objects services/s3/protocol)
    # The names of static functions must not contain the build directory. A changed function only loses its profile.
    set_property(TARGET ${targets} APPEND PROPERTY COMPILE_OPTIONS ${PGO_OPTION} -Wno-backend-plugin
                 "SHELL:-mllvm -static-func-full-module-prefix=false")
endfunction()
cmake_language(DEFER CALL sandstore_use_pgo)
