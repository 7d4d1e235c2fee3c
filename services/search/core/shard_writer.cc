// ShardClient::write(): splits items into requests, and follows partial replies and mapping updates.
#include <algorithm>
#include <iterator>

#include "runtime/hex.h"
#include "search/index/index_definition.h"
#include "services/cluster/router.h"
#include "services/search/core/errors.h"
#include "services/search/core/shard_client.h"
#include "services/search/core/shard_delivery.h"

namespace sandstore::search {
namespace {

constexpr size_t kWriteItemOverheadBytes = 64;
constexpr int kFruitlessRequestsMax = 32;  // In a row, as when other writers keep changing the mapping.

}  // namespace

class ShardClient::ItemWriter {
 public:
    ItemWriter(ShardClient& client, IndexPointer index, uint32_t shard, std::vector<WriteItem> items,
               ShardWriteOptions options)
        : client_(client),
          index_(std::move(index)),
          shard_(shard),
          items_(std::move(items)),
          options_(std::move(options)),
          needs_refresh_(options_.refresh) {
        outcome_.results.reserve(items_.size());
    }

    Task<ShardWriteOutcome> run() {
        try {
            co_await send_all();
        } catch (const std::exception&) {
            outcome_.error = current_error();
        }
        while (next() < items_.size()) fail_next(*outcome_.error);
        co_return std::move(outcome_);
    }

 private:
    struct Request {
        size_t begin = 0;
        size_t end = 0;
        bool refreshes = false;
        std::string bytes;
    };

    size_t next() const { return outcome_.results.size(); }
    bool is_too_large(size_t item) const { return items_[item].body.size() > kDocumentBytesMax; }
    void fail_next(Error error) { outcome_.results.emplace_back().error = std::move(error); }

    Request prepare(size_t begin) {
        size_t end = begin;
        for (size_t bytes = 0; end < items_.size() && end - begin < items_max_ && !is_too_large(end); ++end) {
            const WriteItem& item = items_[end];
            bytes += item.body.size() + item.id.size() + item.routing.size() + kWriteItemOverheadBytes;
            if (bytes > kWriteRequestBytes && end > begin) break;
        }
        WriteRequest request;
        if (client_.sender_.empty()) client_.sender_ = client_.router_.world().random(WriteRequest::kSenderBytes);
        request.request_id = client_.sender_ + big_endian(++client_.write_requests_);
        request.refresh = needs_refresh_ && end == items_.size();
        request.items.assign(std::make_move_iterator(items_.begin() + begin),
                             std::make_move_iterator(items_.begin() + end));
        std::string bytes = request.encode();
        std::ranges::move(request.items, items_.begin() + begin);  // The shard may ask for some of them again.
        return {begin, end, request.refresh, std::move(bytes)};
    }

    Task<ShardAnswer> send(std::string bytes) {
        ShardCallOptions options;
        options.retry_us = std::min(options_.timeout_us, ShardWriteOptions().timeout_us);
        return client_.deliver({index_, shard_, ShardRequest::Kind::kWrite, std::move(bytes), options, options_.guard,
                                &outcome_.replicas});
    }

    Task<> send_all() {
        std::optional<Request> prepared;
        for (int fruitless = 0; next() < items_.size() || needs_refresh_;) {
            if (next() < items_.size() && is_too_large(next())) {
                fail_next({400, "illegal_argument_exception",
                           str_cat("the document has ", items_[next()].body.size(), " bytes, more than the limit of ",
                                   kDocumentBytesMax)});
                continue;
            }
            Request request = prepared && prepared->begin == next() ? std::move(*prepared) : prepare(next());
            prepared.reset();
            const Task<ShardAnswer> in_flight = send(std::move(request.bytes));
            if (request.end < items_.size() && !is_too_large(request.end)) prepared = prepare(request.end);
            const ShardAnswer answer = co_await in_flight;
            if (answer.error) throw Error(*answer.error);
            WriteReply reply = WriteReply::decode(answer.body);
            if (reply.results.size() > request.end - request.begin) corrupt(answer.node, " returned too many results");
            for (WriteResult& result : reply.results) {
                items_[next()] = WriteItem();
                outcome_.results.push_back(std::move(result));
            }
            if (options_.on_reply) options_.on_reply(answer.body.size());
            if (next() == request.end) {
                if (request.refreshes) needs_refresh_ = false;
                items_max_ = std::min(2 * items_max_, kWriteRequestBytes);
            } else if (!reply.mapping_update.empty()) {
                co_await update_mapping(std::move(reply.mapping_update), request.end - next());
            }
            fruitless = next() == request.begin ? fruitless + 1 : 0;
            if (fruitless > kFruitlessRequestsMax) {
                fail(429, "rejected_execution_exception", "[", index_->name, "][", shard_,
                     "] made no progress with the request; try again");
            }
        }
    }

    // `mapping` has the new fields of the next `items` items.
    Task<> update_mapping(std::string mapping, size_t items) {
        if (options_.guard) co_await options_.guard(false);
        try {
            index_ = co_await client_.update_mapping_(index_, std::move(mapping));
        } catch (const Error& error) {
            if (error.status != 400 && error.status != 403) throw;
            // Only the item that causes the failure may fail, so the items go one by one until it is found.
            if (items == 1) fail_next(error);
            items_max_ = 1;
        }
    }

    ShardClient& client_;
    IndexPointer index_;
    const uint32_t shard_;
    std::vector<WriteItem> items_;
    const ShardWriteOptions options_;
    bool needs_refresh_;
    size_t items_max_ = kWriteRequestBytes;  // In one request.
    ShardWriteOutcome outcome_;
};

Task<ShardWriteOutcome> ShardClient::write(IndexPointer index, uint32_t shard, std::vector<WriteItem> items,
                                           ShardWriteOptions options) {
    ItemWriter writer(*this, std::move(index), shard, std::move(items), std::move(options));
    co_return co_await writer.run();
}

}  // namespace sandstore::search
