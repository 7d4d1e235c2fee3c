// Kubernetes sets several variables for each Service in a pod's namespace, such as
// SANDSTORE_S3_PORT=tcp://10.0.0.1:9000 for the Service sandstore-s3. They are not settings, even where one has the
// name of a flag's variable.
#pragma once

#include <string_view>

namespace sandstore {

// Whether the environment variable has the form of a service link.
bool is_service_link(std::string_view name, std::string_view value);

}  // namespace sandstore
