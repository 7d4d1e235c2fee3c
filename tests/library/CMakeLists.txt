# A project of its own, which library_test.py builds against the installed library.
cmake_minimum_required(VERSION 3.25...4.4)
project(library_checks LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
find_package(Sandstore 0.1 REQUIRED)
find_package(Sandstore REQUIRED)  # A project may ask more than once.

add_executable(checks checks.cc)
target_link_libraries(checks PRIVATE Sandstore::client)
target_compile_options(checks PRIVATE -Wall -Wextra -Werror)

# Every installed header of client/ must compile with the installed tree alone.
file(GLOB headers ${Sandstore_INCLUDE_DIR}/client/*.h)
list(TRANSFORM headers PREPEND "SHELL:-include ")
target_compile_options(checks PRIVATE ${headers})
