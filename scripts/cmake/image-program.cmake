# sandstore_image: the static program of the container image, linked from the objects of this build, so that the gate
# compiles the product once. `scripts/image link` puts the static libraries into libraries/ and builds this target.
set(libraries ${PROJECT_BINARY_DIR}/libraries)

# These two files depend on which build of spdlog and ISA-L they are linked with. They replace the libraries' objects.
sandstore_modules_of(modules SELECTED ${SANDSTORE_MODULE_OPTIONS})
add_executable(sandstore_image EXCLUDE_FROM_ALL runtime/logging.cc actors/stripe/erasure_code.cc)
foreach(objects string_instances sandstore_main build_facts ${modules})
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
           -lgflags -levent -lz)
if(SELECTED_PARTS MATCHES "search")
    list(APPEND theirs -lre2 -lstemmer -lutf8proc -lzstd)
endif()
if(SELECTED_PARTS MATCHES "fuse")
    list(APPEND theirs -lfuse3)
endif()
if(SELECTED_PARTS MATCHES "openssl")
    list(APPEND theirs ${libraries}/lib/libcurl.a ${libraries}/lib/libpugixml.a -levent_openssl -lssl -lcrypto)
else()
    list(APPEND theirs ${libraries}/lib/libcurl-plain.a)
endif()
target_link_libraries(sandstore_image PRIVATE -Wl,--start-group ${ours} ${theirs} -Wl,--end-group)
target_link_options(sandstore_image PRIVATE ${SANDSTORE_STATIC_LINK_OPTIONS} -Wl,-Map=image/sandstore.map)
