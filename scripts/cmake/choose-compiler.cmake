# Prefers clang 16 or later, which compiles this project in about half the time of GCC 16, and uses the distribution's
# standard library, as the packages and images must. Include it before project().
# CXX, CMAKE_CXX_COMPILER, a toolchain file and an enclosing project all take precedence.
if(DEFINED ENV{CXX} OR CMAKE_CXX_COMPILER OR CMAKE_TOOLCHAIN_FILE
   OR NOT CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
    return()
endif()

function(sandstore_check_clang result program)
    execute_process(COMMAND ${program} -dumpversion OUTPUT_VARIABLE version ERROR_QUIET)
    if(NOT version VERSION_GREATER_EQUAL 16)
        set(${result} FALSE PARENT_SCOPE)
    endif()
endfunction()

find_program(clang NAMES clang++-16 clang++ VALIDATOR sandstore_check_clang NO_CACHE)
if(clang)
    set(CMAKE_CXX_COMPILER ${clang})
endif()
