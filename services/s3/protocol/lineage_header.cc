#include "services/s3/protocol/lineage_header.h"

#include <utility>

#include "actors/objects/lineage.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {

std::optional<LineageHeader> LineageHeader::parse(std::string_view text) {
    const std::optional<uint64_t> sequence = whole_number(take_until(&text, "."));
    const std::optional<std::string> message = base64url_decode(text);
    LineageHeader header;
    if (!sequence || !message || !header.lineage.ParseFromString(*message)) return std::nullopt;
    header.sequence = *sequence;
    header.lineage.DiscardUnknownFields();  // They would be stored, and nothing bounds them.
    return header;
}

std::string LineageHeader::text() const {
    return str_cat(sequence, ".", base64url_encode(lineage.SerializeAsString()));
}

pb::Lineage requested_lineage(std::string_view operation, std::string_view header) {
    if (header.empty() || !is_among("PutObject CopyObject CompleteMultipartUpload", operation)) return {};
    LineageHeader parsed = LineageHeader::parse(header).value_or(LineageHeader());
    if (!is_valid_replica_lineage(parsed.lineage))
        fail(kInvalidArgument, str_cat("The header ", kLineageHeader, " is invalid. Only replication rules send it."));
    return std::move(parsed.lineage);
}

}  // namespace sandstore::s3
