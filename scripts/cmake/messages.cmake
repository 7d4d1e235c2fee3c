# sandstore_messages: the code generated from messages/*.proto, compiled without our warnings. Every other library
# inherits its include directories from this one.
file(GLOB protos CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/messages/*.proto)
set(generated ${PROJECT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${generated})
add_library(sandstore_messages STATIC ${protos})
target_include_directories(sandstore_messages PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}>)
target_include_directories(sandstore_messages SYSTEM PUBLIC $<BUILD_INTERFACE:${generated}>)
target_compile_features(sandstore_messages PUBLIC cxx_std_20)
target_link_libraries(sandstore_messages PUBLIC protobuf::libprotobuf)
protobuf_generate(TARGET sandstore_messages LANGUAGE cpp IMPORT_DIRS ${PROJECT_SOURCE_DIR} PROTOC_OUT_DIR ${generated})
get_target_property(headers sandstore_messages SOURCES)
list(FILTER headers INCLUDE REGEX "\\.pb\\.h$")
add_custom_target(sandstore_message_headers DEPENDS ${headers})  # For the linter, which needs no objects.

# The generated files cannot share a unit, because their file-local names clash. They share a precompiled header.
target_precompile_headers(
    sandstore_messages PRIVATE <google/protobuf/descriptor.h> <google/protobuf/extension_set.h>
    <google/protobuf/generated_message_reflection.h> <google/protobuf/io/coded_stream.h> <google/protobuf/message.h>
    <google/protobuf/reflection_ops.h> <google/protobuf/wire_format.h>)
foreach(name access backup buckets cluster groups snapshot trace)  # The header would impose its optimization level.
    set_source_files_properties(${generated}/messages/${name}.pb.cc PROPERTIES SKIP_PRECOMPILE_HEADERS ON
                                COMPILE_OPTIONS "${SANDSTORE_COLD_OPTIONS}")
endforeach()

add_compile_options(${SANDSTORE_WARNINGS})  # For all targets from here on.
