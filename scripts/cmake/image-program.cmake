# sandstore_image: the static program for packages and for the tests' image, linked from the objects of this build.
# scripts/static-program puts the static libraries into libraries/ and builds this target.
set(libraries ${PROJECT_BINARY_DIR}/libraries)

sandstore_modules_of(modules SELECTED ${SANDSTORE_MODULE_OPTIONS})
sandstore_hot_objects(hot_objects sandstore_main ${modules})
add_executable(sandstore_image EXCLUDE_FROM_ALL ${hot_objects} apps/modules/static_name_lookup.cc)
# These two files depend on which build of spdlog and ISA-L they are linked with. They replace the libraries' objects.
target_sources(sandstore_image PRIVATE runtime/logging.cc actors/stripe/erasure_code.cc)
foreach(objects sandstore_main build_facts ${modules})
    target_sources(sandstore_image PRIVATE $<TARGET_OBJECTS:${objects}>)
endforeach()
target_include_directories(sandstore_image SYSTEM PRIVATE ${libraries}/include)
target_compile_definitions(sandstore_image PRIVATE SPDLOG_FMT_EXTERNAL FMT_HEADER_ONLY)
target_compile_options(sandstore_image PRIVATE -w -I${PROJECT_SOURCE_DIR} -isystem${PROJECT_BINARY_DIR}/generated)
set_target_properties(sandstore_image PROPERTIES DISABLE_PRECOMPILE_HEADERS ON OUTPUT_NAME sandstore
                      RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/image)

# Archives are named by file, because their targets would bring in the shared libraries.
get_property(ours GLOBAL PROPERTY SANDSTORE_LIBRARIES)
list(APPEND ours sandstore_no_tls_flags sandstore_messages)
add_dependencies(sandstore_image ${ours})
list(TRANSFORM ours REPLACE ".+" "$<TARGET_FILE:\\0>")
set(theirs ${libraries}/lib/libjsoncpp.a ${libraries}/lib/libisal.a ${libraries}/lib/libyaml-cpp.a -lprotobuf
           -lgflags -levent -lz -lleveldb -lsnappy -ljemalloc_pic)
if(SELECTED_PARTS MATCHES "search")
    pkg_check_modules(RE2 QUIET re2)  # Newer versions need Abseil.
    list(APPEND theirs -lre2 ${RE2_STATIC_LIBRARIES} -lstemmer -lutf8proc -lzstd -lexpat -lminizip)
endif()
if(SELECTED_PARTS MATCHES "fuse")
    list(APPEND theirs -lfuse3)
endif()
if(SELECTED_PARTS MATCHES "openssl")
    list(APPEND theirs ${libraries}/lib/libcurl.a ${libraries}/lib/libpugixml.a -lcjose -ljansson -lnghttp2
         ${OPENSSL_STATIC_LIBRARIES})
else()
    list(APPEND theirs ${libraries}/lib/libcurl-plain.a)
endif()
target_link_libraries(sandstore_image PRIVATE -Wl,--start-group ${ours} ${theirs} -Wl,--end-group)
# scripts/sbom reads the map in the format of GNU ld.
target_link_options(sandstore_image PRIVATE ${SANDSTORE_STATIC_LINK_OPTIONS} -fuse-ld=bfd -Wl,-Map=image/sandstore.map)
