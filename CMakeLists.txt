cmake_minimum_required(VERSION 3.25)
# -DSANDSTORE_<name> that are no build options; what stands neither here nor in scripts/profiles.txt is refused.
set(SANDSTORE_OTHER_SETTINGS_LIST SANDSTORE_SANITIZE SANDSTORE_TESTS SANDSTORE_COMMIT SANDSTORE_STATIC)
include(scripts/build-profile.cmake)
project(sandstore VERSION 0.1.0 LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE Release)
endif()
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
set(SANDSTORE_SANITIZE "" CACHE STRING "Sanitizers to compile with: address,undefined or thread; empty: none")
option(SANDSTORE_STATIC "Programs that need no library at run time (docs/images.md)" OFF)
option(SANDSTORE_TESTS "Build the tests and benchmarks" ON)

find_package(Threads REQUIRED)
if(SANDSTORE_TESTS OR SELECTED_PARTS MATCHES "curl")  # The tests try all modules.
    set(needs_curl TRUE)
endif()
if(SANDSTORE_TESTS OR SELECTED_PARTS MATCHES "fuse")
    set(needs_fuse TRUE)
endif()
if(SANDSTORE_TESTS OR SELECTED_PARTS MATCHES "openssl")
    set(needs_openssl TRUE)
endif()
if(SANDSTORE_STATIC)
    include(scripts/static-libraries.cmake)
else()
    find_package(Protobuf REQUIRED)
    find_package(gflags REQUIRED)
    find_package(spdlog REQUIRED)
    find_package(jsoncpp REQUIRED)
    find_package(PkgConfig REQUIRED)
    pkg_check_modules(LIBEVENT REQUIRED IMPORTED_TARGET libevent)
    pkg_check_modules(ISAL REQUIRED IMPORTED_TARGET libisal)
    if(needs_fuse)
        pkg_check_modules(FUSE3 REQUIRED IMPORTED_TARGET fuse3)
    endif()
    if(needs_curl)
        pkg_check_modules(LIBCURL REQUIRED IMPORTED_TARGET libcurl)
    endif()
    if(needs_openssl)
        pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET libevent_openssl openssl)
        pkg_check_modules(PUGIXML REQUIRED IMPORTED_TARGET pugixml)
    endif()
endif()

# Version and commit: from git where there is one, else given (the image build has no .git).
set(SANDSTORE_COMMIT "" CACHE STRING "Commit to report; empty: ask git")
if(SANDSTORE_COMMIT STREQUAL "")
    execute_process(COMMAND git -C ${CMAKE_SOURCE_DIR} rev-parse --short=12 HEAD
                    OUTPUT_VARIABLE SANDSTORE_COMMIT OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()

# --- Generated protobuf code: its own library, with our warnings off --------------------------------------------------
file(GLOB MESSAGE_PROTOS CONFIGURE_DEPENDS messages/*.proto)
add_library(sandstore_messages STATIC ${MESSAGE_PROTOS})
target_include_directories(sandstore_messages SYSTEM PUBLIC ${CMAKE_BINARY_DIR}/generated)
target_link_libraries(sandstore_messages PUBLIC protobuf::libprotobuf)
file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/generated)
protobuf_generate(TARGET sandstore_messages LANGUAGE cpp IMPORT_DIRS ${CMAKE_SOURCE_DIR}
                  PROTOC_OUT_DIR ${CMAKE_BINARY_DIR}/generated)

# --- Our own code -----------------------------------------------------------------------------------------------------
add_library(sandstore_options INTERFACE)
target_include_directories(sandstore_options INTERFACE ${CMAKE_SOURCE_DIR})
# g++ 12 reports overlaps that cannot happen in inlined std::string code (GCC bug 105329).
target_compile_options(sandstore_options INTERFACE -Wall -Wextra -Werror $<$<CXX_COMPILER_ID:GNU>:-Wno-restrict>)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")  # Else a compiler cache takes each precompiled header for another one.
    target_compile_options(sandstore_options INTERFACE "SHELL:-Xclang -fno-pch-timestamp")
endif()
if(SANDSTORE_SANITIZE)
    # The checks that they add make g++ 12 doubt the standard library's own code (std::regex).
    add_compile_options(-fsanitize=${SANDSTORE_SANITIZE} -fno-sanitize-recover=all -fno-omit-frame-pointer
                        $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
    add_link_options(-fsanitize=${SANDSTORE_SANITIZE})
endif()

# sandstore_layer(<name> <folder>... LINK <target>... EXCEPT <file>...): one library of all .cc files in the folders.
function(sandstore_layer name)
    cmake_parse_arguments(ARG "" "" "LINK;EXCEPT" ${ARGN})
    set(sources)
    foreach(folder ${ARG_UNPARSED_ARGUMENTS})
        file(GLOB found CONFIGURE_DEPENDS ${folder}/*.cc)
        list(APPEND sources ${found})
    endforeach()
    foreach(file ${ARG_EXCEPT})
        list(REMOVE_ITEM sources ${CMAKE_SOURCE_DIR}/${file})
    endforeach()
    if(NOT sources)
        return()
    endif()
    add_library(sandstore_${name} STATIC ${sources})
    target_link_libraries(sandstore_${name} PUBLIC ${ARG_LINK} sandstore_options)
endfunction()

sandstore_layer(runtime runtime LINK sandstore_messages PkgConfig::ISAL PkgConfig::LIBEVENT spdlog::spdlog gflags
                Threads::Threads)
if(TARGET sandstore_runtime)
    # Only this file knows the commit, so that a new commit does not rebuild everything.
    set_source_files_properties(
        runtime/version.cc PROPERTIES COMPILE_DEFINITIONS
        "SANDSTORE_VERSION=\"${PROJECT_VERSION}\";SANDSTORE_COMMIT=\"${SANDSTORE_COMMIT}\"")
endif()
set(kernel_door net/fuse/kernel_door.cc net/fuse/kernel_calls.cc net/fuse/kernel_answers.cc)
set(tls net/tls/tls.cc net/tls/tls_channel.cc)
set(http_door net/http_stream/http_door.cc net/http_stream/request_parser.cc)
sandstore_layer(net net EXCEPT net/curl/http_client.cc ${kernel_door} ${tls} ${http_door}
                LINK sandstore_runtime PkgConfig::LIBEVENT)
sandstore_layer(status services/status LINK sandstore_net jsoncpp_lib)
if(TARGET PkgConfig::FUSE3)
    add_library(sandstore_kernel_door STATIC ${kernel_door})
    target_link_libraries(sandstore_kernel_door PUBLIC sandstore_net PkgConfig::FUSE3)
endif()
if(TARGET PkgConfig::LIBCURL)
    add_library(sandstore_http_client STATIC net/curl/http_client.cc)
    target_link_libraries(sandstore_http_client PUBLIC sandstore_net PkgConfig::LIBCURL)
endif()
if(TARGET PkgConfig::OPENSSL)  # Nothing else may ask OpenSSL for anything: TLS=off is to be without it.
    set(SANDSTORE_CLIENT_SECURITY ${CMAKE_SOURCE_DIR}/apps/modules/security_flags.cc
                                  ${CMAKE_SOURCE_DIR}/apps/modules/key_flags.cc)
    set(keys services/crypto/crypto.cc services/crypto/cluster_key.cc)  # Clients need them, too.
    sandstore_layer(tls apps/security EXCEPT apps/access/cert_command.cc apps/modules/security_flags.cc
                    apps/modules/key_flags.cc apps/modules/encryption_flags.cc
                    LINK sandstore_net sandstore_json PkgConfig::OPENSSL)
    target_sources(sandstore_tls PRIVATE ${tls} ${keys})
    sandstore_layer(gates services/access EXCEPT ${keys}
                    LINK sandstore_tls sandstore_access sandstore_status sandstore_fs)
    sandstore_layer(s3 services/s3 services/s3/protocol LINK sandstore_objects sandstore_gates PkgConfig::PUGIXML)
    target_sources(sandstore_s3 PRIVATE ${http_door})
    sandstore_layer(api services/api LINK sandstore_s3)
endif()
if(TARGET sandstore_status)
    # The status page becomes part of the binary.
    set(page_folder ${CMAKE_SOURCE_DIR}/services/status/page)
    set(page_source ${CMAKE_BINARY_DIR}/generated/page_files.cc)
    add_custom_command(OUTPUT ${page_source}
                       COMMAND ${CMAKE_COMMAND} -DOUTPUT=${page_source} -DFOLDER=${page_folder}
                               -P ${page_folder}/embed.cmake
                       DEPENDS ${page_folder}/embed.cmake ${page_folder}/page.html ${page_folder}/page.css
                               ${page_folder}/page.js ${page_folder}/buckets.js services/api/openapi.json
                       COMMENT "The status page")
    target_sources(sandstore_status PRIVATE ${page_source})
endif()
set(json_files runtime/json/base64.cc runtime/json/strict_json.cc)  # For layers that know nothing of clusters, too.
add_library(sandstore_json STATIC ${json_files})
target_link_libraries(sandstore_json PUBLIC sandstore_runtime jsoncpp_lib)
sandstore_layer(table actors/table actors/objects LINK sandstore_state)
foreach(part raft log state placement fs chunk stripe cluster groups mount access)
    sandstore_layer(${part} actors/${part} EXCEPT ${json_files} LINK sandstore_runtime)
endforeach()
if(TARGET sandstore_access)
    target_link_libraries(sandstore_access PUBLIC sandstore_json)
endif()
if(TARGET sandstore_chunk)  # Whose disks these are, the node's identity says.
    target_link_libraries(sandstore_chunk PUBLIC sandstore_cluster)
endif()
if(TARGET sandstore_cluster)
    target_link_libraries(sandstore_cluster PUBLIC sandstore_log sandstore_raft sandstore_json)
endif()
foreach(part raft state)  # Both read the log's record format.
    if(TARGET sandstore_${part})
        target_link_libraries(sandstore_${part} PUBLIC sandstore_log)
    endif()
endforeach()
if(TARGET sandstore_fs)
    target_link_libraries(sandstore_fs PUBLIC sandstore_state sandstore_table sandstore_placement)
endif()
if(TARGET sandstore_groups)
    target_link_libraries(sandstore_groups PUBLIC sandstore_fs sandstore_log sandstore_raft)
endif()
if(TARGET sandstore_stripe)
    target_link_libraries(sandstore_stripe PUBLIC sandstore_fs sandstore_chunk)
endif()
target_link_libraries(sandstore_mount PUBLIC sandstore_table)
sandstore_layer(objects services/objects LINK sandstore_table sandstore_access)
sandstore_layer(client client LINK sandstore_net sandstore_fs sandstore_chunk)

# --- Programs: what all of them share, one object for each value of each option, and main() ---------------------------
# Libraries, from which the linker takes what a program refers to: a command or an actor that no module of a build names
# is not in its binary.
sandstore_layer(apps_common apps/common apps/terminal apps/operator apps/node apps/smoke apps/backup apps/doctor
                apps/fsck apps/sync
                EXCEPT apps/smoke/main.cc
                LINK sandstore_client sandstore_status sandstore_raft sandstore_log sandstore_fs sandstore_chunk
                     sandstore_stripe sandstore_cluster sandstore_groups sandstore_objects)
target_sources(sandstore_apps_common PRIVATE apps/common/modules.cc)
if(TARGET sandstore_kernel_door)
    sandstore_layer(mounting apps/mount LINK sandstore_apps_common sandstore_mount sandstore_kernel_door)
endif()
sandstore_layer(commands apps/sandstore EXCEPT apps/sandstore/main.cc LINK sandstore_apps_common sandstore_access)
if(TARGET sandstore_tls)
    sandstore_layer(security_commands apps/access apps/s3 LINK sandstore_commands sandstore_api)
    target_sources(sandstore_security_commands PRIVATE apps/access/cert_command.cc)
endif()

foreach(choice ${SANDSTORE_VALUES})
    string(REGEX MATCH "^(.*)=(.*)$" choice ${choice})
    string(TOLOWER "${CMAKE_MATCH_1}_${CMAKE_MATCH_2}" module)
    set(is_selected FALSE)
    if("${SELECTED_${CMAKE_MATCH_1}}" STREQUAL CMAKE_MATCH_2)
        set(is_selected TRUE)
    endif()
    if(CMAKE_MATCH_1 STREQUAL "PROFILE" OR NOT (SANDSTORE_TESTS OR is_selected))  # Tests try all of them.
        continue()
    endif()
    add_library(sandstore_${module} OBJECT apps/modules/${module}.cc)
    target_link_libraries(sandstore_${module} PUBLIC sandstore_commands)
    if(module STREQUAL "mount_fuse")
        target_link_libraries(sandstore_${module} PUBLIC sandstore_mounting)
    endif()
    if(module STREQUAL "tls_on")
        target_sources(sandstore_${module} PRIVATE ${SANDSTORE_CLIENT_SECURITY} apps/modules/encryption_flags.cc)
        target_link_libraries(sandstore_${module} PUBLIC sandstore_security_commands)
    endif()
    if(module STREQUAL "discovery_etcd")
        target_link_libraries(sandstore_${module} PUBLIC sandstore_http_client)
    endif()
endforeach()

# sandstore_program(<target> <folder> <prefix> <option>...): apps/<folder>/main.cc with the modules that
# sandstore_resolve() put under the prefix, and what runtime/version.h says about them.
function(sandstore_program target folder prefix)
    add_executable(${target} ${CMAKE_SOURCE_DIR}/apps/${folder}/main.cc)
    foreach(option ${ARGN})
        string(TOLOWER "${option}_${${prefix}_${option}}" module)
        target_link_libraries(${target} PRIVATE sandstore_${module})
    endforeach()
    target_link_libraries(${target} PRIVATE sandstore_commands)
    set(build "${${prefix}_BUILD}")
    set(facts)
    foreach(option ${SANDSTORE_CHOICES})
        if(NOT option STREQUAL "PROFILE")
            string(APPEND facts "        {\"${option}\", \"${${prefix}_${option}}\"},\n")
        endif()
    endforeach()
    file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/build_facts/${target}.cc @ONLY CONTENT [[
#include "runtime/version.h"

namespace sandstore {

std::string build_profile() {
    return "@build@";
}

std::vector<std::pair<std::string, std::string>> build_modules() {
    return {
@facts@    };
}

}  // namespace sandstore
]])
    target_sources(${target} PRIVATE ${CMAKE_BINARY_DIR}/generated/build_facts/${target}.cc)
endfunction()

# Both binaries of a build. The smoke check is a client: it has nothing but the way to speak to a node.
function(sandstore_programs suffix prefix)
    set(options ${SANDSTORE_CHOICES})
    list(REMOVE_ITEM options PROFILE)
    sandstore_program(sandstore${suffix} sandstore ${prefix} ${options})
    sandstore_program(smoke${suffix} smoke ${prefix} COMMUNICATOR)
    if("${${prefix}_TLS}" STREQUAL "on")
        target_sources(smoke${suffix} PRIVATE ${SANDSTORE_CLIENT_SECURITY})
        target_link_libraries(smoke${suffix} PRIVATE sandstore_tls)
    endif()
endfunction()
sandstore_programs("" SELECTED)

# Most of the time that a file takes to compile goes into reading the headers of the messages: they are read once for
# all targets of a folder that are there when this is called. sandstore_precompile_headers(<name> [<definition>...]);
# the definitions are those that some of the targets get from elsewhere: the compiler wants the same for all.
function(sandstore_precompile_headers name)
    set(source ${CMAKE_BINARY_DIR}/generated/${name}.cc)
    file(CONFIGURE OUTPUT ${source} CONTENT "// Only so that there is something to compile.\n")
    get_property(targets DIRECTORY PROPERTY BUILDSYSTEM_TARGETS)
    add_library(${name} OBJECT ${source})
    target_link_libraries(${name} PRIVATE sandstore_messages sandstore_options Threads::Threads)
    target_precompile_headers(
        ${name} PRIVATE <algorithm> <functional> <map> <memory> <optional> <string> <string_view> <vector>
        ${CMAKE_BINARY_DIR}/generated/messages/envelope.pb.h)
    target_compile_definitions(${name} PRIVATE ${ARGN})
    foreach(target ${targets})
        get_target_property(kind ${target} TYPE)
        get_target_property(alone ${target} DISABLE_PRECOMPILE_HEADERS)
        get_target_property(other ${target} PRECOMPILE_HEADERS_REUSE_FROM)
        if(kind MATCHES "^(STATIC_LIBRARY|OBJECT_LIBRARY|EXECUTABLE)$" AND NOT target STREQUAL "sandstore_messages"
           AND NOT alone AND NOT other)
            target_precompile_headers(${target} REUSE_FROM ${name})
            target_compile_definitions(${target} PRIVATE ${ARGN})
        endif()
    endforeach()
endfunction()
sandstore_precompile_headers(sandstore_precompiled)
if(SANDSTORE_TESTS)
    enable_testing()
    add_subdirectory(tests)
    if(EXISTS ${CMAKE_SOURCE_DIR}/bench/CMakeLists.txt)
        add_subdirectory(bench)
    endif()
endif()
