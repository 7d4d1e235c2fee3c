# Precompiled headers. A compiler accepts one only at the optimization level at which it was made, so optimized code,
# cold code and tests each have their own.
set(SANDSTORE_STANDARD_HEADERS <algorithm> <array> <charconv> <cstring> <deque> <functional> <map> <memory> <optional>
    <set> <span> <stdexcept> <string> <string_view> <unordered_map> <utility> <vector>)
set(SANDSTORE_RUNTIME_HEADERS actor check message_of metrics task)
list(TRANSFORM SANDSTORE_RUNTIME_HEADERS REPLACE ".+" "<runtime/\\0.h>")  # An absolute path would defeat the cache.
set(SANDSTORE_COMMON_HEADERS ${SANDSTORE_STANDARD_HEADERS} <chrono> <filesystem> <gflags/gflags.h> <json/json.h>
    ${SANDSTORE_RUNTIME_HEADERS})

# sandstore_remove_stale_header(<name>): deletes the target's precompiled header if a package upgrade has changed one
# of its files. dpkg keeps the package's own, older file times, so Ninja sees no change, but clang refuses the header.
function(sandstore_remove_stale_header name)
    set(header ${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${name}.dir/cmake_pch.hxx.pch)
    if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND EXISTS ${header})
        execute_process(COMMAND ${CMAKE_CXX_COMPILER} -cc1 -std=c++2b -verify-pch -x c++ ${header}
                        WORKING_DIRECTORY ${CMAKE_BINARY_DIR} OUTPUT_QUIET ERROR_VARIABLE errors)
        if(errors MATCHES "has been modified since")
            file(REMOVE ${header})
        endif()
    endif()
endfunction()

# sandstore_header_target(<name> HEADERS <header>... [LINK <target>...] [DEFINE <definition>...]): a target that only
# precompiles the headers.
function(sandstore_header_target name)
    cmake_parse_arguments(ARG "" "" "HEADERS;LINK;DEFINE" ${ARGN})
    set(source ${PROJECT_BINARY_DIR}/generated/${name}.cc)
    file(CONFIGURE OUTPUT ${source} CONTENT "// A target needs a source file.\n")
    add_library(${name} OBJECT ${source})
    target_link_libraries(${name} PRIVATE Threads::Threads ${ARG_LINK})
    target_precompile_headers(${name} PRIVATE ${ARG_HEADERS})
    target_compile_definitions(${name} PRIVATE ${ARG_DEFINE})
    set_target_properties(${name} PROPERTIES SANDSTORE_HEADER_TARGET ON)
    sandstore_remove_stale_header(${name})
endfunction()

# sandstore_precompile_headers(<name> [HEADERS <header>...] [COLD <header>...] [DEFINE <definition>...]): precompiles
# the common headers and the given ones for all targets that the current directory has so far, and the COLD ones only
# for cold code. The definitions are those that some of the targets get from elsewhere, because the compiler requires
# the same ones for the header and its users.
function(sandstore_precompile_headers name)
    cmake_parse_arguments(ARG "" "" "HEADERS;COLD;DEFINE" ${ARGN})
    set(contents HEADERS ${SANDSTORE_COMMON_HEADERS} ${ARG_HEADERS} LINK sandstore_message_interface jsoncpp_lib gflags
        DEFINE ${ARG_DEFINE})
    get_property(targets DIRECTORY PROPERTY BUILDSYSTEM_TARGETS)
    sandstore_header_target(${name} ${contents})
    foreach(target ${targets})
        get_target_property(kind ${target} TYPE)
        if(NOT kind MATCHES "^(STATIC_LIBRARY|OBJECT_LIBRARY|EXECUTABLE)$")
            continue()
        endif()
        get_target_property(disabled ${target} DISABLE_PRECOMPILE_HEADERS)
        get_target_property(other ${target} PRECOMPILE_HEADERS_REUSE_FROM)
        get_target_property(is_header ${target} SANDSTORE_HEADER_TARGET)
        if(disabled OR other OR is_header)
            continue()
        endif()
        get_target_property(options ${target} COMPILE_OPTIONS)
        set(header ${name})
        set(sanitizers)
        if(SANDSTORE_SANITIZED_FOLDERS AND options MATCHES "-fsanitize=")
            set(header ${name}_sanitized)
            set(sanitizers ${SANDSTORE_FOLDER_SANITIZERS})
        elseif(SANDSTORE_COLD_OPTIONS IN_LIST options AND NOT SANDSTORE_BUILD STREQUAL "dev")
            set(header ${name}_cold)
        endif()
        if(NOT TARGET ${header})
            sandstore_header_target(${header} ${contents} HEADERS ${ARG_COLD})
            target_compile_options(${header} PRIVATE ${SANDSTORE_COLD_OPTIONS} ${SANDSTORE_COROUTINE_OPTIONS}
                                   ${sanitizers})
        endif()
        sandstore_reuse_headers(${target} ${header})
        target_compile_definitions(${target} PRIVATE ${ARG_DEFINE})
    endforeach()
endfunction()

# sandstore_reuse_headers(<target> <header target>): compiles the target with a header that has the common headers.
function(sandstore_reuse_headers target header)
    target_precompile_headers(${target} REUSE_FROM ${header})
    target_include_directories(${target} SYSTEM PRIVATE $<TARGET_PROPERTY:jsoncpp_lib,INTERFACE_INCLUDE_DIRECTORIES>)
    # g++ refuses the header for a target that lacks one of its definitions.
    target_compile_definitions(${target} PRIVATE $<TARGET_PROPERTY:gflags,INTERFACE_COMPILE_DEFINITIONS>)
endfunction()
