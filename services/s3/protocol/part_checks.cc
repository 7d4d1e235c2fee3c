#include "services/s3/protocol/part_checks.h"

#include "runtime/text/base64.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/error_fields.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kListedPartBytesMin = 5 << 20;

bool has_checksum(const pb::ObjectPart& part, pb::ChecksumKind kept, pb::ChecksumKind kind, std::string_view text) {
    if (kind == kept) return text == base64_encode(part.checksum());
    // Only an upload without an algorithm takes other checksums, and it keeps CRC64NVME. Below feature level 11 the
    // checksum was verified but not stored, so the part's ETag has to suffice.
    if (!part.has_sent_checksum_kind()) return kept == pb::CHECKSUM_CRC64NVME;
    return kind == part.sent_checksum_kind() && text == base64_encode(part.sent_checksum());
}

}  // namespace

void fail_invalid_part(const Element& listed) {
    fail(kInvalidPart, "A part was not uploaded, or its ETag or checksum does not match.",
         error_field("PartNumber", trimmed(listed["PartNumber"].text)) +
             error_field("ETag", unquoted(listed["ETag"].text)));
}

void check_listed_part(const Element& listed, pb::ChecksumKind kept, pb::ObjectPart* uploaded) {
    for (const Element& child : listed.children) {
        for (const ChecksumNames& names : checksum_kinds()) {
            if (child.name == names.element && !child.text.empty() &&
                !has_checksum(*uploaded, kept, names.kind, child.text))
                fail_invalid_part(listed);
        }
    }
    uploaded->clear_sent_checksum_kind();
    uploaded->clear_sent_checksum();
}

void check_part_sizes(const pb::ObjectVersion& object) {
    for (int i = 0; i + 1 < object.parts_size(); ++i) {
        const pb::ObjectPart& part = object.parts(i);
        if (part.size() >= kListedPartBytesMin) continue;
        fail(kEntityTooSmall, "Each part except the last must be at least 5 MiB.",
             str_cat(error_field("PartNumber", part.number()), error_field("ProposedSize", part.size()),
                     error_field("MinSizeAllowed", kListedPartBytesMin)));
    }
}

}  // namespace sandstore::s3
