cmake_minimum_required(VERSION 3.25)
# -DSANDSTORE_<name> settings other than the build options of scripts/profiles.txt. Any other name is refused.
set(SANDSTORE_OTHER_SETTINGS_LIST SANDSTORE_SANITIZE SANDSTORE_TESTS SANDSTORE_COMMIT SANDSTORE_STATIC SANDSTORE_UNITY)
include(scripts/build-profile.cmake)
project(sandstore VERSION 0.1.0 LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
if(PROJECT_IS_TOP_LEVEL)
    set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
    if(NOT CMAKE_BUILD_TYPE)
        set(CMAKE_BUILD_TYPE Release)
    endif()
endif()
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
set(SANDSTORE_SANITIZE "" CACHE STRING "Sanitizers to compile with: address,undefined or thread; empty: none")
set(SANDSTORE_COMMIT "" CACHE STRING "Commit to report; empty: ask git")
option(SANDSTORE_STATIC "Link programs statically (docs/images.md)" OFF)
option(SANDSTORE_TESTS "Build the tests and benchmarks" ${PROJECT_IS_TOP_LEVEL})
option(SANDSTORE_UNITY "Compile the files of a folder in a few large units" ON)
if(NOT PROJECT_IS_TOP_LEVEL AND NOT SANDSTORE_TESTS)
    set(SANDSTORE_CLIENT_ONLY TRUE)
endif()

include(scripts/cmake/dependencies.cmake)
include(scripts/cmake/compiler.cmake)
include(scripts/cmake/libraries.cmake)
include(scripts/cmake/messages.cmake)

# --- One library per folder, lowest first (scripts/cmake/libraries.cmake explains the arguments) ----------------------
sandstore_library(runtime USES messages LINK PkgConfig::ISAL PkgConfig::LIBEVENT spdlog::spdlog gflags Threads::Threads
                  ALONE build_facts version logging flags flag_environment flag_rules input_text)
sandstore_library(runtime/disk USES runtime ALONE default_disk_cipher memory_port)
sandstore_library(runtime/json USES runtime LINK jsoncpp_lib)
sandstore_library(runtime/trace USES runtime)
sandstore_library(runtime/sim USES runtime/trace)

sandstore_library(net USES runtime/disk runtime/trace ALONE default_security default_wire)
sandstore_library(net/http USES net ALONE http_wire)
sandstore_library(net/http_stream USES net/http NEEDS openssl)
sandstore_library(net/tls USES net LINK PkgConfig::OPENSSL NEEDS openssl)
sandstore_library(net/curl COLD USES net LINK PkgConfig::LIBCURL NEEDS curl)
sandstore_library(net/fuse USES net LINK PkgConfig::FUSE3 NEEDS fuse)

sandstore_library(actors/log USES runtime/disk)
sandstore_library(actors/raft USES actors/log ALONE feature_level)
sandstore_library(actors/cluster COLD USES actors/raft runtime/json)
sandstore_library(actors/etcd COLD USES actors/cluster)
sandstore_library(actors/status COLD USES actors/cluster)
sandstore_library(actors/chunk USES actors/cluster)
sandstore_library(actors/state USES actors/chunk ALONE known)
sandstore_library(actors/fs USES actors/state)
sandstore_library(actors/table USES actors/state)
sandstore_library(actors/objects USES actors/table)
sandstore_library(actors/keyspace USES actors/table)
sandstore_library(actors/placement USES actors/fs actors/table)
sandstore_library(actors/stripe USES actors/fs ALONE erasure_code)
sandstore_library(actors/mount USES actors/objects)
sandstore_library(actors/range USES actors/keyspace actors/objects)
sandstore_library(actors/root USES actors/fs actors/objects)
sandstore_library(actors/frontend USES actors/keyspace actors/placement actors/root)
sandstore_library(actors/groups USES actors/frontend actors/range)
sandstore_library(actors/shard USES actors/table)

sandstore_library(client USES net actors/fs actors/objects ALONE no_tls)
include(scripts/cmake/client-library.cmake)

# Only this file knows the commit, so that a new commit rebuilds nothing else. The image build has no .git.
if(SANDSTORE_COMMIT STREQUAL "")
    execute_process(COMMAND git -C ${PROJECT_SOURCE_DIR} rev-parse --short=12 HEAD
                    OUTPUT_VARIABLE SANDSTORE_COMMIT OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
set_source_files_properties(runtime/version.cc PROPERTIES COMPILE_DEFINITIONS
                            "SANDSTORE_VERSION=\"${PROJECT_VERSION}\";SANDSTORE_COMMIT=\"${SANDSTORE_COMMIT}\"")

if(SANDSTORE_CLIENT_ONLY)
    sandstore_precompile_headers(sandstore_precompiled)
    set_property(DIRECTORY PROPERTY EXCLUDE_FROM_ALL ON)  # Compiles only what the enclosing project links.
    return()
endif()

include(scripts/cmake/search-engine.cmake)

sandstore_library(services/policy USES runtime/json)
sandstore_library(services/status COLD USES net/http LINK jsoncpp_lib)
sandstore_library(services/objects UNIT_FILES 6 USES actors/objects services/policy)
sandstore_library(services/crypto USES net/tls actors/chunk NEEDS openssl)
sandstore_library(services/access USES actors/root services/crypto services/policy services/status NEEDS openssl)
sandstore_library(services/s3/protocol USES net/http_stream services/crypto services/objects LINK PkgConfig::PUGIXML
                  NEEDS openssl)
sandstore_library(services/s3 USES services/access services/s3/protocol NEEDS openssl)
sandstore_library(services/etcd UNIT_FILES 7 USES actors/keyspace net/http_stream services/access services/objects
                  NEEDS openssl)
sandstore_library(services/shards USES actors/shard runtime/disk search/shard NEEDS search)
sandstore_library(services/search/catalog COLD USES search/index services/objects NEEDS search)
sandstore_library(services/search/core UNIT_FILES 7 USES net/http_stream services/access services/search/catalog
                  services/shards LINK ZLIB::ZLIB NEEDS search)
sandstore_library(services/search/admin COLD USES services/search/core NEEDS search)
sandstore_library(services/search COLD USES services/search/admin NEEDS search)
sandstore_library(services/search/tasks COLD USES services/search NEEDS search)
sandstore_library(services/api COLD USES services/s3 NEEDS openssl)
sandstore_library(services/console COLD UNIT_FILES 6 USES actors/keyspace services/s3 NEEDS openssl)

sandstore_library(apps/terminal COLD USES services/status)
sandstore_library(apps/operator COLD USES apps/terminal actors/raft runtime/json)
sandstore_library(apps/common COLD USES apps/operator client services/objects ALONE no_search_tools)
sandstore_library(apps/config COLD USES runtime LINK PkgConfig::YAML)
sandstore_library(apps/smoke COLD USES apps/common)
sandstore_library(apps/fs COLD USES apps/common ALONE lock_command)
sandstore_library(apps/bench USES apps/common)
sandstore_library(apps/demo COLD USES apps/common)
sandstore_library(apps/fsck COLD USES apps/common)
sandstore_library(apps/doctor COLD USES apps/common apps/config actors/etcd)
sandstore_library(apps/backup COLD USES apps/common actors/range actors/root)
sandstore_library(apps/node COLD UNIT_FILES 3 USES apps/common apps/config actors/groups actors/status
                  actors/stripe)
sandstore_library(apps/trace COLD UNIT_FILES 4 USES apps/common actors/groups actors/status actors/stripe)
sandstore_library(apps/cluster COLD USES apps/backup apps/node actors/etcd ALONE cluster_init cluster_recover)
sandstore_library(apps/mount COLD USES apps/common actors/mount net/fuse NEEDS fuse)
sandstore_library(apps/access COLD USES apps/common services/access NEEDS openssl)
sandstore_library(apps/s3 COLD USES apps/common services/s3/protocol NEEDS openssl)
sandstore_library(apps/gateways COLD USES apps/common services/api services/console services/etcd NEEDS openssl)
sandstore_library(apps/search COLD USES apps/common apps/node services/search/tasks NEEDS search)
sandstore_library(apps/search_tools COLD USES apps/common services/search/core NEEDS search)
sandstore_library(apps/sandstore COLD USES apps/cluster apps/fs apps/smoke)

# The web console is embedded in the program.
set(page_folder ${PROJECT_SOURCE_DIR}/services/status/page)
set(page_source ${PROJECT_BINARY_DIR}/generated/page_files.cc)
add_custom_command(OUTPUT ${page_source}
                   COMMAND ${CMAKE_COMMAND} -DOUTPUT=${page_source} -DFOLDER=${page_folder}
                           -P ${page_folder}/embed.cmake
                   DEPENDS ${page_folder}/embed.cmake ${page_folder}/page.html ${page_folder}/page.css
                           ${page_folder}/page.js ${page_folder}/buckets.js services/api/openapi.json
                   COMMENT "Embedding the web console")
target_sources(sandstore_services_status PRIVATE ${page_source})

# --- Programs ---------------------------------------------------------------------------------------------------------
include(scripts/cmake/programs.cmake)
sandstore_programs("" SELECTED)
include(scripts/cmake/install-library.cmake)
if(PROJECT_IS_TOP_LEVEL AND NOT SANDSTORE_STATIC)
    include(scripts/cmake/image-program.cmake)
    include(scripts/cmake/install-program.cmake)
endif()
sandstore_precompile_headers(sandstore_precompiled)

if(SANDSTORE_TESTS)
    enable_testing()
    add_subdirectory(tests)
    add_subdirectory(bench)
endif()
