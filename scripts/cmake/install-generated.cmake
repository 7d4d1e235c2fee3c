# Runs during `cmake --install`, with the variables that install-program.cmake sets. Installs the man pages, the shell
# completion, the licence notices, the mount helper, the systemd unit and its environment file.
get_filename_component(prefix "${CMAKE_INSTALL_PREFIX}/" ABSOLUTE)
if(prefix STREQUAL "/usr" AND NOT IS_ABSOLUTE "${SANDSTORE_SYSCONFDIR}")
    set(SANDSTORE_SYSCONFDIR "/${SANDSTORE_SYSCONFDIR}")
endif()
foreach(directory BINDIR SBINDIR SYSCONFDIR DATADIR DOCDIR MANDIR)
    cmake_path(ABSOLUTE_PATH SANDSTORE_${directory} BASE_DIRECTORY "${prefix}")
endforeach()
set(SANDSTORE_PROGRAM "${SANDSTORE_BINDIR}/sandstore")
set(SANDSTORE_ENVIRONMENT_FILE "${SANDSTORE_SYSCONFDIR}/sandstore/sandstore.env")
set(templates "${SANDSTORE_SOURCE_DIR}/scripts/packaging")

# Outside the build directory, where `sudo cmake --install` would leave files that their user cannot remove.
execute_process(COMMAND mktemp -d OUTPUT_VARIABLE staging OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND python3 -B "${SANDSTORE_SOURCE_DIR}/scripts/reference"
                        --program "${SANDSTORE_BUILT_PROGRAM}" --man "${staging}/man"
                        --completion "${staging}/share"
                RESULT_VARIABLE status)
if(NOT status EQUAL 0)
    file(REMOVE_RECURSE "${staging}")
    message(FATAL_ERROR "Cannot generate the man pages (${status}): that needs python3, and it runs "
                        "${SANDSTORE_BUILT_PROGRAM} on this machine.")
endif()

# File by file, because installing a directory would reset the permissions of an existing one, such as ~/.local/share.
function(install_files_below source destination)
    file(GLOB_RECURSE names RELATIVE "${source}" "${source}/*")
    foreach(name IN LISTS names)
        cmake_path(GET name PARENT_PATH folder)
        file(INSTALL "${source}/${name}" DESTINATION "${destination}/${folder}" ${ARGN})
    endforeach()
    set(CMAKE_INSTALL_MANIFEST_FILES "${CMAKE_INSTALL_MANIFEST_FILES}" PARENT_SCOPE)
endfunction()
install_files_below("${staging}/man" "${SANDSTORE_MANDIR}" MESSAGE_NEVER)
install_files_below("${staging}/share" "${SANDSTORE_DATADIR}")

execute_process(COMMAND "${SANDSTORE_SOURCE_DIR}/scripts/licenses" "${staging}/licenses" ${SANDSTORE_NOTICES}
                RESULT_VARIABLE status)
if(NOT status EQUAL 0)  # The libraries need not come from Debian's packages.
    message(WARNING "Add the missing licence notices to ${SANDSTORE_DOCDIR}/licenses before you distribute this build.")
endif()
install_files_below("${staging}/licenses" "${SANDSTORE_DOCDIR}/licenses" MESSAGE_NEVER)

set(units sandstore.service)
if(SANDSTORE_TOOLS STREQUAL "all")
    list(APPEND units sandstore-backup.service sandstore-backup.timer sandstore-backup-retry.timer)
endif()
foreach(unit IN LISTS units)
    configure_file("${templates}/${unit}" "${staging}/${unit}" @ONLY)
    file(INSTALL "${staging}/${unit}" DESTINATION "${prefix}/lib/systemd/system")
endforeach()

if(SANDSTORE_MOUNT STREQUAL "fuse")
    configure_file("${templates}/mount.sandstore" "${staging}/mount.sandstore" @ONLY)
    file(CREATE_LINK mount.sandstore "${staging}/mount.fuse.sandstore" SYMBOLIC)
    file(INSTALL "${staging}/mount.sandstore" "${staging}/mount.fuse.sandstore"
         DESTINATION "${SANDSTORE_SBINDIR}" TYPE PROGRAM)
    file(INSTALL "${templates}/sandstore-mount-generator" DESTINATION "${prefix}/lib/systemd/system-generators"
         TYPE PROGRAM)
    file(INSTALL "${templates}/data.mount" DESTINATION "${SANDSTORE_DATADIR}/doc/sandstore/examples")
endif()
file(REMOVE_RECURSE "${staging}")

# The file belongs to the administrator and may hold secrets. It stays out of install_manifest.txt, so that
# uninstalling keeps it.
if(EXISTS "$ENV{DESTDIR}${SANDSTORE_ENVIRONMENT_FILE}")
    message(STATUS "Keeping: $ENV{DESTDIR}${SANDSTORE_ENVIRONMENT_FILE}")
else()
    file(INSTALL "${templates}/sandstore.env" DESTINATION "${SANDSTORE_SYSCONFDIR}/sandstore"
         FILE_PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ)
    list(POP_BACK CMAKE_INSTALL_MANIFEST_FILES)
endif()
