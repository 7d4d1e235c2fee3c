#include "search/store/column_run.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "search/store/column_writer.h"

namespace sandstore::search {
namespace {

struct RunShape {
    uint32_t values_min;  // Of a document.
    uint32_t values_max;
    uint64_t mask;  // Of a value's random bits.
};

// A column of several runs, the last one incomplete, and the same values in lists.
class RunModel {
 public:
    static constexpr uint32_t kDocs = 601;
    static constexpr uint32_t kBlockDocs = 8;

    RunModel(const RunShape& shape, BlockCache& cache, size_t values_of_first_doc = 0) : values_(kDocs) {
        PagedWriter out;
        ColumnWriter writer(&out, kDocs, kBlockDocs);
        for (DocId doc = 0; doc < kDocs; ++doc) {
            if (shape.values_min == 0 && doc / 256 == 1) continue;  // A whole run has no values.
            values_[doc].resize(shape.values_min + random_() % (shape.values_max - shape.values_min + 1));
            for (int64_t& value : values_[doc]) value = static_cast<int64_t>((random_() & shape.mask) - 77);
            std::ranges::sort(values_[doc]);
            if (doc == 0 && values_of_first_doc > 0) values_[0].assign(values_of_first_doc, 1);
            for (const int64_t value : values_[doc]) writer.add(doc, value);
        }
        const ColumnInfo info = writer.finish();
        file_ = out.finish_and_open(cache);
        column_ = NumericColumn(file_.get(), kDocs, kBlockDocs, info);
    }

    void check_reads(bool is_sorted) {
        std::vector<DocId> docs(200);
        for (DocId& doc : docs) doc = 1 + random_() % (kDocs - 1);
        if (is_sorted) std::ranges::sort(docs);
        std::vector<int64_t> values(docs.size());
        if (column_.is_dense()) {
            column_.read_dense(docs, values.data());
            for (size_t row = 0; row < docs.size(); ++row) ASSERT_EQ(values[row], values_[docs[row]][0]);
        }
        values.resize(50);  // Too few for one call.
        std::vector<uint32_t> rows(values.size());
        std::vector<std::vector<int64_t>> by_row(docs.size());
        for (size_t row = 0; row < docs.size();) {
            size_t size = 0;
            row = column_.read_flat(docs, row, values, rows.data(), &size);
            for (size_t at = 0; at < size; ++at) by_row[rows[at]].push_back(values[at]);
        }
        for (size_t row = 0; row < docs.size(); ++row) ASSERT_EQ(by_row[row], values_[docs[row]]);
    }

    bool has_run(DocId doc) {
        const DocId pair[] = {doc, doc};
        std::span<const DocId> docs = pair;
        return ColumnRun::find(&column_, &docs) != nullptr;
    }

 private:
    std::mt19937_64 random_{1};
    std::vector<std::vector<int64_t>> values_;
    std::shared_ptr<const PagedFile> file_;
    NumericColumn column_;
};

TEST(store, column_runs_have_the_values_of_their_blocks_and_stay_within_the_cache) {
    for (const uint64_t cache_bytes : {0, 2000, 1 << 20}) {
        for (const uint64_t mask : {uint64_t{0}, uint64_t{0x7FF00}, UINT64_MAX}) {
            for (const RunShape& shape : {RunShape{1, 1, mask}, RunShape{0, 1, mask}, RunShape{0, 9, mask}}) {
                SCOPED_TRACE(testing::Message() << cache_bytes << " " << mask << " " << shape.values_max);
                BlockCache cache(cache_bytes);
                RunModel model(shape, cache);
                EXPECT_FALSE(model.has_run(0));
                for (int round = 0; round < 6; ++round) model.check_reads(round % 3 != 0);
                EXPECT_LE(cache.stats().bytes, cache_bytes);
                if (cache_bytes < 1 << 20) continue;
                for (const DocId doc : {0, 300, 600}) EXPECT_TRUE(model.has_run(doc));
            }
        }
    }
}

TEST(store, documents_with_too_many_values_get_no_column_run) {
    BlockCache cache(1 << 20);
    RunModel model({1, 3, 0xFF}, cache, ColumnRun::kValuesMax);
    for (int round = 0; round < 3; ++round) model.check_reads(true);
    EXPECT_FALSE(model.has_run(0));
    EXPECT_TRUE(model.has_run(600));
}

}  // namespace
}  // namespace sandstore::search
