#include "services/s3/listed_metadata.h"

#include <cctype>

#include "runtime/text/utf8.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kMetadataReadsAtOnce = 64;

Task<> read_entry_metadata(Call& call, pb::ObjectEntry* entry) {
    pb::ObjectVersion& object = *entry->mutable_object();
    FileCaller caller = call.bucket->is_directory() ? call.file_caller(false) : std::nullopt;
    pb::ObjectsRead found;
    try {
        found = co_await call.store.get(*call.bucket, entry->key(), version_of(object), false, &call.reading,
                                        std::move(caller));
    } catch (const Error& error) {
        if (error.code != kAccessDenied) throw;  // A file's mode can hide it.
    }
    object.mutable_headers()->Swap(found.mutable_object()->mutable_headers());
    object.mutable_tags()->Swap(found.mutable_object()->mutable_tags());
    object.set_acl(found.object().acl());
}

// MinIO spells user metadata as Go does: X-Amz-Meta-Color. Empty: the header's name is not valid in XML.
std::string element_of_header(std::string name) {
    if (name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") != std::string::npos) return "";
    if (!name.starts_with("x-amz-meta-")) return name;
    for (size_t i = 0; i < name.size(); ++i) {
        if (i == 0 || name[i - 1] == '-') name[i] = static_cast<char>(std::toupper(name[i]));
    }
    return name;
}

}  // namespace

Task<> read_listed_metadata(Call& call, pb::ObjectsRead* page) {
    for (int next = 0; next < page->entries_size();) {
        std::vector<Task<>> reads;
        for (; next < page->entries_size() && reads.size() < kMetadataReadsAtOnce; ++next) {
            pb::ObjectEntry* entry = page->mutable_entries(next);
            if (!entry->is_prefix() && !entry->object().marker()) reads.push_back(read_entry_metadata(call, entry));
        }
        for (const Task<>& one : reads) co_await one;
    }
    co_await call.confirm_rights();
}

void add_listed_metadata(const Call& call, const pb::ObjectEntry& entry, XmlWriter* xml) {
    const pb::ObjectVersion& object = entry.object();
    if (!object.tags().empty() && call.may_show("s3:GetObjectTagging", entry))
        xml->add("UserTags", tags_header(object.tags()));
    // HeadObject shows the metadata of an SSE-C object only with its key.
    if (object.marker() || !object.key_check().empty() || !call.may_show("s3:GetObject", entry)) return;
    xml->open("UserMetadata");
    for (const pb::NamedValue& header : object.headers()) {
        const std::string name = element_of_header(header.name());
        if (!name.empty() && is_utf8(header.value())) xml->add(name, header.value());
    }
    xml->close();
}

}  // namespace sandstore::s3
