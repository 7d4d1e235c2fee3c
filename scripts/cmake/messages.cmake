# sandstore_messages: the code generated from messages/*.proto, compiled without our warnings. Every other library
# inherits its include directories from this one.
file(GLOB protos CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/messages/*.proto)
set(generated ${PROJECT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${generated})
add_library(sandstore_messages STATIC ${protos})
target_include_directories(sandstore_messages PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}>)
target_include_directories(sandstore_messages SYSTEM PUBLIC $<BUILD_INTERFACE:${generated}>)
target_compile_options(sandstore_messages PRIVATE ${SANDSTORE_INLINING_OPTIONS})
target_compile_features(sandstore_messages PUBLIC cxx_std_20)
target_link_libraries(sandstore_messages PUBLIC protobuf::libprotobuf)
protobuf_generate(TARGET sandstore_messages LANGUAGE cpp IMPORT_DIRS ${PROJECT_SOURCE_DIR} PROTOC_OUT_DIR ${generated})
get_target_property(headers sandstore_messages SOURCES)
list(FILTER headers INCLUDE REGEX "\\.pb\\.h$")
add_custom_target(sandstore_message_headers DEPENDS ${headers})

# For every class whose constructor has a body in a precompiled header, clang loads all its members in every unit. For
# the messages that takes half a second per unit. It skips templates, so their two inline constructors become templates,
# which overload resolution chooses in the same places.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    set(constructor [[inline \w+\(\) : \w+\(nullptr\) \{\}|\w+\(\w+&& from\) noexcept]])
    foreach(header ${headers})
        add_custom_command(OUTPUT ${header} APPEND
                           COMMAND sed -E -i "s/^  (${constructor})$/  template <int = 0> \\1/" ${header})
    endforeach()
endif()

# The headers without the objects, which are themselves compiled with the precompiled headers.
add_library(sandstore_message_interface INTERFACE)
target_include_directories(sandstore_message_interface INTERFACE ${PROJECT_SOURCE_DIR})
target_include_directories(sandstore_message_interface SYSTEM INTERFACE ${generated})
target_compile_features(sandstore_message_interface INTERFACE cxx_std_20)
target_link_libraries(sandstore_message_interface INTERFACE protobuf::libprotobuf)
add_dependencies(sandstore_message_interface sandstore_message_headers)

add_library(sandstore_messages_cold OBJECT)
target_compile_options(sandstore_messages_cold PRIVATE ${SANDSTORE_COLD_OPTIONS})
target_link_libraries(sandstore_messages_cold PRIVATE sandstore_message_interface)
target_sources(sandstore_messages PRIVATE $<TARGET_OBJECTS:sandstore_messages_cold>)

# sandstore_message_unit(<target> <unit> <name>...): compiles the generated sources of these messages/<name>.proto as
# one unit. Each of them defines the same two file-local names.
function(sandstore_message_unit target unit)
    set(text)
    foreach(name ${ARGN})
        string(APPEND text "#define schemas schemas_${name}\n#define file_default_instances instances_${name}\n"
               "#include \"messages/${name}.pb.cc\"\n#undef schemas\n#undef file_default_instances\n")
        set_source_files_properties(${generated}/messages/${name}.pb.cc PROPERTIES HEADER_FILE_ONLY ON)
    endforeach()
    file(CONFIGURE OUTPUT ${generated}/${unit}.cc CONTENT "${text}")
    target_sources(${target} PRIVATE ${generated}/${unit}.cc)
endfunction()

block()
    list(TRANSFORM protos REPLACE "^.*/(.+)\\.proto$" "\\1" OUTPUT_VARIABLE hot)
    set(cold access backup cluster)
    set(large envelope fs)
    set(alone etcd_wire handover)  # Only the etcd gateway and the mount link these.
    list(REMOVE_ITEM hot ${cold} ${large} ${alone})
    sandstore_message_unit(sandstore_messages messages_hot_1 ${hot})
    sandstore_message_unit(sandstore_messages messages_hot_2 ${large})
    sandstore_message_unit(sandstore_messages_cold messages_cold ${cold})
    foreach(name ${alone})
        sandstore_message_unit(sandstore_messages_cold messages_${name} ${name})
    endforeach()
endblock()
set_target_properties(sandstore_messages PROPERTIES SANDSTORE_HOT_TARGET sandstore_messages)

add_compile_options(${SANDSTORE_WARNINGS})  # For all targets from here on.
