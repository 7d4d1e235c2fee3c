cmake_minimum_required(VERSION 3.25...4.4)  # The product also builds from Debian 12's packages.
# -DSANDSTORE_<name> settings other than the build options of scripts/profiles.txt. Any other name is refused.
set(SANDSTORE_OTHER_SETTINGS_LIST SANDSTORE_SANITIZE SANDSTORE_TESTS SANDSTORE_COMMIT SANDSTORE_STATIC SANDSTORE_UNITY
    SANDSTORE_BUILD SANDSTORE_WERROR SANDSTORE_SANITIZED_FOLDERS)
include(scripts/build-profile.cmake)
include(scripts/cmake/choose-compiler.cmake)
project(sandstore VERSION 0.7.0 LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # There are none, and scanning would disable unity builds.
if(PROJECT_IS_TOP_LEVEL)
    set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
    if(NOT CMAKE_BUILD_TYPE)
        set(CMAKE_BUILD_TYPE Release)
    endif()
endif()
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
set(SANDSTORE_SANITIZE "" CACHE STRING "Sanitizers to compile with: address,undefined or thread; empty: none")
set(SANDSTORE_SANITIZED_FOLDERS "" CACHE STRING "Folders to compile with ASan and UBSan, separated by commas")
set(SANDSTORE_COMMIT "" CACHE STRING "Commit to report; empty: ask git")
option(SANDSTORE_STATIC "Link programs statically (docs/reference/images.md)" OFF)
option(SANDSTORE_TESTS "Build the tests and benchmarks" ${PROJECT_IS_TOP_LEVEL})
option(SANDSTORE_UNITY "Compile the files of a folder as one unit" ON)
option(SANDSTORE_WERROR "Treat compiler warnings as errors" OFF)
set(SANDSTORE_BUILD full CACHE STRING "What a release build optimizes. full: all; default: request paths; dev: nothing")
if(NOT PROJECT_IS_TOP_LEVEL AND NOT SANDSTORE_TESTS)
    set(SANDSTORE_CLIENT_ONLY TRUE)
endif()

include(scripts/cmake/dependencies.cmake)
include(scripts/cmake/compiler.cmake)
include(scripts/cmake/compiler-cache.cmake)
include(scripts/cmake/precompiled-headers.cmake)
include(scripts/cmake/libraries.cmake)
include(scripts/cmake/sanitized-folders.cmake)
include(scripts/cmake/messages.cmake)

# --- One library per folder, lowest first (scripts/cmake/libraries.cmake explains the arguments) ----------------------
sandstore_library(runtime/text USES messages)
sandstore_library(runtime USES messages runtime/text
                  LINK PkgConfig::ISAL PkgConfig::LIBEVENT spdlog::spdlog gflags Threads::Threads
                  ALONE build_facts version logging flags flag_environment flag_rules input_text)
sandstore_library(runtime/async USES runtime)
sandstore_library(runtime/disk USES runtime ALONE default_disk_cipher memory_port)
sandstore_library(runtime/json USES runtime LINK jsoncpp_lib)
sandstore_library(runtime/trace USES runtime)
sandstore_library(runtime/sim USES runtime/trace)

sandstore_library(net USES runtime/disk runtime/trace ALONE default_security default_wire)
sandstore_library(net/http USES net ALONE http_wire)
sandstore_library(net/tls USES net LINK PkgConfig::OPENSSL NEEDS openssl)
sandstore_library(net/curl COLD USES net LINK PkgConfig::LIBCURL NEEDS curl ALONE http_client)
sandstore_library(net/fuse USES net LINK PkgConfig::FUSE3 NEEDS fuse)

sandstore_library(actors/log USES runtime/disk)
sandstore_library(actors/raft USES actors/log ALONE feature_level)
sandstore_library(actors/cluster COLD USES actors/raft runtime/json)
sandstore_library(actors/etcd COLD USES actors/cluster)
sandstore_library(actors/peers COLD USES runtime)
sandstore_library(actors/status COLD USES actors/cluster actors/peers)
sandstore_library(actors/chunk USES actors/cluster)
sandstore_library(actors/state USES actors/chunk ALONE known)
sandstore_library(actors/journal USES actors/state)
sandstore_library(actors/fs USES actors/journal)
sandstore_library(actors/table USES actors/state)
sandstore_library(actors/objects USES actors/table)
sandstore_library(actors/keyspace USES actors/table)
sandstore_library(actors/placement COLD USES actors/fs actors/table
                  HOT chunk_count chunk_nodes chunk_page copy_plan copy_queue failure_domains mover mover_census
                  mover_copies page_review placement placement_strategy space_draw)
sandstore_library(actors/stripe USES actors/fs ALONE erasure_code)
sandstore_library(actors/mount USES actors/objects)
sandstore_library(actors/range USES actors/journal actors/keyspace actors/objects)
sandstore_library(actors/directory_bucket USES actors/fs actors/objects)
sandstore_library(actors/root USES actors/directory_bucket)
sandstore_library(actors/frontend USES actors/keyspace actors/placement actors/root)
sandstore_library(actors/groups COLD USES actors/frontend actors/range
                  HOT group_actors group_host group_host_pulse group_host_shards group_pulse ALONE group_survivor)
sandstore_library(actors/shard USES actors/table)

sandstore_library(client USES net actors/fs actors/objects actors/stripe ALONE no_tls)
include(scripts/cmake/client-library.cmake)

# Only this file knows the commit, so that a new commit rebuilds nothing else. The image build has no .git.
if(SANDSTORE_COMMIT STREQUAL "")
    execute_process(COMMAND git -C ${PROJECT_SOURCE_DIR} rev-parse --short=12 HEAD
                    OUTPUT_VARIABLE SANDSTORE_COMMIT OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
set_property(SOURCE runtime/version.cc PROPERTY COMPILE_DEFINITIONS SANDSTORE_VERSION="${PROJECT_VERSION}"
             SANDSTORE_COMMIT="${SANDSTORE_COMMIT}" SANDSTORE_BUILD="${SANDSTORE_BUILD}")

if(SANDSTORE_CLIENT_ONLY)
    sandstore_precompile_headers(sandstore_precompiled)
    set_property(DIRECTORY PROPERTY EXCLUDE_FROM_ALL ON)  # Compiles only what the enclosing project links.
    return()
endif()

find_package(ZLIB REQUIRED)
find_library(LEVELDB_LIBRARY NAMES libleveldb.a leveldb REQUIRED)  # See page_database.cc.
find_library(JEMALLOC_LIBRARY NAMES jemalloc_pic jemalloc REQUIRED)
find_library(SNAPPY_LIBRARY snappy REQUIRED)  # LevelDB refers to it.
include(scripts/cmake/search-engine.cmake)

sandstore_library(runtime/pages USES runtime/disk LINK ${LEVELDB_LIBRARY} ${SNAPPY_LIBRARY})
sandstore_library(net/http_stream USES net/http)
sandstore_library(net/grpc USES net/http_stream LINK PkgConfig::NGHTTP2 ZLIB::ZLIB NEEDS openssl)
sandstore_library(services/policy USES runtime/json)
sandstore_library(services/status COLD USES net/http_stream LINK jsoncpp_lib ZLIB::ZLIB)
sandstore_library(services/cluster USES runtime/async actors/table)
sandstore_library(services/objects USES actors/objects actors/stripe services/cluster services/policy)
sandstore_library(services/feed USES services/objects)
sandstore_library(services/crypto USES net/tls actors/chunk NEEDS openssl)
sandstore_library(services/access USES actors/keyspace actors/root services/crypto services/policy NEEDS openssl)
sandstore_library(services/oidc COLD USES net/curl services/access LINK PkgConfig::CJOSE NEEDS openssl)
sandstore_library(services/http USES net/http_stream services/access NEEDS openssl)
sandstore_library(services/s3/protocol USES net/curl net/http_stream services/crypto services/objects
                  LINK PkgConfig::PUGIXML NEEDS openssl)
sandstore_library(services/feed/jobs COLD USES net/curl services/feed services/s3/protocol services/status
                  NEEDS openssl)
sandstore_library(services/s3 USES services/feed/jobs services/http services/s3/protocol NEEDS openssl
                  ALONE authorization)
sandstore_library(services/requests USES net/curl runtime/async services/http NEEDS openssl)
sandstore_library(services/etcd USES actors/keyspace net/grpc services/cluster services/http services/status
                  NEEDS openssl)
sandstore_library(services/shards USES actors/shard runtime/disk search/shard NEEDS search)
sandstore_library(services/search/catalog COLD USES search/index services/cluster NEEDS search HOT catalog
                  catalog_mirror)
sandstore_library(services/search/sources COLD USES search/index services/access services/feed NEEDS search)
sandstore_library(services/search/core USES services/http services/search/catalog services/search/sources
                  services/shards LINK ZLIB::ZLIB NEEDS search)
sandstore_library(services/search/semantic COLD USES services/search/core NEEDS search HOT passage_text)
sandstore_library(services/search/admin COLD USES services/search/core services/status NEEDS search)
sandstore_library(services/search/indexer COLD USES services/search/admin services/search/semantic NEEDS search
                  HOT charsets plain_text)
sandstore_library(services/search/readers COLD USES services/search/indexer
                  LINK PkgConfig::EXPAT PkgConfig::MINIZIP ZLIB::ZLIB NEEDS search)
sandstore_library(services/search USES services/search/admin services/search/semantic NEEDS search)
sandstore_library(services/search/files COLD USES services/search services/search/indexer NEEDS search)
sandstore_library(services/search/tasks COLD USES services/search NEEDS search)
sandstore_library(services/search/lifecycle COLD USES services/search/tasks NEEDS search)
sandstore_library(services/search/snapshots COLD USES services/s3/protocol services/search/tasks NEEDS search)
sandstore_library(services/api COLD USES services/s3 services/status NEEDS openssl)
sandstore_library(services/console COLD USES actors/keyspace services/s3 services/status NEEDS openssl)

sandstore_library(apps/terminal COLD USES services/status)
sandstore_library(apps/operator COLD USES apps/terminal actors/raft runtime/json)
sandstore_library(apps/common COLD USES apps/operator client services/objects
                  ALONE no_document_readers no_request_log no_search_tools)
sandstore_library(apps/config COLD USES runtime LINK PkgConfig::YAML)
sandstore_library(apps/smoke COLD USES apps/common)
sandstore_library(apps/copy COLD USES apps/common HOT external_sorter)
sandstore_library(apps/fs COLD USES apps/copy ALONE lock_command HOT sparse_source)
sandstore_library(apps/bench USES apps/common)
sandstore_library(apps/demo COLD USES apps/common)
sandstore_library(apps/salvage COLD USES apps/common actors/range actors/root)
sandstore_library(apps/doctor COLD USES apps/common apps/config actors/etcd)
sandstore_library(apps/backup COLD USES apps/salvage runtime/pages
                  HOT chunk_format chunk_queue chunk_saver chunk_stream exported_namespace manifest namespace_export
                  pack_index record_file scratch scratch_env stored_chunks tar_reader tar_writer verifier)
sandstore_library(apps/node COLD USES apps/common apps/config actors/groups actors/status actors/stripe runtime/pages)
sandstore_library(apps/fsck COLD USES apps/backup apps/node HOT chunk_check volume_check ALONE replica_salvage)
sandstore_library(apps/trace COLD USES apps/common actors/groups actors/status actors/stripe)
sandstore_library(apps/cluster COLD USES apps/backup apps/fs apps/node actors/etcd
                  ALONE cluster_init cluster_recover forced_recovery range_adoption table_recovery)
sandstore_library(apps/mount COLD USES apps/common actors/mount net/fuse NEEDS fuse)
sandstore_library(apps/etcd_import COLD USES apps/common apps/copy net/curl net/grpc net/tls NEEDS openssl)
sandstore_library(apps/s3 COLD USES apps/backup apps/etcd_import apps/fs net/curl services/s3/protocol NEEDS openssl)
sandstore_library(apps/access COLD USES apps/common services/access LINK ZLIB::ZLIB NEEDS openssl)
sandstore_library(apps/gateways COLD USES apps/common services/api services/console services/etcd services/oidc
                  NEEDS openssl)
sandstore_library(apps/s3_import COLD USES apps/access apps/gateways apps/s3 NEEDS openssl)
sandstore_library(apps/requests COLD USES apps/common NEEDS openssl)
sandstore_library(apps/minio COLD USES apps/node apps/s3_import NEEDS openssl)
sandstore_library(apps/setup COLD USES apps/minio NEEDS openssl)
sandstore_library(apps/search COLD USES apps/common apps/node services/search/files services/search/lifecycle
                  services/search/snapshots net/curl NEEDS search)
sandstore_library(apps/search_readers COLD USES apps/common services/search/readers NEEDS search)
sandstore_library(apps/search_tools COLD USES apps/common services/search/core NEEDS search)
sandstore_library(apps/search_command COLD USES apps/common services/search/indexer NEEDS search)
sandstore_library(apps/sandstore COLD USES apps/cluster apps/fs apps/smoke)

include(scripts/cmake/pages.cmake)

# --- Programs ---------------------------------------------------------------------------------------------------------
include(scripts/cmake/programs.cmake)
sandstore_programs("" SELECTED)
include(scripts/cmake/install-library.cmake)
if(PROJECT_IS_TOP_LEVEL AND NOT SANDSTORE_STATIC)
    include(scripts/cmake/image-program.cmake)
    include(scripts/cmake/install-program.cmake)
endif()
# Unoptimized code spends up to half of its compile time on headers. These are the costliest that many folders include.
# A change to one of them recompiles all cold code, so headers that change often do not belong here.
sandstore_precompile_headers(sandstore_precompiled COLD <condition_variable> <variant> <apps/common/modules.h>
    <client/client.h> <runtime/event_runtime.h>)
if(SANDSTORE_STATIC)
    include(scripts/cmake/packaging-check.cmake)
endif()

if(SANDSTORE_TESTS)
    enable_testing()
    add_subdirectory(tests)
    add_subdirectory(bench)
endif()
