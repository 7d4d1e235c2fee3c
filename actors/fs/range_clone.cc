#include "actors/fs/range_clone.h"

#include <algorithm>

#include "actors/fs/prefetch.h"
#include "runtime/check.h"

namespace sandstore {

Outcome RangeClone::apply(const pb::CloneRange& request, const Occasion& when, Namespace* files,
                          pb::MutationResult* result) {
    uint64_t from = 0;
    uint64_t to = 0;
    if (Outcome outcome = files->locate_file(request.from(), &from); !outcome.ok()) return outcome;
    if (Outcome outcome = files->locate_file(request.to(), &to); !outcome.ok()) return outcome;
    if (Outcome outcome = files->check_changeable(to); !outcome.ok()) return outcome;
    const Inode source = files->inodes_.at(from);
    const uint64_t offset = request.from_offset();
    const uint64_t begin = request.to_offset();
    uint64_t length = std::min(request.length(), source.size - std::min(source.size, offset));
    if (begin > kFileBytesMax || length > kFileBytesMax - begin) return pb::STATUS_EFBIG;
    if (from == to && offset < begin + length && begin < offset + length)
        return {pb::STATUS_EINVAL, "the ranges overlap"};
    if (length == 0) return {};

    std::vector<FileExtent> extents;
    Namespace::RequestedExtents chunks;
    files->extents_.for_each_in(source.content, offset, length, [&](FileExtent extent) {
        if (extents.size() == kExtentsMax) {
            length = extent.offset - offset;
            return false;
        }
        prefetch_chunk(*files, extent.chunk);
        fill_chunk_id(extent.chunk, chunks.Add()->mutable_chunk()->mutable_id());
        extent.offset = extent.offset - offset + begin;
        extents.push_back(extent);
        return true;
    });
    const Inode before = files->inodes_.at(to);
    if (before.extents + extents.size() + 1 > kFileExtentsMax)
        return {pb::STATUS_EFBIG,
                "file has too many extents (limit 1048576); rewrite it sequentially to defragment it"};
    if (Outcome room = files->check_size(to, std::max(before.size, begin + length), when); !room.ok()) return room;

    replace(to, begin, begin + length, extents, when, files);
    files->count_size(to, before.size);
    files->note_write(to, before, begin, when);
    result->set_raises_copies(files->protect_extents(to, chunks, when));
    result->set_cloned_bytes(length);
    files->fill_attributes(to, result->mutable_attributes());
    return {};
}

void RangeClone::replace(uint64_t id, uint64_t begin, uint64_t end, const std::vector<FileExtent>& extents,
                         const Occasion& when, Namespace* files) {
    Namespace::Content content = Namespace::content_of(files->inodes_.at(id));
    if (content.extents > 0) {
        ExtentTable::Changes changes;
        files->extents_.clear(content.id, begin, end, &changes);
        files->account(id, std::move(changes), &content);
    } else if (!extents.empty()) {
        content.id = files->next_content_++;
    }
    for (const FileExtent& extent : extents) {
        SANDSTORE_CHECK(begin <= extent.offset && extent.end() <= end, "inode ", id, " extent at ", extent.offset);
        ExtentTable::Changes changes;
        files->extents_.overwrite(content.id, extent, &changes);
        files->account(id, std::move(changes), &content);
    }
    auto edit = files->inodes_.edit(id);
    Namespace::store(content, edit, begin);
    edit->size = std::max(edit->size, end);
    edit->touch_content(when.time_us);
}

}  // namespace sandstore
