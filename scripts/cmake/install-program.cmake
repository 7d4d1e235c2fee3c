# The install component "runtime" and the Debian packages (docs/operations/install.md). Include it after the target
# `sandstore`.
include(GNUInstallDirs)

install(TARGETS sandstore RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT runtime)
install(FILES ${PROJECT_SOURCE_DIR}/README.md ${PROJECT_SOURCE_DIR}/SECURITY.md ${PROJECT_SOURCE_DIR}/LICENSE
        DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT runtime)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME copyright COMPONENT runtime)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/doc/libsandstore-dev
        RENAME copyright COMPONENT development)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT runtime)
set(monitoring ${PROJECT_SOURCE_DIR}/scripts/deploy/monitoring)
install(FILES ${monitoring}/alert_rules.yml ${monitoring}/anomaly_rules.yml ${monitoring}/recording_rules.yml
        DESTINATION ${CMAKE_INSTALL_DATADIR}/sandstore/monitoring COMPONENT runtime)
# In a directory of its own, because Prometheus reads monitoring/*.yml as rules.
install(FILES ${monitoring}/alertmanager.yml
        DESTINATION ${CMAKE_INSTALL_DATADIR}/sandstore/monitoring/alertmanager COMPONENT runtime)
install(DIRECTORY ${monitoring}/grafana/dashboards
        DESTINATION ${CMAKE_INSTALL_DATADIR}/sandstore/monitoring COMPONENT runtime)
install(FILES ${PROJECT_SOURCE_DIR}/scripts/packaging/sysusers.conf
        DESTINATION lib/sysusers.d RENAME sandstore.conf COMPONENT runtime)

# The licence notices to install (scripts/licenses). Shared libraries count too, because their headers contain code.
set(notices libboost-dev libc6-dev libevent-dev libfmt-dev libgflags-dev libisal-dev libjemalloc-dev libjsoncpp-dev
    libleveldb-dev libprotobuf-dev libsnappy-dev libspdlog-dev libyaml-cpp-dev zlib1g-dev)
set(notices_curl libcurl4-openssl-dev)
set(notices_fuse libfuse3-dev)
set(notices_openssl libcjose-dev libjansson-dev libnghttp2-dev libpugixml-dev libssl-dev)
set(notices_search libre2-dev libstemmer-dev libutf8proc-dev libzstd-dev rapidjson-dev libexpat1-dev libminizip-dev
    liblucene8-java libnet-domain-tld-perl tzdata unicode-data)
foreach(part curl fuse openssl search)
    if(SELECTED_PARTS MATCHES "${part}")
        list(APPEND notices ${notices_${part}})
    endif()
endforeach()
list(JOIN notices " " notices)

# The other files depend on the built program or on the prefix, which `cmake --install --prefix` may still change.
install(CODE "
    set(SANDSTORE_SOURCE_DIR [[${PROJECT_SOURCE_DIR}]])
    set(SANDSTORE_BUILT_PROGRAM [[$<TARGET_FILE:sandstore>]])
    set(SANDSTORE_MOUNT [[${SELECTED_MOUNT}]])
    set(SANDSTORE_TOOLS [[${SELECTED_TOOLS}]])
    set(SANDSTORE_BINDIR [[${CMAKE_INSTALL_BINDIR}]])
    set(SANDSTORE_SBINDIR [[${CMAKE_INSTALL_SBINDIR}]])
    set(SANDSTORE_SYSCONFDIR [[${CMAKE_INSTALL_SYSCONFDIR}]])
    set(SANDSTORE_DATADIR [[${CMAKE_INSTALL_DATADIR}]])
    set(SANDSTORE_NOTICES ${notices})
    set(SANDSTORE_DOCDIR [[${CMAKE_INSTALL_DOCDIR}]])
    set(SANDSTORE_MANDIR [[${CMAKE_INSTALL_MANDIR}]])
    include([[${CMAKE_CURRENT_LIST_DIR}/install-generated.cmake]])" COMPONENT runtime)

set(CPACK_GENERATOR DEB)
set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_PACKAGE_CONTACT "The Sandstore authors")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "distributed store for files, S3 objects, key-value tables and search")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
    OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
set(CPACK_COMPONENTS_ALL runtime development)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_LIST_DIR}/package-settings.cmake)

set(CPACK_DEBIAN_RUNTIME_PACKAGE_NAME sandstore)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SECTION net)
set(CPACK_DEBIAN_RUNTIME_DESCRIPTION "The node, the command line, the mount helper and a systemd service.")
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_DEPENDS "init-system-helpers, passwd")  # For the maintainer scripts.
set(CPACK_DEBIAN_RUNTIME_PACKAGE_RECOMMENDS "ca-certificates, fuse3, poppler-utils")
set(CPACK_DEBIAN_RUNTIME_PACKAGE_CONTROL_EXTRA preinst postinst prerm postrm)
list(TRANSFORM CPACK_DEBIAN_RUNTIME_PACKAGE_CONTROL_EXTRA PREPEND ${PROJECT_SOURCE_DIR}/scripts/packaging/debian/)

set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME libsandstore-dev)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_DESCRIPTION "The C++ client library: static libraries, headers and a CMake package.")
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS
    "libevent-dev, libprotobuf-dev, libjsoncpp-dev, libspdlog-dev, libgflags-dev, libisal-dev, libssl-dev")

include(CPack)
