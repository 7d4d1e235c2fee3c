# Turns folders into static libraries, compiled as unity builds.

# Files in one unit. Larger units save time in a full build and cost time after an edit (docs/builds.md).
set(SANDSTORE_UNIT_FILES_MAX 12)

# sandstore_unity(<target> <group> <source>...): compiles the sources in as few units of equal length as the limit
# allows. The target's other sources are compiled singly.
function(sandstore_unity target group)
    list(LENGTH ARGN count)
    if(NOT SANDSTORE_UNITY OR count LESS 2)
        return()
    endif()
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
    math(EXPR units "(${count} + ${SANDSTORE_UNIT_FILES_MAX} - 1) / ${SANDSTORE_UNIT_FILES_MAX}")
    set(index 0)
    foreach(source ${ARGN})
        math(EXPR unit "${index} * ${units} / ${count}")
        set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group}_${unit})
        math(EXPR index "${index} + 1")
    endforeach()
endfunction()

# sandstore_target_of(<variable> <folder>...): the folders' libraries, for example sandstore_actors_raft.
function(sandstore_target_of variable)
    list(TRANSFORM ARGN REPLACE "/" "_")
    list(TRANSFORM ARGN PREPEND sandstore_)
    set(${variable} ${ARGN} PARENT_SCOPE)
endfunction()

# sandstore_library(<folder> ...): a static library of the folder's .cc files. A main.cc belongs to its program.
#   USES <folder>...   our libraries that it depends on
#   LINK <target>...   third-party libraries that it depends on
#   NEEDS <part>       defines the library only in builds with curl, fuse, openssl or search
#   COLD               optimizes for size, because the code is not on the path of a request
#   UNIT_FILES <n>     lowers the limit of files in a unit, for a folder that is slow to compile
#   ALONE <name>...    files that keep an object of their own, so that the linker can leave them out or replace them
function(sandstore_library folder)
    cmake_parse_arguments(ARG "COLD" "NEEDS;UNIT_FILES" "USES;LINK;ALONE" ${ARGN})
    if(ARG_NEEDS AND NOT needs_${ARG_NEEDS})
        return()
    endif()
    sandstore_target_of(target ${folder})
    sandstore_target_of(used ${ARG_USES})
    file(GLOB sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/${folder}/*.cc)
    list(FILTER sources EXCLUDE REGEX "/main\\.cc$")
    add_library(${target} STATIC ${sources})
    target_link_libraries(${target} PUBLIC ${used} ${ARG_LINK})
    if(ARG_COLD)
        target_compile_options(${target} PRIVATE ${SANDSTORE_COLD_OPTIONS})
    endif()
    if(folder MATCHES "^(services/|apps/|net/http_stream)")
        target_compile_options(${target} PRIVATE ${SANDSTORE_COROUTINE_OPTIONS})
    endif()
    foreach(name ${ARG_ALONE})
        list(REMOVE_ITEM sources ${PROJECT_SOURCE_DIR}/${folder}/${name}.cc)
    endforeach()
    if(ARG_UNIT_FILES)
        set(SANDSTORE_UNIT_FILES_MAX ${ARG_UNIT_FILES})
    endif()
    string(REPLACE "/" "_" group ${folder})
    sandstore_unity(${target} ${group} ${sources})
    set_property(GLOBAL APPEND PROPERTY SANDSTORE_LIBRARIES ${target})
endfunction()
