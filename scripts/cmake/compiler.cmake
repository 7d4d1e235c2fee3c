# Compiler and linker options. They apply to this project's targets only, never to a program that uses the library.

# A unit holds many files, so the linker drops unused code by function. This also keeps unselected modules out.
add_compile_options(-ffunction-sections -fdata-sections)
add_link_options(-Wl,--gc-sections)
# No path of the build machine gets into a program.
add_compile_options(-ffile-prefix-map=${PROJECT_BINARY_DIR}=. -ffile-prefix-map=${PROJECT_SOURCE_DIR}=.)

set(SANDSTORE_WARNINGS -Wall -Wextra)
if(SANDSTORE_WERROR)
    list(APPEND SANDSTORE_WARNINGS -Werror)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # -Wrestrict: g++ 12 reports overlaps that cannot happen in inlined std::string code (GCC bug 105329).
    # -Wsubobject-linkage: it takes the files of a unity build for headers.
    # -Wdangling-pointer: GCC 16 reports each braced list of objects in a branch of `?:`.
    # -Wdangling-reference: it reports any reference that a function returns when it is given a temporary.
    list(APPEND SANDSTORE_WARNINGS -Wno-restrict -Wno-subobject-linkage -Wno-dangling-pointer -Wno-dangling-reference)
    # For the image's size: only loops are aligned, and a function has no cold part with an unwind table of its own.
    add_compile_options(-fno-align-functions -fno-align-jumps -fno-reorder-blocks-and-partition)
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")  # Else a compiler cache takes each precompiled header for another one.
    add_compile_options("SHELL:-Xclang -fno-pch-timestamp")
    # In a unity build, one file's DECLARE of a gflag can follow another file's DEFINE.
    list(APPEND SANDSTORE_WARNINGS -Wno-ignored-attributes)
    list(APPEND SANDSTORE_WARNINGS -Wthread-safety)  # See runtime/thread_mutex.h.
    if(PROJECT_IS_TOP_LEVEL AND NOT SANDSTORE_STATIC)  # The tests link about 60 programs, and lld is much faster.
        include(CheckLinkerFlag)
        check_linker_flag(CXX -fuse-ld=lld has_lld)
        add_link_options($<$<BOOL:${has_lld}>:-fuse-ld=lld>)
    endif()
endif()
# Designated initializers leave out the members that keep their defaults.
list(APPEND SANDSTORE_WARNINGS -Wno-missing-field-initializers)
if(SANDSTORE_SANITIZE)
    # The checks that they add make g++ 12 doubt the standard library's own code (std::regex).
    add_compile_options(-fsanitize=${SANDSTORE_SANITIZE} -fno-sanitize-recover=all -fno-omit-frame-pointer
                        $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
    add_link_options(-fsanitize=${SANDSTORE_SANITIZE})
endif()

# Cold code is not on the path of a request. Without optimization it compiles about three times as fast; optimized for
# size, it is about a third smaller than with -O2.
if(SANDSTORE_SANITIZE)
    set(SANDSTORE_COLD_OPTIONS $<$<CONFIG:Debug>:-O0>)
elseif(SANDSTORE_BUILD STREQUAL "full")
    set(SANDSTORE_COLD_OPTIONS $<$<CONFIG:Release>:-Os>)
elseif(SANDSTORE_BUILD MATCHES "^(default|dev)$")
    set(SANDSTORE_COLD_OPTIONS $<$<CONFIG:Release>:-O0>)
else()
    set(given ${SANDSTORE_BUILD})
    unset(SANDSTORE_BUILD CACHE)
    message(FATAL_ERROR "SANDSTORE_BUILD is \"${given}\"; expected default, dev or full")
endif()
if(SANDSTORE_BUILD STREQUAL "dev")
    set(CMAKE_CXX_FLAGS_RELEASE "-O0 -DNDEBUG")
    string(REPLACE -O1 -O0 CMAKE_CXX_FLAGS_DEBUG "${CMAKE_CXX_FLAGS_DEBUG}")  # The presets with sanitizers.
endif()
if(SANDSTORE_BUILD STREQUAL "dev" OR SANDSTORE_SANITIZE)
    # The simulator's tests then need no second copy of the actors. Only a test can switch an injected bug on.
    add_compile_definitions(SANDSTORE_PLANTED_FAULTS)
    set(libraries_have_injected_bugs TRUE)
endif()

# Outside the search engine's inner loops, clang's default inlining costs a sixth of the compile time and adds code,
# while a request's time goes to system calls, checksums and copies.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND (CMAKE_BUILD_TYPE STREQUAL "Release" OR SANDSTORE_SANITIZE))
    set(SANDSTORE_INLINING_OPTIONS "SHELL:-mllvm -inline-threshold=60" "SHELL:-mllvm -inlinehint-threshold=100")
endif()

# For the layers that have coroutines. In a loop around co_await, g++ 12's vectorizer can combine values from the
# previous iteration: a function that filled a std::vector returned it empty.
set(SANDSTORE_COROUTINE_OPTIONS $<$<CXX_COMPILER_ID:GNU>:-fno-tree-vectorize>)
