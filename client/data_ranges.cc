// Which parts of a sparse file hold data.
#include "client/client.h"
#include "client/settings.h"

namespace sandstore {

Result<std::vector<pb::FileRange>> Client::data_ranges(std::string_view path) {
    pb::ReadExtents file;
    file.mutable_at()->set_path(std::string(path));
    return data_ranges_of(std::move(file));
}

Result<std::vector<pb::FileRange>> Client::data_ranges_of(pb::ReadExtents file) {
    std::vector<pb::FileRange> ranges;
    for (uint64_t end = 0;;) {
        file.set_offset(end);
        file.set_length(kFileOffsetMax - end);
        pb::Query request;
        *request.mutable_read_extents() = file;
        const Result<pb::QueryResult> page = query(std::move(request));
        if (!page.ok()) return page.status();
        for (const pb::Extent& extent : page->extents()) {
            if (extent.length() == 0) continue;
            if (extent.offset() < end) {
                return ClientStatus(pb::STATUS_INTERNAL, "the server returned overlapping or invalid extents");
            }
            if (ranges.empty() || extent.offset() != end) ranges.emplace_back().set_offset(extent.offset());
            end = extent.offset() + extent.length();
            ranges.back().set_length(end - ranges.back().offset());
        }
        if (!page->more() || end == file.offset()) return ranges;
        // The other pages must describe the same content, whatever happens to the name.
        file.mutable_at()->Clear();
        file.mutable_at()->set_inode(page->attributes().inode());
        file.set_content(page->content());
    }
}

}  // namespace sandstore
