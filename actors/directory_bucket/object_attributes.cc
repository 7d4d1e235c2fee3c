#include "actors/directory_bucket/object_attributes.h"

#include <algorithm>

#include "actors/objects/object_headers.h"
#include "actors/state/state_hasher.h"
#include "runtime/hex.h"

namespace sandstore {
namespace {

constexpr std::string_view kEmptyMd5("\xd4\x1d\x8c\xd9\x8f\x00\xb2\x04\xe9\x80\x09\x98\xec\xf8\x42\x7e", 16);
constexpr size_t kServedHeaderBytesMax = 32 << 10;
constexpr uint64_t kHttpTimeMaxUs = 253'402'300'799'000'000;  // The end of the year 9999.

void copy_digests(const pb::ObjectVersion& from, pb::ObjectVersion* to) {
    to->set_size(from.size());
    to->set_etag(from.etag());
    to->set_parts_count(from.parts_count());
    to->set_checksum_kind(from.checksum_kind());
    to->set_checksum(from.checksum());
    to->set_composite(from.composite());
    to->set_upload(from.upload());
    if (from.parts_count() == 0) return;
    for (const pb::ObjectPart& part : from.parts()) {
        pb::ObjectPart& kept = *to->add_parts();
        kept.set_number(part.number());
        kept.set_size(part.size());
        kept.set_checksum(part.checksum());
    }
}

void copy_settings(const pb::ObjectVersion& from, pb::ObjectVersion* to) {
    *to->mutable_tags() = from.tags();
    if (pb::CannedAcl_IsValid(from.acl())) to->set_acl(from.acl());
    if (!from.storage_class().empty() && is_header_value(from.storage_class()))
        to->set_storage_class(from.storage_class());
}

bool are_digests_of(const pb::ObjectVersion& digests, uint64_t size) {
    uint64_t left = size;
    for (const pb::ObjectPart& part : digests.parts()) {
        if (part.size() > left) return false;
        left -= part.size();
    }
    return digests.size() == size && digests.etag().size() == kEmptyMd5.size() &&
           (digests.parts().empty() || left == 0) && pb::ChecksumKind_IsValid(digests.checksum_kind());
}

void add_stored_headers(const Namespace& files, uint64_t id, pb::ObjectVersion* object) {
    size_t bytes = 0;
    files.attributes().for_each(id, [&](const std::string& attribute, const std::string& value) {
        if (!attribute.starts_with(kHeaderAttributes)) return true;
        const std::string name = attribute.substr(kHeaderAttributes.size());
        bytes += name.size() + value.size();
        if (bytes > kServedHeaderBytesMax) return false;
        if (!is_stored_header(name) || !is_header_value(value)) return true;
        pb::NamedValue& header = *object->add_headers();
        header.set_name(name);
        header.set_value(value);
        return true;
    });
}

}  // namespace

std::string settings_attribute(const pb::ObjectVersion& object) {
    pb::ObjectVersion settings;
    copy_settings(object, &settings);
    return settings.SerializeAsString();
}

std::map<std::string, std::string> attributes_for_object(const pb::ObjectVersion& object) {
    std::map<std::string, std::string> attributes;
    pb::ObjectVersion digests;
    copy_digests(object, &digests);
    if (digests.ByteSizeLong() > kAttributeValueBytesMax) digests.clear_parts();
    attributes.emplace(AttributeTable::kObjectDigests, digests.SerializeAsString());
    if (std::string settings = settings_attribute(object); !settings.empty())
        attributes.emplace(AttributeTable::kObjectSettings, std::move(settings));
    for (const pb::NamedValue& header : object.headers())
        attributes[std::string(kHeaderAttributes) + header.name()] = header.value();
    return attributes;
}

void store_lineage(const pb::Lineage& lineage, std::map<std::string, std::string>* attributes) {
    const auto stored = attributes->find(std::string(AttributeTable::kObjectDigests));
    pb::ObjectVersion digests;
    if (stored == attributes->end() || !digests.ParseFromString(stored->second)) return;
    *digests.mutable_lineage() = lineage;
    if (digests.ByteSizeLong() > kAttributeValueBytesMax) digests.clear_parts();
    stored->second = digests.SerializeAsString();
}

size_t describe_file(const Namespace& files, uint64_t id, ObjectDetail detail, pb::ObjectVersion* object) {
    const Inode inode = files.inodes().at(id);
    pb::ObjectVersion stored;
    size_t parsed_bytes = 0;
    const auto parse = [&](std::string_view name) {
        const std::string* value = detail == ObjectDetail::kConcealed ? nullptr : files.attributes().find(id, name);
        if (value != nullptr) parsed_bytes += value->size();
        return value != nullptr && stored.ParseFromString(*value);
    };
    const uint64_t version = StateHasher(StateHasher::Kind::kInode).add(id).add(inode.change_time_us).value();
    object->set_sequence(version | 2);  // 0 and 1 have other meanings.
    object->set_size(inode.is_file() ? inode.size : 0);
    object->set_modified_us(inode.modify_time_us > kHttpTimeMaxUs ? inode.change_time_us : inode.modify_time_us);
    if (parse(AttributeTable::kObjectSettings)) copy_settings(stored, object);
    if (parse(AttributeTable::kObjectDigests) && are_digests_of(stored, object->size())) {
        object->set_etag(stored.etag());
        object->set_parts_count(stored.parts_count());
        if (detail == ObjectDetail::kFull) copy_digests(stored, object);
        if (detail == ObjectDetail::kFull && stored.has_lineage()) *object->mutable_lineage() = stored.lineage();
    } else if (object->size() == 0) {
        object->set_etag(std::string(kEmptyMd5));
    } else {
        // With a count of parts the ETag has a dash, which tells clients that it is no MD5.
        object->set_etag(big_endian(version) + big_endian(inode.change_time_us));
        object->set_parts_count(1);
    }
    object->mutable_file()->set_change_time_us(inode.change_time_us);
    if (detail != ObjectDetail::kFull) {
        object->clear_tags();
        return parsed_bytes;
    }
    add_stored_headers(files, id, object);
    if (object->parts().empty()) {
        object->add_parts()->set_size(object->size());
        object->mutable_parts(0)->set_number(std::min(object->parts_count(), 1U));
    }
    pb::ObjectFile& file = *object->mutable_file();
    file.set_inode(id);
    file.set_content(inode.is_file() ? inode.content : 0);
    return parsed_bytes;
}

}  // namespace sandstore
