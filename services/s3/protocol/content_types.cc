#include "services/s3/protocol/content_types.h"

#include "services/policy/request_context.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {

std::string_view content_type_by_name(std::string_view name) {
    std::string_view types =
        "html=text/html htm=text/html css=text/css js=text/javascript mjs=text/javascript txt=text/plain "
        "log=text/plain "
        "md=text/markdown csv=text/csv tsv=text/tab-separated-values json=application/json xml=application/xml "
        "yaml=application/yaml yml=application/yaml pdf=application/pdf zip=application/zip gz=application/gzip "
        "tar=application/x-tar wasm=application/wasm parquet=application/vnd.apache.parquet png=image/png "
        "jpg=image/jpeg "
        "jpeg=image/jpeg gif=image/gif svg=image/svg+xml webp=image/webp avif=image/avif ico=image/vnd.microsoft.icon "
        "tif=image/tiff tiff=image/tiff mp4=video/mp4 webm=video/webm mov=video/quicktime mp3=audio/mpeg ogg=audio/ogg "
        "wav=audio/wav woff=font/woff woff2=font/woff2 ttf=font/ttf otf=font/otf";
    const size_t dot = name.rfind('.');
    if (dot == std::string_view::npos) return "";
    const std::string extension = lower_case(name.substr(dot + 1));
    while (!types.empty()) {
        std::string_view type = take_until(&types, " ");
        if (take_until(&type, "=") == extension) return type;
    }
    return "";
}

}  // namespace sandstore::s3
