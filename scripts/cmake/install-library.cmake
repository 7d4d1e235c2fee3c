# The install component "development": the static libraries and headers behind Sandstore::client
# (client-library.cmake), and the package files for find_package(Sandstore).
if(SANDSTORE_STATIC)  # Such a build uses third-party archives that another project would not find.
    return()
endif()
include(CMakePackageConfigHelpers)
include(GNUInstallDirs)

# sandstore_install_headers(<destination> <header>...): installs the headers and those of ours that they include.
function(sandstore_install_headers destination)
    set(pending ${ARGN})
    set(installed)
    while(pending)
        list(POP_FRONT pending header)
        if(header IN_LIST installed)
            continue()
        endif()
        list(APPEND installed ${header})
        cmake_path(GET header PARENT_PATH folder)
        install(FILES ${PROJECT_SOURCE_DIR}/${header} DESTINATION ${destination}/${folder} COMPONENT development)
        file(STRINGS ${PROJECT_SOURCE_DIR}/${header} includes REGEX "^#include \"")
        list(TRANSFORM includes REPLACE "^#include \"([^\"]+)\".*" "\\1")
        list(FILTER includes EXCLUDE REGEX "\\.pb\\.h$")
        list(APPEND pending ${includes})
    endwhile()
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${installed})
endfunction()

block()
    set(archive_folder ${CMAKE_INSTALL_LIBDIR}/sandstore)
    set(header_folder ${CMAKE_INSTALL_INCLUDEDIR}/sandstore)
    set(package_folder ${CMAKE_INSTALL_LIBDIR}/cmake/Sandstore)

    sandstore_with_dependencies(archives ${client_libraries})
    install(TARGETS ${archives} ARCHIVE DESTINATION ${archive_folder} COMPONENT development)
    add_dependencies(sandstore ${client_libraries})  # Building the program is enough to install everything.

    file(GLOB headers CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/client/*.h)
    sandstore_install_headers(${header_folder} ${headers})
    install(DIRECTORY ${PROJECT_BINARY_DIR}/generated/messages DESTINATION ${header_folder} COMPONENT development
            FILES_MATCHING PATTERN "*.pb.h")

    set(pkg_config_modules libevent libisal jsoncpp)
    if(SELECTED_TLS STREQUAL "on")
        list(APPEND pkg_config_modules libevent_openssl openssl)
    endif()
    set(package ${PROJECT_BINARY_DIR}/generated/package)
    configure_package_config_file(${CMAKE_CURRENT_LIST_DIR}/SandstoreConfig.cmake.in ${package}/SandstoreConfig.cmake
                                  INSTALL_DESTINATION ${package_folder} PATH_VARS archive_folder header_folder
                                  NO_SET_AND_CHECK_MACRO)
    write_basic_package_version_file(${package}/SandstoreConfigVersion.cmake COMPATIBILITY SameMajorVersion)
    install(FILES ${package}/SandstoreConfig.cmake ${package}/SandstoreConfigVersion.cmake
            DESTINATION ${package_folder} COMPONENT development)
endblock()
