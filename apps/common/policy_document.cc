#include "apps/common/policy_document.h"

#include <fstream>

namespace sandstore {

std::optional<std::string> read_policy_document(const std::string& path) {
    std::ifstream file(path == "-" ? "/dev/stdin" : path, std::ios::binary);
    std::string text(kPolicyBytesMax + 1, '\0');
    file.read(text.data(), static_cast<std::streamsize>(text.size()));
    if (!file.is_open() || file.bad()) return std::nullopt;
    text.resize(static_cast<size_t>(file.gcount()));
    return text;
}

}  // namespace sandstore
