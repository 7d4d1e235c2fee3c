#include "services/access/secret_names.h"

#include "runtime/text.h"
#include "runtime/text/log_text.h"

namespace sandstore {

std::string with_secret_name_redacted(std::string_view path) {
    for (const std::string_view collection : {"keys/", "own-keys/", "tokens/"}) {
        if (path.starts_with(collection) && path.size() > collection.size()) return str_cat(collection, kRedacted);
    }
    return "";
}

}  // namespace sandstore
