# sandstore_embed_time_zones(<target>): adds the IANA time zone database to the target, so that a date means the same
# on every system. search/time/time_zone.cc describes the layout.
set(ZONEINFO_DIR ${PROJECT_SOURCE_DIR}/search/time/data CACHE PATH "The directory of the tzdata.zi to embed")
find_program(ZIC_PROGRAM zic PATHS /usr/sbin REQUIRED)  # It comes with the C library.

function(sandstore_embed_time_zones target)
    set(index ${ZONEINFO_DIR}/tzdata.zi)
    if(NOT EXISTS ${index})
        message(FATAL_ERROR "Search needs ${index}: set ZONEINFO_DIR to a directory that has this file")
    endif()
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${index})
    file(STRINGS ${index} lines REGEX "^[ZL] ")
    foreach(line ${lines})
        if(line MATCHES "^Z ([^ ]+)")
            list(APPEND zones ${CMAKE_MATCH_1})
        elseif(line MATCHES "^L ([^ ]+) ([^ ]+)")
            string(APPEND links_${CMAKE_MATCH_1} "${CMAKE_MATCH_2} ")
        endif()
    endforeach()

    # The hash makes the source change with the database, so that it is compiled again.
    file(SHA256 ${index} hash)
    set(folder ${PROJECT_BINARY_DIR}/generated/time_zones/${hash})
    if(NOT EXISTS ${folder}/all.zst)
        execute_process(COMMAND ${ZIC_PROGRAM} -b fat -d ${folder} ${index} COMMAND_ERROR_IS_FATAL ANY)
        set(parts)
        foreach(zone ${zones})
            file(SIZE ${folder}/${zone} bytes)
            file(WRITE ${folder}/${zone}.txt "${bytes} ${zone} ${links_${zone}}\n")
            list(APPEND parts ${folder}/${zone}.txt ${folder}/${zone})
        endforeach()
        execute_process(COMMAND ${CMAKE_COMMAND} -E cat ${parts} OUTPUT_FILE ${folder}/all COMMAND_ERROR_IS_FATAL ANY)
        if(CMAKE_VERSION VERSION_GREATER_EQUAL 4.4)  # Its default, UTF-8, fails for a format without file names.
            set(encoding ENCODING OEM)
        endif()
        file(ARCHIVE_CREATE OUTPUT ${folder}/all.zst PATHS ${folder}/all FORMAT raw COMPRESSION Zstd
             COMPRESSION_LEVEL 9 ${encoding})
    endif()
    file(SIZE ${folder}/all bytes)
    file(SIZE ${folder}/all.zst compressed_bytes)
    string(CONCAT text "asm(R\"(\n.pushsection .rodata\n.balign 4\n.globl sandstore_time_zone_bytes\n"
           "sandstore_time_zone_bytes: .4byte ${bytes}, ${compressed_bytes}\n.globl sandstore_time_zones\n"
           "sandstore_time_zones: .incbin \"${folder}/all.zst\"\n.popsection\n)\");\n")
    set(source ${PROJECT_BINARY_DIR}/generated/time_zones.cc)
    file(CONFIGURE OUTPUT ${source} CONTENT "${text}" @ONLY)
    target_sources(${target} PRIVATE ${source})
    # Link-time optimization does not see symbols that assembly defines.
    set_source_files_properties(${source} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON COMPILE_OPTIONS -fno-lto)
endfunction()
