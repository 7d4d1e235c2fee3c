# Runs in CPack before it builds the packages. The settings file must not be a part of the Debian package: `init` and
# `join` rewrite it, so dpkg would ask about it in an upgrade, and delete it in a purge. postinst copies this template.
set(root "${CPACK_TEMPORARY_DIRECTORY}/runtime")
if(EXISTS "${root}/usr/bin/sandstore")
    file(RENAME "${root}/etc/sandstore/sandstore.env" "${root}/usr/share/sandstore/sandstore.env")
    file(CHMOD "${root}/usr/share/sandstore/sandstore.env" PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
endif()
