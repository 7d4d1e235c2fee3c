#include "apps/backup/bucket_restore.h"

#include <json/json.h>

#include <algorithm>
#include <memory>
#include <random>
#include <vector>

#include "actors/objects/object_keys.h"
#include "apps/backup/backup_tools.h"
#include "apps/backup/object_content.h"
#include "apps/backup/table_export.h"
#include "runtime/check.h"
#include "runtime/hex.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "services/objects/buckets.h"
#include "services/objects/dialect_mark.h"

namespace sandstore {

namespace {

// Longer than a gateway caches a bucket's record.
constexpr uint64_t kBucketCacheExpiryUs = s3::Buckets::kFreshUs + s3::Buckets::kFreshUs / 4;

// The position after the tag, comment or CDATA section that starts at `at`.
size_t end_of_markup(std::string_view xml, size_t at) {
    const std::string_view rest = xml.substr(at);
    const std::string_view end = rest.starts_with("<!--") ? "-->" : rest.starts_with("<![CDATA[") ? "]]>" : ">";
    const size_t found = xml.find(end, at);
    return found == std::string_view::npos ? xml.size() : found + end.size();
}

// The gateway has validated the document, so its only Status elements are those of rules, and they contain only text.
std::string with_rules_disabled(std::string_view xml) {
    std::string result;
    bool is_in_status = false;
    for (size_t at = 0; at < xml.size();) {
        const size_t end = xml[at] == '<' ? end_of_markup(xml, at) : std::min(xml.find('<', at), xml.size());
        const std::string_view token = xml.substr(at, end - at);
        at = end;
        if (token.starts_with("</")) is_in_status = false;
        if (is_in_status) continue;
        result += token;
        if (!token.starts_with('<') || token.starts_with("</") || token.starts_with("<!")) continue;
        const std::string_view name = token.substr(1, token.find_first_of(" \t\r\n>") - 1);
        is_in_status = name == "Status" || name.ends_with(":Status");
        if (is_in_status) result += "Disabled";
    }
    return result;
}

void rename_policy_resources(const std::string& from, const std::string& to, Json::Value* value) {
    if (value->isString()) {
        const std::string text = value->asString();
        if (text == from || text.starts_with(from + "/")) *value = to + text.substr(from.size());
        // MinIO's dialect allows "pho*" for the bucket "photos", and such a Deny must hold under the new name too.
        const size_t star = text.find('*');
        if (text.starts_with("arn:aws:s3:::") && star != std::string::npos && from.starts_with(text.substr(0, star)))
            *value = "arn:aws:s3:::" + text.substr(star);
    }
    if (!value->isArray() && !value->isObject()) return;
    for (Json::Value& child : *value) rename_policy_resources(from, to, &child);
}

// Compare-and-swap. An empty value removes the row.
Result<pb::RowsChanged> swap_bucket_row(Client& client, const std::string& name, uint64_t version, std::string value) {
    pb::ChangeRows changes;
    changes.add_conditions()->set_key(name);
    changes.mutable_conditions(0)->set_version(version);
    pb::ChangeRows::Change& change = *changes.add_changes();
    if (value.empty()) {
        *change.mutable_remove() = Table::only(name);
    } else {
        change.mutable_put()->set_key(name);
        change.mutable_put()->set_value(std::move(value));
    }
    return Table(client, kBucketsTable).change(std::move(changes));
}

std::string as_delete_marker(const std::string& value) {
    pb::ObjectVersion object;
    object.ParseFromString(value);
    pb::ObjectVersion marker;
    marker.set_marker(true);
    marker.set_sequence(object.sequence());
    marker.set_named(object.named());
    if (object.has_imported()) *marker.mutable_imported() = object.imported();
    marker.set_modified_us(object.modified_us());
    marker.set_replaced_us(object.replaced_us());
    return marker.SerializeAsString();
}

}  // namespace

// --- Settings --------------------------------------------------------------------------------------------------------

int disable_lifecycle(pb::Bucket* bucket) {
    const int enabled = bucket->lifecycle_size();
    bucket->clear_lifecycle();
    const auto document = bucket->mutable_documents()->find("lifecycle");
    if (document != bucket->mutable_documents()->end()) document->second = with_rules_disabled(document->second);
    return enabled;
}

ClientStatus rename_bucket(const std::string& name, pb::Bucket* bucket) {
    const auto document = bucket->mutable_documents()->find("policy");
    if (name != bucket->name() && document != bucket->mutable_documents()->end()) {
        std::string& text = document->second;
        Json::Value policy;
        const std::unique_ptr<Json::CharReader> reader(Json::CharReaderBuilder().newCharReader());
        if (!reader->parse(text.data(), text.data() + text.size(), &policy, nullptr)) {
            return ClientStatus(pb::STATUS_EINVAL, "its policy is not valid JSON");
        }
        rename_policy_resources("arn:aws:s3:::" + bucket->name(), "arn:aws:s3:::" + name, &policy);
        Json::StreamWriterBuilder writer;
        writer["indentation"] = "";
        writer["emitUTF8"] = true;
        text = Json::writeString(writer, policy);
    }
    if (name != bucket->name() && bucket->has_pairing()) bucket->mutable_pairing()->clear_id();
    bucket->set_name(name);
    return {};
}

ClientStatus recover_dialect(Client& client, const std::string& directory, pb::Bucket* bucket) {
    const Result<std::string> mark = client.extended_attribute(directory, s3::kMinioDialectMark);
    if (mark.ok()) bucket->set_dialect(pb::DIALECT_MINIO);
    return mark.code() == pb::STATUS_ENODATA ? ClientStatus() : mark.status();
}

// --- Records ---------------------------------------------------------------------------------------------------------

ClientStatus read_bucket_records(Client& client, std::map<std::string, BucketRecord>* records) {
    Table table(client, kBucketsTable);
    const ClientStatus status = for_each_row(table, [records](const pb::TableRow& row) {
        if (row.key() == kRestoreMark) return ClientStatus();
        BucketRecord& record = (*records)[row.key()];
        record.version = row.version();
        if (record.settings.ParseFromString(row.value())) return ClientStatus();
        return ClientStatus(pb::STATUS_CORRUPTED, str_cat(one_line(row.key()), " is not a valid bucket record"));
    });
    return status.code == pb::STATUS_ENOENT ? ClientStatus() : status;
}

ClientOptions unguarded_options(const Client& client) {
    ClientOptions options = client.options();
    options.changes_service_storage = true;
    return options;
}

ClientStatus remove_bucket_storage(const Client& client, const std::string& table) {
    Client remover(unguarded_options(client));
    ClientStatus status = Table(remover, table).remove();
    if (status.ok() || status.code == pb::STATUS_ENOENT) status = remover.remove_tree(blob_directory(table));
    return status.code == pb::STATUS_ENOENT ? ClientStatus() : status;
}

ClientStatus remove_deleted_bucket(Client& client, const BucketRecord& record) {
    SANDSTORE_CHECK(record.settings.deleted(), "removing the data of the live bucket ", record.settings.name());
    ClientStatus status = remove_bucket_storage(client, bucket_table(record.settings.name(), record.settings.id()));
    if (!status.ok()) return status;
    Client remover(unguarded_options(client));
    status = swap_bucket_row(remover, record.settings.name(), record.version, "").status();
    // A gateway that has already read the row removes the same table and directory after this delay.
    client.run_until([] { return false; }, 2 * kBucketCacheExpiryUs);
    return status;
}

ClientStatus publish_bucket(Client& client, const pb::Bucket& settings, uint64_t version) {
    ClientStatus made = Table(client, kBucketsTable).make();
    if (!made.ok() && made.code != pb::STATUS_EEXIST) return made;
    pb::Bucket published = settings;
    if (published.has_pairing()) {  // Its new writes do not follow those that the backup lacks.
        std::random_device random;
        published.mutable_pairing()->set_site(std::uniform_int_distribution<uint64_t>(1)(random));
    }
    const Result<pb::RowsChanged> changed =
        swap_bucket_row(client, settings.name(), version, published.SerializeAsString());
    if (!changed.ok()) return changed.status();
    if (changed->refused()) {
        return ClientStatus(pb::STATUS_EEXIST, "another client created or changed it during the restore");
    }
    return {};
}

void await_bucket_caches(Client& client) {
    client.run_until([] { return false; }, kBucketCacheExpiryUs);
}

// --- Content ---------------------------------------------------------------------------------------------------------

ClientStatus make_blob_directory(Client& client, const std::string& path) {
    constexpr uint32_t kOnlyRootMode = 0700;
    Result<pb::Attributes> made = client.stat(path);
    if (made.ok()) {
        if (made->uid() == 0 || made->mode() != kOnlyRootMode) return {};
        // An empty directory of another owner is left from a run that was interrupted between the two steps.
        const Result<std::vector<pb::DirectoryEntry>> entries = client.list(path);
        if (!entries.ok() || !entries->empty()) return entries.status();
    }
    if (made.code() == pb::STATUS_ENOENT) made = client.make_directory(path, true, kOnlyRootMode);
    if (!made.ok() || (made->uid() == 0 && made->gid() == 0)) return made.status();
    pb::SetAttributes owner;
    owner.mutable_at()->set_inode(made->inode());
    owner.set_uid(0);
    owner.set_gid(0);
    return client.set_attributes(std::move(owner)).status();
}

ClientStatus remove_lost_objects(Client& client, const pb::Bucket& settings, const std::set<std::string>* blobs) {
    if (blobs != nullptr && blobs->empty()) return {};
    const std::string name = bucket_table(settings.name(), settings.id());
    Client remover(unguarded_options(client));
    Table table(remover, name);
    return for_each_row(table, [&](const pb::TableRow& row) {
        const std::vector<pb::ObjectPart> parts = blob_parts_of(row);
        const auto is_lost = [&](const pb::ObjectPart& part) {
            return (blobs == nullptr || blobs->contains(to_hex(part.blob()))) &&
                   client.stat(blob_path(name, part.blob())).code() == pb::STATUS_ENOENT;
        };
        if (std::ranges::none_of(parts, is_lost)) return ClientStatus();
        pb::ChangeRows changes;
        if (settings.versioning() == pb::VERSIONING_OFF || kind_of(row.key()) == RowKind::kPart) {
            *changes.add_changes()->mutable_remove() = Table::only(row.key());
        } else {
            pb::TableRow& marker = *changes.add_changes()->mutable_put();
            marker.set_key(row.key());
            marker.set_value(as_delete_marker(row.value()));
        }
        if (pb::ObjectVersion object; kind_of(row.key()) != RowKind::kPart && object.ParseFromString(row.value())) {
            pb::KeyRange& part_index = *changes.add_changes()->mutable_remove();
            part_index.set_from(row_of(home_of(row.key()), RowKind::kIndex, object.sequence()));
            part_index.set_to(part_index.from() + '\xff');
        }
        backup_says(str_cat(describe_object(name, row.key()), " is not restored: the backup lacks its content"));
        ClientStatus status = table.change(std::move(changes)).status();
        for (const pb::ObjectPart& part : parts) {  // No row names the other parts of a multipart object any more.
            if (status.ok()) status = remover.remove_file(blob_path(name, part.blob()));
            if (status.code == pb::STATUS_ENOENT) status = {};
        }
        return status;
    });
}

void BlobSelector::inherit_settings(pb::BackupEntry* entry) const {
    if (entry->copies() == 0) entry->set_copies(above_.copies());
    if (!entry->has_coding() && above_.has_coding()) *entry->mutable_coding() = above_.coding();
}

Result<bool> BlobSelector::select(pb::BackupEntry* entry) {
    if (entry->parent() == 0) {
        root_ = entry->inode();
        above_ = *entry;
        selected_ = {};
        entry->clear_copies();
        entry->clear_coding();
        return true;
    }
    if (entry->parent() == root_) {
        if (!entry->directory() || entry->name() != kBlobsDirectory.substr(1)) return false;
        inherit_settings(entry);
        above_ = *entry;
        return false;
    }
    if (entry->parent() == above_.inode()) {
        const auto name = names_.find(entry->name());
        if (!entry->directory() || name == names_.end()) return false;
        inherit_settings(entry);
        entry->set_parent(root_);
        entry->set_name(name->second);
    } else if (!selected_.contains(entry->parent())) {
        return false;
    }
    if (entry->other_name() && !selected_.contains(entry->inode())) {
        return ClientStatus(pb::STATUS_EINVAL, str_cat(one_line(entry->name()), " is a hard link to a file outside ",
                                                       "the bucket; restore the whole backup into a new cluster"));
    }
    if (entry->directory() || entry->has_other_names()) selected_.put(entry->inode());
    return true;
}

}  // namespace sandstore
