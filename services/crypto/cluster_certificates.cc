#include "services/crypto/cluster_certificates.h"

#include <ctime>
#include <filesystem>

#include "runtime/text.h"
#include "services/crypto/certificates.h"

namespace sandstore {
namespace {

constexpr uint32_t kDays = 365;

// Makes what is missing, and gives what is there then.
template <typename Make>
std::optional<Certificate> keep_or_make(const std::string& prefix, std::string* error, const Make& make) {
    if (std::filesystem::exists(prefix + ".crt")) return read_certificate(prefix, error);
    std::optional<Certificate> made = make();
    if (made) *error = write_certificate(prefix, *made);
    return error->empty() ? made : std::nullopt;
}

}  // namespace

std::string make_cluster_certificates(const std::string& directory, std::span<const std::string> node_ids,
                                      std::string_view client) {
    std::error_code failed;
    std::filesystem::create_directories(directory, failed);
    if (failed) return str_cat("cannot create the directory ", directory, ": ", failed.message());
    const Validity validity{std::time(nullptr), kDays};
    const auto at = [&](std::string_view name) { return str_cat(directory, "/", name); };
    std::string error;
    const std::optional<Certificate> authority =
        keep_or_make(at("ca"), &error, [&] { return make_authority("Sandstore", validity, &error); });
    if (!authority) return error;
    for (const std::string& id : node_ids) {
        const auto make = [&] { return make_node_certificate(*authority, id, {}, validity, &error); };
        if (!keep_or_make(at(id), &error, make)) return error;
    }
    keep_or_make(at(client), &error, [&] { return make_client_certificate(*authority, client, validity, &error); });
    return error;
}

}  // namespace sandstore
