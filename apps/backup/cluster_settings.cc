#include "apps/backup/cluster_settings.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "actors/objects/object_keys.h"
#include "actors/root/cluster_dialect.h"
#include "apps/backup/backup_tools.h"
#include "apps/common/drive_defaults.h"
#include "apps/salvage/damaged_pages.h"
#include "client/calls.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

std::string dialect_among(const google::protobuf::RepeatedPtrField<pb::IdentityRecord>& records) {
    const auto found = std::ranges::find(records, kDialectRecord, &pb::IdentityRecord::path);
    return found == records.end() ? "" : std::string(dialect_in_record(found->json()));
}

bool is_same_scheme(const pb::Coding& one, const pb::Coding& other) {
    return one.data() == other.data() && one.parity() == other.parity();
}

// The scheme that a server of release 0.6 has set on its root directory.
pb::Coding default_coding_of(size_t drives) {
    pb::Coding coding;
    coding.set_data(fixed_server_coding(drives).first);
    coding.set_parity(fixed_server_coding(drives).second);
    return coding;
}

// A backup of an earlier release does not say how many drives its server had.
bool is_default_of_server(const pb::BackupHeader& header, const pb::Coding& coding) {
    constexpr size_t kDrivesOfEachDefault[] = {3, 4, 6};
    const auto is_default_for = [&coding](size_t drives) { return is_same_scheme(coding, default_coding_of(drives)); };
    if (header.has_server_drives()) return header.server_drives() != 0 && is_default_for(header.server_drives());
    return header.cluster_id().starts_with(kDrivesClusterPrefix) &&
           std::ranges::any_of(kDrivesOfEachDefault, is_default_for);
}

}  // namespace

void save_cluster_settings(const FileState& state, const pb::ClusterStatus& cluster, pb::BackupHeader* header) {
    pb::Query query;
    query.mutable_read_identities();
    pb::QueryResult result;
    state.answer(query, &result);
    header->set_s3_dialect(dialect_among(result.identities().records()));
    // The status has a line for each drive, also for one that is down or was removed.
    const auto is_drive = [](const pb::NodeStatus& node) { return node.id().starts_with(kDriveNodePrefix); };
    header->set_server_drives(std::ranges::all_of(cluster.nodes(), is_drive) ? cluster.nodes_size() : 0);
}

std::string dialect_of_backup(const pb::BackupHeader& header, const std::vector<const pb::Bucket*>& buckets) {
    if (header.has_s3_dialect()) return header.s3_dialect();
    if (!header.identities().empty()) return dialect_among(header.identities());
    // A bucket follows MinIO only if its cluster had stored that dialect. AWS's may have been the mere default.
    const auto newest = std::ranges::max_element(buckets, {}, &pb::Bucket::created_us);
    return newest != buckets.end() && (*newest)->dialect() == pb::DIALECT_MINIO ? std::string(kMinioDialect) : "";
}

ClientStatus restore_dialect(Client& client, const std::string& dialect, bool adopts) {
    pb::Mutation mutation;
    mutation.mutable_make_table()->set_name(kBucketsTable);
    mutation.mutable_first_dialect()->set_restored(adopts ? dialect : "");
    const Message reply = ask_cluster(client, message_of(std::move(mutation)));
    ClientStatus status(status_of_reply(reply));
    const std::string before = str_cat("notice: new buckets got the S3 dialect ", dialect, " in the backed-up cluster");
    const std::string command = str_cat("`sandstore s3 dialect ", dialect, "`");
    // The feature level is too low, or the caller may restore files but not administer S3.
    if (status.code == pb::STATUS_INVALID_ARGUMENT || status.code == pb::STATUS_EOPNOTSUPP ||
        status.code == pb::STATUS_EACCES) {
        backup_says(str_cat(before, ", which is not restored (", status.text(), "); ", command, " chooses it here"));
        return {};
    }
    if (!status.ok()) return status;
    const std::string& stored = reply->mutation_result().s3_dialect();
    const std::string_view present = stored.empty() ? kAwsDialect : std::string_view(stored);
    if (present != dialect) {
        const char* risk = present == kAwsDialect ? ", so the ACL of an upload can make it public" : "";
        backup_says(str_cat(before, " and get ", present, " here", risk, "; ", command, " changes that"));
    } else if (adopts) {
        const std::string text = str_cat("new buckets get the S3 dialect ", dialect, ", going by the backup\n");
        std::fputs(text.c_str(), stderr);
    }
    return {};
}

std::optional<pb::Coding> drop_default_coding(const pb::BackupHeader& header, pb::BackupEntry* root) {
    if (!root->has_coding() || !is_default_of_server(header, root->coding())) return std::nullopt;
    pb::Coding dropped = root->coding();
    root->clear_coding();
    return dropped;
}

void report_dropped_coding(Client& client, const pb::Coding& dropped) {
    const Result<pb::Attributes> root = client.stat("/");
    if (root.ok() && is_same_scheme(root->coding(), dropped)) return;
    backup_says(str_cat("notice: the erasure coding ", dropped.data(), "+", dropped.parity(),
                        " of the backed-up server is the default for a number of drives, so this cluster's own "
                        "setting applies instead; `sandstore fs setcoding` changes that"));
}

}  // namespace sandstore
