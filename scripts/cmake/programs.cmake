# The programs, and apps/modules: the alternatives that a build profile chooses between at link time.
set(modules_folder ${PROJECT_SOURCE_DIR}/apps/modules)

# sandstore_module(<name> <STATIC|OBJECT> <file>... USES <folder>...): sandstore_<name>, from files of apps/modules.
function(sandstore_module name kind)
    cmake_parse_arguments(ARG "" "" "USES" ${ARGN})
    list(TRANSFORM ARG_UNPARSED_ARGUMENTS REPLACE ".+" "${modules_folder}/\\0.cc" OUTPUT_VARIABLE sources)
    sandstore_target_of(used ${ARG_USES})
    add_library(sandstore_${name} ${kind} ${sources})
    target_link_libraries(sandstore_${name} PUBLIC ${used})
    target_compile_options(sandstore_${name} PRIVATE ${SANDSTORE_COLD_OPTIONS})
    sandstore_sanitize_folder(apps/modules sandstore_${name})
endfunction()

# The linker takes these defaults only for a program that has no TLS flags of its own.
sandstore_module(no_tls_flags STATIC no_security_flags no_encryption_flags no_backup_services USES messages)
target_link_libraries(sandstore_apps_common PUBLIC sandstore_no_tls_flags)
if(needs_openssl)
    sandstore_module(client_tls_flags OBJECT security_flags key_flags USES apps/common services/crypto)
    sandstore_module(request_log OBJECT request_log USES apps/node apps/requests services/requests)
endif()
if(needs_search)
    sandstore_module(document_readers OBJECT document_readers USES apps/search_readers)
endif()

# What each module needs besides apps/common.
set(communicator_http_uses net/http)
set(discovery_etcd_uses apps/cluster net/curl)
set(replicator_noop_uses actors/groups)
set(replicator_raft_uses apps/cluster)
set(trace_on_uses apps/trace)
set(tools_all_uses apps/backup apps/bench apps/cluster apps/demo apps/doctor apps/fs apps/fsck)
set(mount_fuse_uses apps/mount)
set(tls_on_uses apps/access apps/gateways apps/minio apps/s3 apps/s3_import apps/setup)
set(tls_on_files backup_services encryption_flags)
set(search_on_uses apps/search apps/search_command apps/search_tools)
set(search_on_files index_tools)

foreach(choice ${SANDSTORE_VALUES})
    string(REGEX MATCH "^(.*)=(.*)$" choice ${choice})
    string(TOLOWER "${CMAKE_MATCH_1}_${CMAKE_MATCH_2}" module)
    if(NOT CMAKE_MATCH_1 STREQUAL "PROFILE"
       AND (SANDSTORE_TESTS OR "${SELECTED_${CMAKE_MATCH_1}}" STREQUAL CMAKE_MATCH_2))  # The tests try all modules.
        sandstore_module(${module} OBJECT ${module} ${${module}_files} USES apps/common ${${module}_uses})
    endif()
endforeach()

# sandstore_modules_of(<variable> <prefix> <option>...): the module targets that sandstore_resolve() chose for the
# options under the prefix. Every program of a build with TLS has a client's TLS flags.
function(sandstore_modules_of variable prefix)
    set(modules)
    foreach(option ${ARGN})
        string(TOLOWER "sandstore_${option}_${${prefix}_${option}}" module)
        list(APPEND modules ${module})
    endforeach()
    if("${${prefix}_TLS}" STREQUAL "on")
        list(APPEND modules sandstore_client_tls_flags)
    endif()
    if("TOOLS" IN_LIST ARGN AND "${${prefix}_TOOLS}" STREQUAL "all" AND "${${prefix}_SEARCH}" STREQUAL "on")
        list(APPEND modules sandstore_document_readers)
    endif()
    if("TOOLS" IN_LIST ARGN AND "${${prefix}_TOOLS}" STREQUAL "all" AND "${${prefix}_TLS}" STREQUAL "on")
        list(APPEND modules sandstore_request_log)
    endif()
    set(${variable} ${modules} PARENT_SCOPE)
endfunction()

set(SANDSTORE_MODULE_OPTIONS ${SANDSTORE_CHOICES})
list(REMOVE_ITEM SANDSTORE_MODULE_OPTIONS PROFILE)
foreach(folder sandstore smoke)  # Compiled once for the programs of all profiles.
    add_library(${folder}_main OBJECT ${PROJECT_SOURCE_DIR}/apps/${folder}/main.cc)
    target_link_libraries(${folder}_main PUBLIC sandstore_apps_${folder})
    target_compile_options(${folder}_main PRIVATE ${SANDSTORE_COLD_OPTIONS})
    sandstore_sanitize_folder(apps/${folder} ${folder}_main)
endforeach()

add_library(string_instances OBJECT ${modules_folder}/string_instances.cc)
set_target_properties(string_instances PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)

# sandstore_programs(<suffix> <prefix>): the programs sandstore<suffix> and smoke<suffix> for the selection under the
# prefix. The smoke check is a client, so its only module is the communicator.
function(sandstore_programs suffix prefix)
    set(build "${${prefix}_BUILD}")
    set(facts)
    foreach(option ${SANDSTORE_MODULE_OPTIONS})
        string(APPEND facts "        {\"${option}\", \"${${prefix}_${option}}\"},\n")
    endforeach()
    set(source ${PROJECT_BINARY_DIR}/generated/build_facts/sandstore${suffix}.cc)
    file(CONFIGURE OUTPUT ${source} @ONLY CONTENT [[
#include "runtime/version.h"

namespace sandstore {

std::string build_profile() {
    return "@build@";
}

std::vector<std::pair<std::string, std::string>> build_modules() {
    return {
@facts@    };
}

}  // namespace sandstore
]])
    add_library(build_facts${suffix} OBJECT ${source})
    target_link_libraries(build_facts${suffix} PRIVATE sandstore_messages)
    set_target_properties(build_facts${suffix} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)

    sandstore_modules_of(modules ${prefix} ${SANDSTORE_MODULE_OPTIONS})
    sandstore_hot_objects(hot_objects sandstore_main ${modules})
    add_executable(sandstore${suffix} ${hot_objects} $<TARGET_OBJECTS:build_facts${suffix}>)
    target_link_libraries(sandstore${suffix} PRIVATE sandstore_main ${modules})
    if(NOT has_sanitizers)
        target_link_libraries(sandstore${suffix} PRIVATE ${JEMALLOC_LIBRARY})
    endif()

    add_executable(smoke${suffix} $<TARGET_OBJECTS:build_facts${suffix}>)
    sandstore_modules_of(modules ${prefix} COMMUNICATOR)
    target_link_libraries(smoke${suffix} PRIVATE smoke_main ${modules})
    set_target_properties(sandstore${suffix} smoke${suffix} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
endfunction()
