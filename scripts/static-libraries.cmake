# SANDSTORE_STATIC: what the programs are linked with when everything is to be inside them. Defines the same targets
# that the packages' own files define, so that nothing else in CMakeLists.txt has to know. Static archives come from
# Debian, or from scripts/static-libraries (CMAKE_PREFIX_PATH) where Debian has none.
set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
set(Protobuf_USE_STATIC_LIBS ON)
find_package(Protobuf REQUIRED)
find_package(gflags REQUIRED COMPONENTS static)

# sandstore_archive(<target> <archive> <header>): an imported library.
function(sandstore_archive target archive header)
    string(MAKE_C_IDENTIFIER ${archive} name)
    find_library(${name}_ARCHIVE NAMES ${archive} REQUIRED)
    find_path(${name}_HEADERS NAMES ${header} PATH_SUFFIXES ${ARGN} REQUIRED)
    set_property(GLOBAL APPEND PROPERTY SANDSTORE_ARCHIVE_HEADERS ${header})
    add_library(${target} STATIC IMPORTED)
    set_target_properties(${target} PROPERTIES IMPORTED_LOCATION ${${name}_ARCHIVE})
    if(NOT ${name}_HEADERS STREQUAL "/usr/include")  # To name it again would change the order of searching.
        target_include_directories(${target} SYSTEM INTERFACE ${${name}_HEADERS})
    endif()
endfunction()

sandstore_archive(jsoncpp_lib libjsoncpp.a json/json.h)
sandstore_archive(PkgConfig::LIBEVENT libevent.a event2/event.h)
sandstore_archive(PkgConfig::ISAL libisal.a isa-l/crc.h)
sandstore_archive(PkgConfig::YAML libyaml-cpp.a yaml-cpp/parser.h)
if(needs_fuse)
    sandstore_archive(PkgConfig::FUSE3 libfuse3.a fuse_lowlevel.h fuse3)
endif()
if(needs_openssl)
    sandstore_archive(PkgConfig::OPENSSL libevent_openssl.a event2/bufferevent_ssl.h)
    sandstore_archive(sandstore_libssl libssl.a openssl/ssl.h)
    sandstore_archive(sandstore_libcrypto libcrypto.a openssl/evp.h)
    sandstore_archive(PkgConfig::PUGIXML libpugixml.a pugixml.hpp)
    sandstore_archive(PkgConfig::NGHTTP2 libnghttp2.a nghttp2/nghttp2.h)
    sandstore_archive(PkgConfig::CJOSE libcjose.a cjose/cjose.h)
    sandstore_archive(sandstore_libjansson libjansson.a jansson.h)
    target_link_libraries(PkgConfig::CJOSE INTERFACE sandstore_libjansson sandstore_libcrypto)
    target_link_libraries(sandstore_libssl INTERFACE sandstore_libcrypto)
    target_link_libraries(PkgConfig::OPENSSL INTERFACE sandstore_libssl PkgConfig::LIBEVENT)
endif()
if(needs_search)
    sandstore_archive(PkgConfig::EXPAT libexpat.a expat.h)
    sandstore_archive(PkgConfig::MINIZIP libminizip.a minizip/unzip.h)
    target_link_libraries(PkgConfig::MINIZIP INTERFACE z)
endif()
if(needs_curl)
    if(needs_openssl)
        sandstore_archive(PkgConfig::LIBCURL libcurl.a curl/curl.h)
        target_link_libraries(PkgConfig::LIBCURL INTERFACE PkgConfig::OPENSSL)
    else()
        sandstore_archive(PkgConfig::LIBCURL libcurl-plain.a curl/curl.h)
    endif()
    target_compile_definitions(PkgConfig::LIBCURL INTERFACE CURL_STATICLIB)
endif()

# Debian has no static archive of these two, but all of their code is in the headers.
add_library(spdlog::spdlog INTERFACE IMPORTED)
target_compile_definitions(spdlog::spdlog INTERFACE SPDLOG_FMT_EXTERNAL FMT_HEADER_ONLY)

# Warnings are for the ordinary build: with precompiled headers g++ 12 also doubts the system's.
add_compile_options(-w)
add_link_options(${SANDSTORE_STATIC_LINK_OPTIONS})
# The lean profile is optimized as a whole program, which also folds identical functions of different folders. Code is
# then inlined across layers, so none of it may meet g++ 12's vectorizer (SANDSTORE_COROUTINE_OPTIONS).
if(SELECTED_PROFILE STREQUAL "lean")
    set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
    # With CMake's -flto=auto, the link would start one compiler per CPU, whatever memory is free.
    list(TRANSFORM CMAKE_CXX_COMPILE_OPTIONS_IPO REPLACE "^-flto=auto$" -flto)
    execute_process(COMMAND ${PROJECT_SOURCE_DIR}/scripts/jobs OUTPUT_VARIABLE jobs OUTPUT_STRIP_TRAILING_WHITESPACE
                    COMMAND_ERROR_IS_FATAL ANY)
    add_link_options($<$<CXX_COMPILER_ID:GNU>:-flto=${jobs}>)
    add_compile_options($<$<CXX_COMPILER_ID:GNU>:-fno-tree-vectorize>)
    add_link_options("$<$<CXX_COMPILER_ID:GNU>:-fno-tree-vectorize;-fipa-icf>" -ffunction-sections -fdata-sections)
    # The profile is for search, so only the loops over terms and documents are optimized for speed.
    set(SANDSTORE_FAST_FOLDERS search/aggregations search/analysis search/base search/query search/store)
    set(CMAKE_CXX_FLAGS_RELEASE "-Os -DNDEBUG")
endif()
# What the linker took, and from where: scripts/sbom reads it.
add_link_options(-Wl,-Map=$<TARGET_PROPERTY:NAME>.map)
