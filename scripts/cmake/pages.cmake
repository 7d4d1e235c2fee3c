# Embeds the web pages and the OpenAPI document in the program, compressed. The live view is in every build. The console
# needs the REST API, which a TLS=off build lacks.
set(pages ${PROJECT_SOURCE_DIR}/services/status)
set(served /live=${pages}/page/page.html /page.css=${pages}/page/page.css /page.js=${pages}/page/page.js
           /openapi.json=${PROJECT_SOURCE_DIR}/services/api/openapi.json)
if(needs_openssl)
    file(GLOB console_files CONFIGURE_DEPENDS RELATIVE ${pages} ${pages}/console/*.html ${pages}/console/*.css
         ${pages}/console/*.js)
    foreach(name ${console_files})
        list(APPEND served /${name}=${pages}/${name})
    endforeach()
endif()

list(TRANSFORM served REPLACE "^[^=]+=(.+)$" "\\1" OUTPUT_VARIABLE page_inputs)
list(JOIN served "," served)
set(page_source ${PROJECT_BINARY_DIR}/generated/page_pack.cc)
add_custom_command(OUTPUT ${page_source}
                   COMMAND ${CMAKE_COMMAND} -DOUTPUT=${page_source} -DFILES=${served}
                           -P ${CMAKE_CURRENT_LIST_DIR}/embed-pages.cmake
                   DEPENDS ${CMAKE_CURRENT_LIST_DIR}/embed-pages.cmake ${page_inputs}
                   COMMENT "Embedding the web console" VERBATIM)
target_sources(sandstore_services_status PRIVATE ${page_source})
