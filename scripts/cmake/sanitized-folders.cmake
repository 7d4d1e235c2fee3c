# `make asan CHANGED=1`: only SANDSTORE_SANITIZED_FOLDERS and the GoogleTest programs get ASan and UBSan. All other code
# has the flags of the default build, so its objects come from the compiler cache, and its accesses are not checked.
string(REPLACE "," ";" sanitized_folders "${SANDSTORE_SANITIZED_FOLDERS}")
sandstore_target_of(sanitized_libraries ${sanitized_folders})
set(SANDSTORE_FOLDER_SANITIZERS -fsanitize=address,undefined -fno-sanitize-recover=all -g1 -gdwarf-4)
if(sanitized_folders)
    add_link_options(-fsanitize=address,undefined)
endif()
if(sanitized_folders OR SANDSTORE_SANITIZE)
    set(has_sanitizers TRUE)
endif()

# sandstore_sanitize_folder(<folder> <target>...): instruments the targets, unoptimized, if the folder is selected.
function(sandstore_sanitize_folder folder)
    if(folder IN_LIST sanitized_folders)
        set_property(TARGET ${ARGN} APPEND PROPERTY COMPILE_OPTIONS ${SANDSTORE_COLD_OPTIONS}
                     ${SANDSTORE_FOLDER_SANITIZERS} -DSANDSTORE_PLANTED_FAULTS)
    endif()
endfunction()
