#include "actors/state/chunk_census.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "runtime/check.h"

namespace sandstore {

namespace {

ChunkCensus::Shape shape_of_row(const pb::Census::Row& row) {
    ChunkCensus::Shape shape{row.data(), {}};
    for (const pb::Census::Row::Piece& piece : row.pieces()) {
        shape.pieces.push_back({{piece.nodes().begin(), piece.nodes().end()}, piece.copies()});
    }
    return shape;
}

template <typename Map, typename Agree>
bool maps_agree(const Map& one, const Map& other, const Agree& agree) {
    if (one.size() != other.size()) return false;
    auto theirs = other.begin();
    for (auto ours = one.begin(); ours.valid(); ours.next(), theirs.next()) {
        if (ours.key() != theirs.key() || !agree(ours.value(), theirs.value())) return false;
    }
    return true;
}

}  // namespace

size_t ChunkCensus::Shape::payload_bytes() const {
    size_t bytes = pieces.size() * sizeof(Piece);
    for (const Piece& piece : pieces) {
        for (const std::string& node : piece.nodes) bytes += sizeof(std::string) + node.size();
    }
    return bytes;
}

ChunkCensus ChunkCensus::unbuilt() {
    ChunkCensus census;
    census.counted_until_ = {};
    return census;
}

void ChunkCensus::advance(const ChunkKey& until) {
    SANDSTORE_CHECK(until > counted_until_, "the census has passed chunk ", to_string(until));
    counted_until_ = until;
}

void ChunkCensus::count_in_row(Shape shape, const ChunkKey& first, uint64_t bytes, int sign) {
    for (Piece& piece : shape.pieces) std::ranges::sort(piece.nodes);
    std::ranges::sort(shape.pieces);
    const ChunkKey last{first.term, first.number + shape.pieces.size() - 1};
    Row* row = rows_.edit(shape);
    if (sign < 0) {
        SANDSTORE_CHECK(row != nullptr && row->total.bytes >= bytes, "the census lacks chunk ", to_string(first));
        row->total.bytes -= bytes;
        if (--row->total.count == 0) rows_.erase(shape);
    } else if (row == nullptr) {
        rows_.insert(std::move(shape), {{1, bytes}, first, last});
    } else {
        *row = {
            {row->total.count + 1, row->total.bytes + bytes}, std::min(row->first, first), std::max(row->last, last)};
    }
}

void ChunkCensus::count_on_nodes(const ChunkKey& key, const std::vector<std::string>& nodes, uint64_t bytes, int sign) {
    count_in_digest("", DigestLevel::kFine, key, sign);
    count_in_digest("", DigestLevel::kCoarse, key, sign);
    for (const std::string& node : nodes) {
        count_in_digest(node, DigestLevel::kCoarse, key, sign);
        Total* total = nodes_.edit(node);
        if (sign < 0) {
            SANDSTORE_CHECK(total != nullptr, "the census lacks chunk ", to_string(key), " on ", node);
            total->bytes -= bytes;
            if (--total->count == 0) nodes_.erase(node);
        } else if (total == nullptr) {
            nodes_.insert(node, {1, bytes});
        } else {
            *total = {total->count + 1, total->bytes + bytes};
        }
    }
}

void ChunkCensus::count_in_digest(const std::string& node, DigestLevel level, const ChunkKey& key, int sign) {
    const uint64_t change = static_cast<uint64_t>(sign) * digest_of(key);
    const Bucket bucket{level, node, bucket_of(key, level)};
    uint64_t* digest = digests_.edit(bucket);
    if (digest == nullptr) {
        digests_.insert(bucket, change);
        return;
    }
    *digest += change;
    if (*digest == 0) digests_.erase(bucket);
}

void ChunkCensus::fill(const pb::Census::Row& after, pb::Census* page) const {
    SANDSTORE_CHECK(is_complete(), "the census ends at chunk ", to_string(counted_until_));
    page->set_complete(true);
    page->set_moves(moves_);
    for (auto at = nodes_.begin(); at.valid() && after.pieces().empty(); at.next()) {
        pb::Census::Node& node = *page->add_nodes();
        node.set_node_id(at.key());
        node.set_chunks(at.value().count);
        node.set_bytes(at.value().bytes);
    }
    size_t pieces = 0;
    for (auto at = rows_.upper_bound(shape_of_row(after)); at.valid(); at.next()) {
        if (pieces >= kPiecesPerPageMax) return page->set_more(true);
        pieces += at.key().pieces.size();
        pb::Census::Row& row = *page->add_rows();
        row.set_data(at.key().data);
        for (const Piece& piece : at.key().pieces) {
            pb::Census::Row::Piece& filled = *row.add_pieces();
            filled.mutable_nodes()->Add(piece.nodes.begin(), piece.nodes.end());
            filled.set_copies(piece.copies);
        }
        row.set_count(at.value().total.count);
        row.set_bytes(at.value().total.bytes);
        *row.mutable_first() = id_of(at.value().first);
        *row.mutable_last() = id_of(at.value().last);
    }
}

void ChunkCensus::fill_digests(const std::string& node, DigestLevel level, const ChunkKey& after,
                               pb::ChunkDigests* page) const {
    SANDSTORE_CHECK(is_complete(), "the census ends at chunk ", to_string(counted_until_));
    page->set_coarse(level == DigestLevel::kCoarse);
    auto at = digests_.lower_bound(Bucket{level, node, bucket_of(after, level)});
    while (at.valid() && at.key().level == level && at.key().node == node &&
           add_digest(at.key().first, at.value(), page)) {
        at.next();
    }
}

bool ChunkCensus::agrees_with(const ChunkCensus& walked) const {
    const auto rows_agree = [](const Row& ours, const Row& theirs) {
        return ours.total == theirs.total && ours.first <= theirs.first && ours.last >= theirs.last;
    };
    return maps_agree(rows_, walked.rows_, rows_agree) && maps_agree(nodes_, walked.nodes_, std::equal_to<>()) &&
           maps_agree(digests_, walked.digests_, std::equal_to<>());
}

}  // namespace sandstore
