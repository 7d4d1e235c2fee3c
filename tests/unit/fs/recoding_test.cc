// Which stripes are recoded, and to which scheme.
#include "actors/fs/recoding.h"

#include <gtest/gtest.h>

#include <string>

#include "runtime/text.h"

namespace sandstore {
namespace {

class RecodingRules : public testing::Test {
 protected:
    static constexpr uint64_t kPartBytesMin = 100;

    RecodingRules() {
        for (const uint32_t data : {3, 6, 8, 8}) policy_.add_data_max(data);  // Four hosts.
    }
    RecodeRules rules() const { return {mode_, policy_, kPartBytesMin}; }
    pb::Coding wanted() const { return to_message(wanted_); }
    static std::string text(const FileCoding& scheme) {
        return is_coded(scheme) ? str_cat(scheme.data, "+", scheme.parity) : "stays";
    }
    std::string next(const StripeUse& use) const { return text(next_scheme(wanted(), use, rules())); }

    pb::RangesToCode::Recode mode_ = pb::RangesToCode::RECODE_AUTOMATIC;
    pb::CodingPolicy policy_;
    AppliedCoding wanted_{.scheme = {4, 2}, .narrows = true};
};

TEST_F(RecodingRules, protection_is_gained_automatically) {
    EXPECT_EQ(next({{2, 1}, 1000}), "4+2");
    EXPECT_EQ(next({{2, 1}, 50}), "2+2");
    EXPECT_EQ(next({{8, 2}, 1000}), "4+2") << "four hosts cannot spread ten fragments";
    EXPECT_EQ(next({{2, 1}, 1000, true}), "4+2");
    EXPECT_EQ(next({{2, 1}, 1000, true, true}), "stays");
    EXPECT_EQ(next({{2, 1}, 1000, false, true}), "4+2");
}

TEST_F(RecodingRules, a_narrow_stripe_is_widened_as_far_as_its_length_allows) {
    EXPECT_EQ(next({{2, 2}, 1000}), "4+2");
    EXPECT_EQ(next({{2, 2}, 399}), "3+2");
    EXPECT_EQ(next({{2, 2}, 299}), "stays");
    EXPECT_EQ(next({{2, 2}, 1000, true}), "stays");
    EXPECT_EQ(next({{2, 3}, 1000}), "4+3");
}

TEST_F(RecodingRules, everything_else_needs_a_command) {
    wanted_.scheme = {6, 2};
    EXPECT_EQ(next({{4, 2}, 1000}), "stays");
    wanted_.narrows = false;
    EXPECT_EQ(next({{2, 1}, 1000}), "stays") << "the cluster makes no promise";
    mode_ = pb::RangesToCode::RECODE_ALL;
    EXPECT_EQ(next({{4, 2}, 1000}), "6+2");
    EXPECT_EQ(next({{8, 3}, 1000}), "6+3");
    EXPECT_EQ(next({{6, 2}, 1000}), "stays");
}

TEST_F(RecodingRules, short_data_gets_a_narrower_first_scheme) {
    EXPECT_EQ(text(first_scheme(wanted(), 300, rules())), "3+2");
    EXPECT_EQ(text(first_scheme(wanted(), 199, rules())), "stays");
    wanted_.narrows = false;
    EXPECT_EQ(text(first_scheme(wanted(), 300, rules())), "stays");
}

TEST_F(RecodingRules, the_census_rules_rows_out) {
    const auto may = [this](uint32_t data, uint32_t parity, uint64_t bytes) {
        pb::Census::Row row;
        row.set_data(data);
        for (uint32_t i = 0; i < data + parity; ++i) row.add_pieces();
        row.set_count(10);
        row.set_bytes(bytes);
        return may_be_recoded(wanted(), row, rules());
    };
    EXPECT_FALSE(may(4, 2, 100'000));
    EXPECT_FALSE(may(0, 1, 100'000));
    EXPECT_FALSE(may(2, 2, 1049));
    EXPECT_TRUE(may(2, 2, 1050));
    EXPECT_TRUE(may(2, 1, 1000));
}

}  // namespace
}  // namespace sandstore
