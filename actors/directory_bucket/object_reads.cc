#include "actors/directory_bucket/object_reads.h"

#include "actors/directory_bucket/key_listing.h"
#include "actors/directory_bucket/object_attributes.h"
#include "actors/directory_bucket/ownership.h"
#include "actors/objects/object_keys.h"
#include "runtime/features/latest.h"

namespace sandstore {
namespace {

void add_inline_content(const Namespace& files, pb::ObjectVersion* object) {
    constexpr uint32_t kGatheredExtentsMax = 64;
    if (object->size() > kInlineExtentBytesMax ||
        files.inodes().at(object->file().inode()).extents > kGatheredExtentsMax)
        return;
    std::string data;
    files.extents().for_each_in(object->file().content(), 0, object->size(), [&](const FileExtent& extent) {
        if (!InlineTable::holds(extent.chunk)) return false;
        data += files.inline_contents().bytes_of(extent.chunk).substr(extent.chunk_offset, extent.length);
        return true;
    });
    if (data.size() == object->size()) object->set_data(std::move(data));
}

// A rename of a directory also gives a key other content.
void add_change_times(const ServedTree& tree, const ServedTree::Place& place, pb::ObjectFile* file) {
    const InodeTable& inodes = tree.files().inodes();
    uint64_t latest_us = file->change_time_us();
    for (uint64_t id = place.directory; id != tree.top(); id = inodes.at(id).parent)
        latest_us = std::max(latest_us, inodes.at(id).change_time_us);
    file->set_path_change_time_us(latest_us);
    file->set_is_as_uploaded(file->change_time_us() == inodes.at(place.inode).birth_time_us &&
                             tree.files().attributes().find(place.inode, AttributeTable::kObjectDigests) != nullptr);
}

}  // namespace

Outcome read_file_objects(const Namespace& files, const pb::ReadFileObjects& query, pb::ObjectsRead* result) {
    ServedTree tree(files, query.has_caller() ? &query.caller() : nullptr);
    if (Outcome outcome = tree.open(query.directory()); !outcome.ok()) return outcome;
    const pb::ReadObjects& read = query.read();
    if (read.has_list()) return list_keys(tree, read, result);
    ServedTree::Place place;
    if (Outcome outcome = tree.find(read.key(), &place); !outcome.ok()) return outcome;
    if (query.has_put_bytes()) return tree.may_put(place, query.put_bytes(), feature::kLatest);
    const uint64_t version = read.get().version();
    if (!tree.is_object(place.inode) || version > kNullVersion) {
        result->set_refusal(version == kCurrentVersion ? pb::REFUSAL_NO_SUCH_KEY : pb::REFUSAL_NO_SUCH_VERSION);
        return {};
    }
    if (Outcome outcome = tree.may_read(place.directory, place.inode); !outcome.ok()) return outcome;
    describe_file(files, place.inode, ObjectDetail::kFull, result->mutable_object());
    add_change_times(tree, place, result->mutable_object()->mutable_file());
    if (read.get().with_ownership())
        result->mutable_object()->mutable_file()->set_ownership(encode_ownership(ownership_at(tree, place)));
    if (!read.get().without_data()) add_inline_content(files, result->mutable_object());
    return {};
}

}  // namespace sandstore
