# Finds the third-party libraries. needs_<part> says whether this build uses the optional ones of that part.
# Those of the search engine are in search-engine.cmake.
find_package(Threads REQUIRED)
foreach(part curl fuse openssl search)
    if(SANDSTORE_TESTS OR SELECTED_PARTS MATCHES "${part}")  # The tests try all modules.
        set(needs_${part} TRUE)
    else()
        set(needs_${part} FALSE)
    endif()
endforeach()

# Addresses stay randomized in a static program (static-pie).
set(SANDSTORE_STATIC_LINK_OPTIONS -w -static-pie -Wl,-z,relro,-z,now
                                  -Wl,-T,${PROJECT_SOURCE_DIR}/scripts/cmake/static-program.ld)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")  # The linker supports this for no other architecture.
    list(APPEND SANDSTORE_STATIC_LINK_OPTIONS -Wl,-z,pack-relative-relocs)
endif()
if(SANDSTORE_CLIENT_ONLY)
    set(needs_curl FALSE)
    set(needs_fuse FALSE)
endif()
if(SANDSTORE_STATIC)
    include(${PROJECT_SOURCE_DIR}/scripts/static-libraries.cmake)
    return()
endif()

find_package(Protobuf REQUIRED)
find_package(gflags REQUIRED)
find_package(spdlog REQUIRED)
if(NOT TARGET jsoncpp_lib)  # Its package file fails when it is read twice, and an enclosing project may have read it.
    block(SCOPE_FOR VARIABLES)
        set(CMAKE_POLICY_VERSION_MINIMUM 3.10)  # That file asks for a version that CMake 4 refuses.
        find_package(jsoncpp REQUIRED)
    endblock()
endif()
find_package(PkgConfig REQUIRED)
pkg_check_modules(LIBEVENT REQUIRED IMPORTED_TARGET libevent)
pkg_check_modules(ISAL REQUIRED IMPORTED_TARGET libisal)
if(NOT SANDSTORE_CLIENT_ONLY)
    pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-cpp)
endif()
if(needs_fuse)
    pkg_check_modules(FUSE3 REQUIRED IMPORTED_TARGET fuse3)
    if(FUSE3_VERSION VERSION_LESS 3.14)  # Older ones lack fuse_lowlevel_notify_expire_entry().
        message(FATAL_ERROR "Mounts need libfuse 3.14 or later, but ${FUSE3_VERSION} is installed. Upgrade it, or "
                            "build without mounts and tests: -DSANDSTORE_MOUNT=none -DSANDSTORE_TESTS=OFF")
    endif()
endif()
if(needs_curl)
    pkg_check_modules(LIBCURL REQUIRED IMPORTED_TARGET libcurl)
endif()
if(needs_openssl)
    pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET libevent_openssl openssl)
endif()
if(needs_openssl AND NOT SANDSTORE_CLIENT_ONLY)
    pkg_check_modules(PUGIXML REQUIRED IMPORTED_TARGET pugixml)
    pkg_check_modules(CJOSE REQUIRED IMPORTED_TARGET cjose)
    pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
endif()
if(needs_search AND NOT SANDSTORE_CLIENT_ONLY)
    pkg_check_modules(EXPAT REQUIRED IMPORTED_TARGET expat)
    pkg_check_modules(MINIZIP REQUIRED IMPORTED_TARGET minizip)
endif()
