#include "services/s3/protocol/pair_headers.h"

#include "actors/objects/ancestry.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {

std::optional<ArrivalHeader> ArrivalHeader::parse(std::string_view text) {
    constexpr uint64_t kArrivalTimeMaxUs = 253'402'300'799 * kSecondUs;  // The end of the year 9999.
    ArrivalHeader header{.pair = whole_number(take_until(&text, ".")).value_or(0)};
    const std::optional<std::string> message = base64url_decode(text);
    if (header.pair == 0 || !message || !header.arrival.ParseFromString(*message)) return std::nullopt;
    header.arrival.DiscardUnknownFields();  // They would be stored, and nothing bounds them.
    if (!is_valid_arrival(header.arrival) || header.arrival.modified_us() > kArrivalTimeMaxUs) return std::nullopt;
    return header;
}

std::string ArrivalHeader::text() const {
    return str_cat(pair, ".", base64url_encode(arrival.SerializeAsString()));
}

}  // namespace sandstore::s3
