#include "apps/backup/backup_identities.h"

#include <algorithm>
#include <cstdio>
#include <stdexcept>

#include "apps/operator/access_call.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// Each record follows those that it refers to or that restrict it, so an interrupted restore grants nothing extra.
// "retired" gives an epoch to the users that are added after it (services/access/user_epochs.h).
constexpr std::string_view kIdentityOrder[] = {"retired/", "retired-sessions/", "policies/", "groups/",    "users/",
                                               "retired",  "limits/",           "keys/",     "providers/", "settings/"};

std::string_view kind_of_identity(const pb::IdentityRecord& record) {
    const std::string_view path = record.path();
    return path.substr(0, std::min(path.find('/'), path.size()) + 1);
}

Json::Value fields_of_identity(const pb::IdentityRecord& record) {
    std::string error;
    std::optional<Json::Value> fields = parse_json(record.json(), &error);
    if (!fields || !fields->isObject() || std::ranges::count(kIdentityOrder, kind_of_identity(record)) == 0)
        throw std::runtime_error(str_cat("this program cannot read the record ", record.path(), "; upgrade it"));
    return std::move(*fields);
}

void import_identities_of_kind(const ClientOptions& cluster, const pb::BackupHeader& header, std::string_view kind,
                               bool is_dry_run) {
    Json::Value body;
    size_t bytes = 0;
    const auto send = [&] {
        if (std::exchange(bytes, 0) == 0) return;
        body["dry_run"] = is_dry_run;
        access_call(cluster.servers, cluster.timeout_us, "POST", "import", std::exchange(body, {}));
    };
    for (const pb::IdentityRecord& record : header.identities()) {
        if (kind_of_identity(record) != kind) continue;
        if (bytes + record.ByteSizeLong() > IdentityTable::kRecordBytesMax) send();
        bytes += record.ByteSizeLong();
        body["records"][record.path()] = fields_of_identity(record);
    }
    send();
}

std::string import_identities(const ClientOptions& cluster, const pb::BackupHeader& header, bool is_dry_run) {
    try {
        for (const pb::IdentityRecord& record : header.identities()) fields_of_identity(record);
        for (const std::string_view kind : kIdentityOrder) import_identities_of_kind(cluster, header, kind, is_dry_run);
        return "";
    } catch (const std::runtime_error& why) {
        return str_cat("cannot restore users, keys and policies: ", why.what());
    }
}

}  // namespace

void save_identities(const FileState& state, const SecretOpener& open_secret, pb::BackupHeader* header) {
    pb::Query query;
    query.mutable_read_identities();
    pb::QueryResult result;
    state.answer(query, &result);
    const pb::Identities& all = result.identities();
    for (const pb::IdentityRecord& stored : all.records()) {
        if (kind_of_identity(stored) == "tokens/") continue;  // A restore must not revive a revoked join token.
        pb::IdentityRecord& record = *header->add_identities() = stored;
        Json::Value fields = fields_of_identity(record);
        Json::Value sealed;
        if (!fields.removeMember("sealed", &sealed)) continue;
        const std::string id = record.path().substr(kind_of_identity(record).size());
        fields["secret"] = open_secret(id, fields.get("user", "").asString(), sealed.asString());
        record.set_json(json_line(fields));
    }
}

std::string check_identities(const ClientOptions& cluster, const pb::BackupHeader& header) {
    return import_identities(cluster, header, true);
}

std::string restore_identities(const ClientOptions& cluster, const pb::BackupHeader& header) {
    if (std::string problem = import_identities(cluster, header, false); !problem.empty()) return problem;
    const auto count = [&](std::string_view kind) {
        return std::ranges::count(header.identities(), kind, kind_of_identity);
    };
    const std::string summary =
        str_cat(count("users/"), " users, ", count("groups/"), " groups, ", count("keys/"), " access keys and ",
                count("policies/"), " policies restored",
                count("providers/") == 0 ? "" : str_cat(", and ", count("providers/"), " identity providers"), "\n");
    std::fputs(summary.c_str(), stderr);
    return "";
}

}  // namespace sandstore
