#include "search/store/column_run.h"

#include <algorithm>
#include <atomic>

#include "runtime/check.h"
#include "search/base/error.h"
#include "search/store/column_writer.h"

namespace sandstore::search {
namespace {

constexpr uint32_t kColumnRunBlocks = 32;  // Half as many if documents have several values.
constexpr uint64_t kColumnRunKeyBit = uint64_t{1} << 62;
constexpr uint64_t kColumnDemandKeyBit = uint64_t{1} << 61;

// Costs are in the time of reading one document from a loaded block.
constexpr uint64_t kColumnBlockLoadCost = 64;
constexpr uint64_t kColumnRunCostPerDoc = 3;

// The cost of the reads that a run would have served. It is cached too, so a cache that is too small to keep the run
// also forgets the demand for it.
struct ColumnRunDemand {
    mutable std::atomic<uint64_t> cost = 0;
};

// Returns true, and starts over, when the demand reaches `cost_max`.
bool add_run_demand(const PagedFile& file, uint64_t key, uint64_t cost, uint64_t cost_max) {
    auto demand = std::static_pointer_cast<const ColumnRunDemand>(file.cache().find_object(file.cache_owner(), key));
    if (demand == nullptr) {
        demand = std::make_shared<ColumnRunDemand>();
        file.cache().insert_object(file.cache_owner(), key, demand, sizeof(ColumnRunDemand));
    }
    return (demand->cost += cost) >= cost_max && demand->cost.exchange(0) >= cost_max;
}

// The number of documents at the start of `docs` that differ from the first only in the bits below `run_docs`.
size_t count_in_same_run(std::span<const DocId> docs, uint32_t run_docs) {
    constexpr size_t kAtOnce = 16;  // A constant length lets the compiler vectorize the comparison.
    size_t count = 0;
    for (; count + kAtOnce <= docs.size(); count += kAtOnce) {
        uint32_t differences = 0;
        for (size_t i = 0; i < kAtOnce; ++i) differences |= docs[count + i] ^ docs[0];
        if (differences >= run_docs) break;
    }
    while (count < docs.size() && (docs[count] ^ docs[0]) < run_docs) ++count;
    return count;
}

}  // namespace

std::shared_ptr<const ColumnRun> ColumnRun::find(NumericColumn* column, std::span<const DocId>* docs) {
    if (docs->size() == 1 || column->block_count() == 1 || column->empty()) return nullptr;
    const uint32_t shift = column->block_shift_;
    const uint32_t run_docs = (column->is_single_valued() ? kColumnRunBlocks : kColumnRunBlocks / 2) << shift;
    *docs = docs->first(count_in_same_run(*docs, run_docs));
    const DocId first = docs->front() & ~(run_docs - 1);
    const DocId end = std::min(first + run_docs, column->doc_count_);
    if (end - first != run_docs) {
        DocId highest = 0;
        for (const DocId doc : *docs) highest = std::max(highest, doc);
        SANDSTORE_CHECK(highest < end, "doc=", highest, " documents=", end);
    }

    const PagedFile& file = *column->file_;
    const uint64_t key = (column->info_.table_offset + (first >> shift)) % kColumnDemandKeyBit;
    auto run =
        std::static_pointer_cast<const ColumnRun>(file.cache().find_object(file.cache_owner(), kColumnRunKeyBit | key));
    if (run != nullptr) {
        if (run->info != column->info_ || run->first_doc != first || run->end_doc != end ||
            run->starts.empty() != column->is_dense()) {
            corrupt("two columns of a segment overlap at offset ", key);
        }
        return run;
    }
    const uint64_t loads = std::min<uint64_t>(docs->size(), (docs->back() >> shift) - (docs->front() >> shift));
    const uint64_t cost = docs->size() + loads * kColumnBlockLoadCost;
    if (!add_run_demand(file, kColumnDemandKeyBit | key, cost, (end - first) * kColumnRunCostPerDoc)) return nullptr;
    run = make(column, first, end);
    if (run == nullptr) return nullptr;
    file.cache().insert_object(file.cache_owner(), kColumnRunKeyBit | key, run,
                               sizeof(ColumnRun) + run->bytes.capacity() + run->starts.capacity() * sizeof(uint16_t));
    return run;
}

// Returns null if the documents have too many values.
std::shared_ptr<const ColumnRun> ColumnRun::make(NumericColumn* column, DocId first, DocId end) {
    uint64_t count = 0;
    for (DocId doc = first; doc < end; doc += column->block_docs()) {
        count += column->block(doc / column->block_docs()).value_count;
        if (count > kValuesMax) return nullptr;
    }
    auto run = std::make_shared<ColumnRun>();
    run->info = column->info_;
    run->first_doc = first;
    run->end_doc = end;
    if (!column->is_dense()) run->starts.resize(end - first + 1);
    std::vector<uint64_t> codes;
    codes.reserve(count);
    for (DocId doc = first; doc < end; ++doc) {
        for (const int64_t value : column->values(doc)) codes.push_back(static_cast<uint64_t>(value));
        if (!run->starts.empty()) run->starts[doc - first + 1] = static_cast<uint16_t>(codes.size());
    }
    ColumnBlockRecord record;
    encode_column_values(codes, &record);
    run->bytes.reserve(packed_bytes(codes.size(), record.code_bits()) + kReadPaddingBytes);
    pack_bits<uint64_t>(codes, record.code_bits(), &run->bytes);
    run->bytes.append(kReadPaddingBytes, '\0');
    run->values = {run->bytes.data(), static_cast<uint64_t>(record.min), record.divisor, record.code_bits()};
    return run;
}

}  // namespace sandstore::search
