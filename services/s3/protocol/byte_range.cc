#include "services/s3/protocol/byte_range.h"

#include <algorithm>

#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::s3 {

std::optional<ByteRange> byte_range_in(std::string_view header, uint64_t size) {
    if (take_until(&header, "=") != "bytes" || header.find('-') == std::string_view::npos) return std::nullopt;
    const std::string_view from = take_until(&header, "-");
    const std::optional<uint64_t> first = whole_number(from);
    const std::optional<uint64_t> last = header.empty() && first ? UINT64_MAX : whole_number(header);
    if (!last || (!from.empty() && (!first || *first > *last))) return std::nullopt;
    const uint64_t offset = first.value_or(size - std::min(size, *last));
    if (offset < size) return ByteRange{offset, (first ? std::min(*last, size - 1) + 1 : size) - offset};
    fail({416, "InvalidRange"}, "The requested range is not satisfiable",
         XmlWriter().add("ActualObjectSize", size).finish(), str_cat("Content-Range: bytes */", size, "\r\n"));
}

}  // namespace sandstore::s3
