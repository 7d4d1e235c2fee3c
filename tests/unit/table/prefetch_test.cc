// Operations on many rows request their pages together.
#include <gtest/gtest.h>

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

}  // namespace
}  // namespace sandstore
