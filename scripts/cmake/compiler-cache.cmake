# Compiles through ccache if it is installed, unless an enclosing project or CMAKE_CXX_COMPILER_LAUNCHER decides.
find_program(ccache ccache NO_CACHE)
if(ccache AND PROJECT_IS_TOP_LEVEL AND NOT DEFINED CMAKE_CXX_COMPILER_LAUNCHER AND CMAKE_GENERATOR STREQUAL "Ninja")
    set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_CURRENT_LIST_DIR}/cached-compiler ${PROJECT_SOURCE_DIR}
                                    ${PROJECT_BINARY_DIR})
endif()
