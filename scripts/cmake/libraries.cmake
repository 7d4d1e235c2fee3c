# Turns folders into static libraries, compiled as unity builds.

# sandstore_unity(<target> <group> <source>...): compiles the sources as one unit, and the target's others singly.
function(sandstore_unity target group)
    if(SANDSTORE_UNITY AND ARGN)
        set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
        set_source_files_properties(${ARGN} PROPERTIES UNITY_GROUP ${group})
    endif()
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
#   COLD               the code is not on the path of a request: unoptimized, or in a full build optimized for size
#   HOT <name>...      files of a cold folder that are on such a path, or loop over users' data
#   ALONE <name>...    files that keep an object of their own, so that the linker can leave them out or replace them
function(sandstore_library folder)
    cmake_parse_arguments(ARG "COLD" "NEEDS" "USES;LINK;HOT;ALONE" ${ARGN})
    if(ARG_NEEDS AND NOT needs_${ARG_NEEDS})
        return()
    endif()
    sandstore_target_of(target ${folder})
    sandstore_target_of(used ${ARG_USES})
    string(REPLACE "/" "_" group ${folder})
    list(TRANSFORM ARG_HOT REPLACE ".+" "${PROJECT_SOURCE_DIR}/${folder}/\\0.cc")
    list(TRANSFORM ARG_ALONE REPLACE ".+" "${PROJECT_SOURCE_DIR}/${folder}/\\0.cc")
    file(GLOB sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/${folder}/*.cc)
    list(REMOVE_ITEM sources ${PROJECT_SOURCE_DIR}/${folder}/main.cc ${ARG_HOT})

    add_library(${target} STATIC ${sources})
    target_link_libraries(${target} PUBLIC ${used} ${ARG_LINK})
    list(REMOVE_ITEM sources ${ARG_ALONE})
    sandstore_unity(${target} ${group} ${sources})
    if(ARG_COLD)
        target_compile_options(${target} PRIVATE ${SANDSTORE_COLD_OPTIONS})
    else()
        set_target_properties(${target} PROPERTIES SANDSTORE_HOT_TARGET ${target})
    endif()
    set(targets ${target})
    if(ARG_HOT)
        add_library(${target}_hot OBJECT ${ARG_HOT})
        target_link_libraries(${target}_hot PRIVATE ${used} ${ARG_LINK})
        sandstore_unity(${target}_hot ${group}_hot ${ARG_HOT})
        target_sources(${target} PRIVATE $<TARGET_OBJECTS:${target}_hot>)
        set_target_properties(${target} PROPERTIES SANDSTORE_HOT_TARGET ${target}_hot)
        list(APPEND targets ${target}_hot)
    endif()
    if(folder IN_LIST SANDSTORE_FAST_FOLDERS)
        target_compile_options(${target} PRIVATE -O2)
        set_target_properties(${target} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
    endif()
    if(NOT folder MATCHES "^search/")
        set_property(TARGET ${targets} APPEND PROPERTY COMPILE_OPTIONS ${SANDSTORE_INLINING_OPTIONS})
    endif()
    if(folder MATCHES "^(services/|apps/|net/grpc|net/http_stream|runtime/async)")
        set_property(TARGET ${targets} APPEND PROPERTY COMPILE_OPTIONS ${SANDSTORE_COROUTINE_OPTIONS})
    endif()
    sandstore_sanitize_folder(${folder} ${targets})
    set_property(GLOBAL APPEND PROPERTY SANDSTORE_LIBRARIES ${target})
endfunction()

# sandstore_with_dependencies(<variable> <target>...): our libraries that the targets are or use, in link order.
function(sandstore_with_dependencies variable)
    get_property(libraries GLOBAL PROPERTY SANDSTORE_LIBRARIES)  # Each comes after those that it uses.
    list(REVERSE libraries)
    set(needed ${ARGN})
    foreach(target ${ARGN})
        get_target_property(used ${target} LINK_LIBRARIES)
        list(APPEND needed ${used})
    endforeach()
    set(ordered)
    foreach(library ${libraries})
        if(library IN_LIST needed)
            get_target_property(used ${library} LINK_LIBRARIES)
            list(APPEND needed ${used})
            list(APPEND ordered ${library})
        endif()
    endforeach()
    set(${variable} ${ordered} sandstore_messages PARENT_SCOPE)
endfunction()

# sandstore_hot_objects(<variable> <target>...): the optimized units of the libraries that the targets use. A program
# lists them as its first sources, because the linker keeps the first copy of a template or an inline function, and
# otherwise that would be a copy from cold code. For the same reason, instrumented units precede them.
function(sandstore_hot_objects variable)
    sandstore_with_dependencies(libraries ${ARGN})
    set(objects $<TARGET_OBJECTS:string_instances>)
    foreach(library ${libraries})
        get_target_property(hot ${library} SANDSTORE_HOT_TARGET)
        if(library IN_LIST sanitized_libraries)
            foreach(target ${library} ${library}_hot)
                if(TARGET ${target})
                    list(PREPEND objects "$<FILTER:$<TARGET_OBJECTS:${target}>,INCLUDE,/${target}.dir/Unity/>")
                endif()
            endforeach()
        elseif(hot)
            list(APPEND objects "$<FILTER:$<TARGET_OBJECTS:${hot}>,INCLUDE,/Unity/|_hot_[0-9]>")
        endif()
    endforeach()
    set(${variable} ${objects} PARENT_SCOPE)
endfunction()
