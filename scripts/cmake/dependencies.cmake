# Finds the third-party libraries. needs_curl, needs_fuse and needs_openssl say which optional ones this build uses.
find_package(Threads REQUIRED)
foreach(part curl fuse openssl)
    if(SANDSTORE_TESTS OR SELECTED_PARTS MATCHES "${part}")  # The tests try all modules.
        set(needs_${part} TRUE)
    else()
        set(needs_${part} FALSE)
    endif()
endforeach()

# Addresses stay randomized in a static program (static-pie).
set(SANDSTORE_STATIC_LINK_OPTIONS -w -static-pie -Wl,-z,relro,-z,now)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")  # The linker supports this for no other architecture.
    list(APPEND SANDSTORE_STATIC_LINK_OPTIONS -Wl,-z,pack-relative-relocs)
endif()
if(SANDSTORE_STATIC)
    include(${PROJECT_SOURCE_DIR}/scripts/static-libraries.cmake)
    return()
endif()

find_package(Protobuf REQUIRED)
find_package(gflags REQUIRED)
find_package(spdlog REQUIRED)
if(NOT TARGET jsoncpp_lib)  # Its package file fails when it is read twice, and an enclosing project may have read it.
    find_package(jsoncpp REQUIRED)
endif()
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
