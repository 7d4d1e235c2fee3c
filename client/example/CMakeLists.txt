# A project that uses Sandstore's client library. Copy this folder anywhere and configure it in one of two ways:
#   cmake -S . -B build -DCMAKE_PREFIX_PATH=PREFIX    uses the library that is installed under PREFIX
#   cmake -S . -B build -DSANDSTORE_GIT_URL=URL       fetches Sandstore and compiles the library
cmake_minimum_required(VERSION 3.25...4.4)
project(sandstore_example LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # There are none, and with clang the scan needs a further package.

set(SANDSTORE_GIT_URL "" CACHE STRING "Git repository to fetch Sandstore from; empty: use the installed library")
set(SANDSTORE_GIT_TAG HEAD CACHE STRING "Branch, tag or commit to fetch")

if(SANDSTORE_GIT_URL)
    include(FetchContent)
    FetchContent_Declare(Sandstore GIT_REPOSITORY ${SANDSTORE_GIT_URL} GIT_TAG ${SANDSTORE_GIT_TAG})
    FetchContent_MakeAvailable(Sandstore)
else()
    find_package(Sandstore REQUIRED)
endif()

add_executable(example main.cc)
target_link_libraries(example PRIVATE Sandstore::client)
