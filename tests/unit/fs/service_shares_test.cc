#include "actors/frontend/service_shares.h"

#include <gtest/gtest.h>

namespace sandstore {
namespace {

TEST(ServiceShares, a_full_node_stops_the_largest_service_and_the_others_after_their_headroom) {
    ServiceShares shares;
    shares.note_size(StateOwner::kTables, 0, 2800);
    shares.note_size(StateOwner::kEtcd, 0, 250);
    shares.note_memory(true, 3200);
    EXPECT_TRUE(shares.is_out_of_memory(StateOwner::kTables));
    EXPECT_FALSE(shares.is_out_of_memory(StateOwner::kEtcd));
    shares.note_size(StateOwner::kEtcd, 250, 350);
    shares.note_memory(true, 3200);
    EXPECT_TRUE(shares.is_out_of_memory(StateOwner::kEtcd));
    EXPECT_FALSE(shares.is_out_of_memory(StateOwner::kSearch));
    shares.note_size(StateOwner::kTables, 2800, 3200);
    EXPECT_TRUE(shares.is_out_of_memory(StateOwner::kSearch)) << "far beyond the limit, no service grows";
    shares.note_memory(false, 3200);
    EXPECT_FALSE(shares.is_out_of_memory(StateOwner::kTables));
}

TEST(ServiceShares, objects_that_fill_the_root_group_stop_s3_and_not_files) {
    ServiceShares shares;
    shares.note_size(StateOwner::kFiles, 0, 2300);
    shares.note_size(StateOwner::kS3, 0, 750);
    shares.note_memory(true, 3200);
    EXPECT_TRUE(shares.is_out_of_memory(StateOwner::kS3));
    EXPECT_FALSE(shares.is_out_of_memory(StateOwner::kFiles));
}

TEST(ServiceShares, search_stops_before_it_takes_the_reserve_of_the_disk) {
    ServiceShares shares;
    shares.note_disk(799, 400);
    shares.note_size(StateOwner::kSearch, 0, 60);
    shares.note_size(StateOwner::kSearch, 60, 0);
    EXPECT_FALSE(shares.is_out_of_disk(StateOwner::kSearch));
    shares.note_size(StateOwner::kSearch, 0, 60);
    shares.note_disk(700, 400);
    EXPECT_TRUE(shares.is_out_of_disk(StateOwner::kSearch));
    EXPECT_FALSE(shares.is_out_of_disk(StateOwner::kFiles));
    shares.note_disk(800, 400);
    EXPECT_FALSE(shares.is_out_of_disk(StateOwner::kSearch));
}

}  // namespace
}  // namespace sandstore
