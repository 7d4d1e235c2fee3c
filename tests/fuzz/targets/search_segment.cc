// A search segment (search/store). The input is the segment's content, as if its page checksums were valid. Reading it
// through every access path, and merging it, may only succeed or throw an Error.
#include <memory>
#include <string>

#include "search/base/error.h"
#include "search/store/segment_merger.h"
#include "tests/fuzz/input.h"
#include "tests/search/store/segment_walker.h"

namespace sandstore::search {
namespace {

void try_search_segment(std::string_view content, bool merges) {
    BlockCache cache(1 << 20);
    try {
        auto segment = std::make_shared<SegmentReader>(std::make_shared<PagedFile>(cache, std::string(content)));
        if (merges) {
            auto live = std::make_shared<LiveDocs>(segment->doc_count());
            live->remove(0);
            const ShardSegment inputs[] = {{segment, live, 0}, {segment, nullptr, 0}};
            PagedWriter out;
            merge_segments(inputs, StoreOptions::tiny(), {}, &out);
            segment = std::make_shared<SegmentReader>(out.finish_and_open(cache));
        }
        const SegmentWalker walker(*segment);
    } catch (const Error& error) {
        SANDSTORE_CHECK(error.type == kCorruptIndex || error.type == "index_format_too_new_exception", error.type);
    }
}

}  // namespace
}  // namespace sandstore::search

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    for (const bool merges : {false, true})
        sandstore::search::try_search_segment(sandstore::text_of(data, size), merges);
    return 0;
}
