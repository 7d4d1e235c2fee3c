#include "actors/shard/shard_rows.h"

#include <algorithm>
#include <utility>

#include "runtime/check.h"
#include "runtime/hex.h"

namespace sandstore {
namespace {

constexpr size_t kNumberBytes = 8;
constexpr size_t kBatchHeaderBytes = kNumberBytes + 1;

uint64_t number_at(std::string_view bytes, size_t position) {
    uint64_t number = 0;
    for (const char byte : bytes.substr(std::min(bytes.size(), position * kNumberBytes), kNumberBytes)) {
        number = number << 8 | static_cast<uint8_t>(byte);
    }
    return number;
}

std::string batch_row(uint64_t number) {
    return "t" + big_endian(number);
}

pb::Query query_rows(std::string from, const char* to) {
    pb::Query query;
    query.mutable_read_rows()->mutable_range()->set_from(std::move(from));
    query.mutable_read_rows()->mutable_range()->set_to(to);
    return query;
}

}  // namespace

std::string ShardHead::encode() const {
    return batches == 0 ? "" : big_endian(batches) + big_endian(history) + big_endian(refreshed);
}

ShardHead ShardHead::decode(std::string_view value) {
    return {number_at(value, 0), number_at(value, 1), number_at(value, 2)};
}

pb::Query query_head_and_copies() {
    return query_rows(kShardCopiesRow, "t");
}

pb::ChangeRows change_if(const char* key, std::string value) {
    pb::ChangeRows change;
    pb::ChangeRows::Condition* condition = change.add_conditions();
    condition->set_key(key);
    condition->set_value(std::move(value));
    return change;
}

void add_put(pb::ChangeRows* change, std::string key, std::string value) {
    pb::TableRow* row = change->add_changes()->mutable_put();
    row->set_key(std::move(key));
    row->set_value(std::move(value));
}

void add_drop(pb::ChangeRows* change, uint64_t number) {
    pb::KeyRange* range = change->add_changes()->mutable_remove();
    range->set_from("t");
    range->set_to(batch_row(number));
}

std::vector<pb::ChangeRows> append_batch(const ShardHead& head, const ShardHead& next, const Payload& batch) {
    const size_t parts = batch.empty() ? 0 : (batch.size() - 1) / kShardPartBytes;
    SANDSTORE_CHECK(parts <= kShardPartsMax, "a batch of ", batch.size(), " bytes");
    std::vector<pb::ChangeRows> changes(parts + 1, change_if(kShardHeadRow, head.encode()));
    if (batch.empty()) return changes;
    const std::string key = batch_row(head.batches);
    const std::string id = big_endian(next.history);
    for (size_t part = 0; part < parts; ++part) {
        add_put(&changes[part], str_cat(key, id, static_cast<char>(part)),
                batch.slice(part * kShardPartBytes, kShardPartBytes).to_string());
    }
    std::string value = id + static_cast<char>(parts);
    const Payload rest = batch.slice(parts * kShardPartBytes, kShardPartBytes);
    for (const Payload::Piece& piece : rest.pieces()) value += piece.bytes;
    add_put(&changes.back(), key, std::move(value));
    add_put(&changes.back(), kShardHeadRow, next.encode());
    return changes;
}

TailReader::TailReader(uint64_t first_batch) : number_(first_batch), from_(batch_row(first_batch)) {}

pb::Query TailReader::next_query() const {
    return query_rows(from_, "u");
}

// Parts with another id belong to a batch that lost the compare-and-swap.
std::vector<Payload> TailReader::take(pb::RowsRead* page) {
    std::vector<Payload> batches;
    for (pb::TableRow& row : *page->mutable_rows()) {
        from_ = row.key() + '\0';
        if (!is_within_batch() && row.key() == batch_row(number_) && row.value().size() >= kBatchHeaderBytes) {
            part_prefix_ = row.key() + row.value().substr(0, kNumberBytes);
            parts_left_ = static_cast<uint8_t>(row.value()[kNumberBytes]);
            const Payload value(std::move(*row.mutable_value()));
            last_bytes_ = value.slice(kBatchHeaderBytes, value.size());
        } else if (is_within_batch() && row.key().starts_with(part_prefix_)) {
            parts_.append(Payload(std::move(*row.mutable_value())));
            --parts_left_;
        }
        if (!is_within_batch() || parts_left_ > 0) continue;
        parts_.append(*std::exchange(last_bytes_, std::nullopt));
        batches.push_back(std::exchange(parts_, {}));
        ++number_;
    }
    if (!page->more()) last_bytes_.reset();
    return batches;
}

}  // namespace sandstore
