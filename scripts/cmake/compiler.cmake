# Compiler and linker options. They apply to this project's targets only, never to a program that uses the library.

# A unit holds many files, so the linker drops unused code by function. This also keeps unselected modules out.
add_compile_options(-ffunction-sections -fdata-sections)
add_link_options(-Wl,--gc-sections)
# No path of the build machine gets into a program.
add_compile_options(-ffile-prefix-map=${PROJECT_BINARY_DIR}=. -ffile-prefix-map=${PROJECT_SOURCE_DIR}=.)

set(SANDSTORE_WARNINGS -Wall -Wextra)
if(PROJECT_IS_TOP_LEVEL)
    list(APPEND SANDSTORE_WARNINGS -Werror)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # -Wrestrict: g++ 12 reports overlaps that cannot happen in inlined std::string code (GCC bug 105329).
    # -Wsubobject-linkage: it takes the files of a unity build for headers.
    list(APPEND SANDSTORE_WARNINGS -Wno-restrict -Wno-subobject-linkage)
    # For the image's size: only loops are aligned, and a function has no cold part with an unwind table of its own.
    add_compile_options(-fno-align-functions -fno-align-jumps -fno-reorder-blocks-and-partition)
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")  # Else a compiler cache takes each precompiled header for another one.
    add_compile_options("SHELL:-Xclang -fno-pch-timestamp")
    # In a unity build, one file's DECLARE of a gflag can follow another file's DEFINE.
    list(APPEND SANDSTORE_WARNINGS -Wno-ignored-attributes)
endif()
if(SANDSTORE_SANITIZE)
    # The checks that they add make g++ 12 doubt the standard library's own code (std::regex).
    add_compile_options(-fsanitize=${SANDSTORE_SANITIZE} -fno-sanitize-recover=all -fno-omit-frame-pointer
                        $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
    add_link_options(-fsanitize=${SANDSTORE_SANITIZE})
endif()

# For code that is not on the path of a request. It is about a third smaller and compiles faster.
set(SANDSTORE_COLD_OPTIONS $<$<CONFIG:Release>:-Os>)

# For the layers that have coroutines. In a loop around co_await, g++ 12's vectorizer can combine values from the
# previous iteration: a function that filled a std::vector returned it empty.
set(SANDSTORE_COROUTINE_OPTIONS $<$<CXX_COMPILER_ID:GNU>:-fno-tree-vectorize>)

# sandstore_header_target(<name> [<definition>...]): a target that only precompiles the message headers.
function(sandstore_header_target name)
    set(source ${PROJECT_BINARY_DIR}/generated/${name}.cc)
    file(CONFIGURE OUTPUT ${source} CONTENT "// A target needs a source file.\n")
    add_library(${name} OBJECT ${source})
    target_link_libraries(${name} PRIVATE sandstore_messages Threads::Threads)
    target_precompile_headers(
        ${name} PRIVATE <algorithm> <functional> <map> <memory> <optional> <string> <string_view> <vector>
        ${PROJECT_BINARY_DIR}/generated/messages/envelope.pb.h)
    target_compile_definitions(${name} PRIVATE ${ARGN})
endfunction()

# sandstore_precompile_headers(<name> [<definition>...]): precompiles the message headers once for all targets that the
# current directory has so far. The definitions are those that some of the targets get from elsewhere, because the
# compiler requires the same ones for the header and its users.
function(sandstore_precompile_headers name)
    get_property(targets DIRECTORY PROPERTY BUILDSYSTEM_TARGETS)
    sandstore_header_target(${name} ${ARGN})
    # A precompiled header imposes its own optimization level on g++, so cold targets need one of their own.
    set(cold ${name}_cold)
    foreach(target ${targets})
        get_target_property(kind ${target} TYPE)
        get_target_property(disabled ${target} DISABLE_PRECOMPILE_HEADERS)
        get_target_property(other ${target} PRECOMPILE_HEADERS_REUSE_FROM)
        if(kind MATCHES "^(STATIC_LIBRARY|OBJECT_LIBRARY|EXECUTABLE)$" AND NOT target STREQUAL "sandstore_messages"
           AND NOT disabled AND NOT other)
            get_target_property(options ${target} COMPILE_OPTIONS)
            if(NOT SANDSTORE_COLD_OPTIONS IN_LIST options)
                target_precompile_headers(${target} REUSE_FROM ${name})
            else()
                if(NOT TARGET ${cold})
                    sandstore_header_target(${cold} ${ARGN})
                    target_compile_options(${cold} PRIVATE ${SANDSTORE_COLD_OPTIONS} ${SANDSTORE_COROUTINE_OPTIONS})
                endif()
                target_precompile_headers(${target} REUSE_FROM ${cold})
            endif()
            target_compile_definitions(${target} PRIVATE ${ARGN})
        endif()
    endforeach()
endfunction()
