#include "services/search/core/request_body.h"

#include "search/base/error.h"
#include "services/cluster/router.h"
#include "services/policy/request_context.h"

namespace sandstore::search {
namespace {

constexpr size_t kInflatedPieceBytes = 64 << 10;
constexpr size_t kInflatedPerTurnBytes = 512 << 10;  // Then the loop does other work.

}  // namespace

RequestBody::RequestBody(HttpExchange& exchange, const cluster::World& world, uint64_t bytes_max)
    : exchange_(exchange), world_(world), bytes_max_(bytes_max) {
    check_size(exchange.head().content_length.value_or(0));
    const std::string encoding = lower_case(value_in(exchange.head().headers, "content-encoding"));
    if (encoding == "gzip" || encoding == "x-gzip" || encoding == "deflate") {
        inflater_.emplace();
    } else if (!encoding.empty() && encoding != "identity") {
        fail(415, "illegal_argument_exception", "Sandstore does not support the Content-Encoding [", encoding,
             "]; use gzip");
    }
}

void RequestBody::check_size(uint64_t bytes) const {
    if (bytes <= bytes_max_) return;
    fail(413, "content_too_long_exception", "the request body is larger than the limit of ", bytes_max_,
         " bytes; send smaller requests");
}

Task<std::string> RequestBody::read() {
    while (true) {
        if (inflater_) {
            if (inflated_in_turn_bytes_ >= kInflatedPerTurnBytes) {
                inflated_in_turn_bytes_ = 0;
                co_await world_.sleep(0);
            }
            std::string inflated = inflater_->next(kInflatedPieceBytes);
            inflated_in_turn_bytes_ += inflated.size();
            check_size(inflated_bytes_ += inflated.size());
            if (!inflated.empty()) co_return inflated;
        }
        std::string piece = co_await exchange_.read();
        check_size(received_bytes_ += piece.size());
        if (piece.empty() && inflater_ && !inflater_->is_complete())
            illegal_argument("cannot decompress the request body: it is truncated");
        if (piece.empty() || !inflater_) co_return piece;
        inflater_->feed(std::move(piece));
    }
}

}  // namespace sandstore::search
