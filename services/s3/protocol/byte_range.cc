#include "services/s3/protocol/byte_range.h"

#include <algorithm>

#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::s3 {

std::optional<pb::PartSelection> parts_of_range(std::string_view header) {
    if (take_until(&header, "=") != "bytes" || header.find('-') == std::string_view::npos) return std::nullopt;
    const std::string_view from = take_until(&header, "-");
    const std::optional<uint64_t> first = whole_number(from);
    const std::optional<uint64_t> last = header.empty() && first ? UINT64_MAX : whole_number(header);
    if (!last || (!from.empty() && (!first || *first > *last))) return std::nullopt;
    pb::PartSelection wanted;
    first ? wanted.set_offset(*first) : wanted.set_last_bytes(*last);
    wanted.set_count(first ? std::min(*last - *first, UINT64_MAX - 1) + 1 : *last);
    return wanted;
}

std::optional<ByteRange> byte_range_in(std::string_view header, uint64_t size) {
    const std::optional<pb::PartSelection> wanted = parts_of_range(header);
    if (!wanted) return std::nullopt;
    const uint64_t offset = wanted->has_offset() ? wanted->offset() : size - std::min(size, wanted->last_bytes());
    if (offset < size) return ByteRange{offset, std::min(wanted->count(), size - offset)};
    fail({416, "InvalidRange"}, "The requested range is not satisfiable",
         XmlWriter().add("ActualObjectSize", size).finish(), str_cat("Content-Range: bytes */", size, "\r\n"));
}

}  // namespace sandstore::s3
