# packaging_check: an empty static program that includes a header of every third-party library and is linked with all
# of them. The Dockerfile packages it before it compiles Sandstore, so that a missing input fails within seconds.
get_property(headers GLOBAL PROPERTY SANDSTORE_ARCHIVE_HEADERS)
list(APPEND headers boost/version.hpp fmt/core.h gflags/gflags.h google/protobuf/stubs/common.h jemalloc/jemalloc.h
     leveldb/db.h snappy.h spdlog/version.h zlib.h)
if(needs_search)
    list(APPEND headers libstemmer.h rapidjson/rapidjson.h re2/re2.h utf8proc.h zstd.h)
endif()
list(TRANSFORM headers REPLACE ".+" "#include <\\0>\n")
string(CONCAT text "#define FUSE_USE_VERSION 31\n" ${headers} "int main() {}\n")
set(source ${PROJECT_BINARY_DIR}/generated/packaging_check.cc)
file(CONFIGURE OUTPUT ${source} CONTENT "${text}" @ONLY)
add_executable(packaging_check EXCLUDE_FROM_ALL ${source})

get_property(ours GLOBAL PROPERTY SANDSTORE_LIBRARIES)
foreach(library sandstore_messages ${ours})
    get_target_property(theirs ${library} LINK_LIBRARIES)
    list(FILTER theirs EXCLUDE REGEX "^sandstore_")
    target_link_libraries(packaging_check PRIVATE ${theirs})
endforeach()
target_link_libraries(packaging_check PRIVATE ${JEMALLOC_LIBRARY})
# scripts/image-root adds CA certificates only for a program that contains OpenSSL. ISA-L is written in assembly, so
# whether it can be linked depends on the architecture.
target_link_options(packaging_check PRIVATE $<$<BOOL:${needs_openssl}>:-Wl,-u,SSL_new>
                    $<$<BOOL:${needs_curl}>:-Wl,-u,curl_easy_init> -Wl,-u,ec_encode_data_update,-u,crc32_iscsi)
