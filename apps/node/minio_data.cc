#include "apps/node/minio_data.h"

#include "apps/common/files.h"
#include "runtime/text.h"

namespace sandstore {

std::string refusal_of_minio_data(const std::string& directory) {
    if (!exists(directory + "/.minio.sys")) return "";
    return str_cat(directory,
                   " holds MinIO's data (.minio.sys), which Sandstore cannot read; nothing was changed. Keep MinIO "
                   "running on it, start Sandstore on an empty directory or volume, and copy each bucket: `sandstore "
                   "migrate --from s3://BUCKET --from-endpoint-url=http://MINIO:9000 --to s3://BUCKET "
                   "--endpoint-url=http://SANDSTORE:9000` (see docs/guides/migrating.md)");
}

}  // namespace sandstore
