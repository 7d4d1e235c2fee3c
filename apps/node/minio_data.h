// Recognizes MinIO's data directories, which Sandstore cannot read and must not write to.
#pragma once

#include <string>

namespace sandstore {

// Returns an error with the migration command if MinIO has formatted `directory`, and otherwise an empty string.
std::string refusal_of_minio_data(const std::string& directory);

}  // namespace sandstore
