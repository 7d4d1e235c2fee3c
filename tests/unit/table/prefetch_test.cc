// Operations on many rows request their pages together.
#include <gtest/gtest.h>

#include "actors/keyspace/store.h"
#include "actors/table/row_table.h"
#include "runtime/text.h"
#include "tests/kit/cold_attempts.h"

namespace sandstore {
namespace {

TEST(ColdTable, ending_a_lease_takes_few_attempts) {
    RowTable table;
    ASSERT_TRUE(table.restore_lease(1, 1));
    for (uint64_t row = 0; row < 10'000; ++row) {
        const uint64_t lease_id = row % 20 == 0 ? 1 : 0;
        ASSERT_TRUE(table.restore_row(str_cat(row), {"value", 1, 1, lease_id}));
    }
    const size_t attempts = cold_attempts(std::move(table), [](RowTable& cold) {
        cold.end_leases(2, 2, 1);
        EXPECT_EQ(cold.rows().size(), 9500U);
    });
    EXPECT_LT(attempts, 30U);
}

TEST(ColdTable, revoking_an_etcd_lease_and_compacting_take_few_attempts) {
    RowTable table;
    keyspace::Store store(&table, 1);
    store.index_history();
    for (int write = 0; write < 10'000; ++write) {
        store.put(str_cat(write * 7919 % 5000), "value", write % 10 == 0 ? 1 : 0);
        store.end_revision();
    }
    store.set_compacted(store.meta().revision);
    store.trim_history(5000, false);
    store.save();
    const size_t attempts = cold_attempts(std::move(table), [](RowTable& cold) {
        keyspace::Store changed(&cold, 2);
        changed.trim_history(500, false);
        EXPECT_EQ(changed.revoke(1), 500U);
    });
    EXPECT_LT(attempts, 60U);
}

}  // namespace
}  // namespace sandstore
