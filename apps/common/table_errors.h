// Error texts for operations on key-value tables.
#pragma once

#include <string>

#include "client/result.h"

namespace sandstore {

// Like ClientStatus::text(), but without "No such file or directory" or "File exists": tables, leases and buckets
// share those codes with files, and the message already says which object is meant.
inline std::string table_error_text(const ClientStatus& status) {
    const bool has_file_code = status.code == pb::STATUS_ENOENT || status.code == pb::STATUS_EEXIST;
    return has_file_code && !status.message.empty() ? status.message : status.text();
}

}  // namespace sandstore
