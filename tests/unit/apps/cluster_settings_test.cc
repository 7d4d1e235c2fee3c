// What a restore concludes from a backup of an earlier release. tests/s3/restored_settings_test.py has the present one.
#include "apps/backup/cluster_settings.h"

#include <gtest/gtest.h>

#include "actors/root/cluster_dialect.h"

namespace sandstore {
namespace {

TEST(ClusterSettings, the_dialect_of_an_earlier_backup_comes_from_its_identities_or_its_newest_bucket) {
    pb::Bucket aws;
    aws.set_created_us(2);
    pb::Bucket minio;
    minio.set_dialect(pb::DIALECT_MINIO);
    minio.set_created_us(1);
    pb::BackupHeader header;
    EXPECT_EQ(dialect_of_backup(header, {}), "");
    EXPECT_EQ(dialect_of_backup(header, {&minio, &aws}), "") << "aws may have been the default";
    minio.set_created_us(3);
    EXPECT_EQ(dialect_of_backup(header, {&minio, &aws}), "minio");
    header.add_identities()->set_path(kDialectRecord);
    header.mutable_identities(0)->set_json(R"({"dialect":"aws"})");
    EXPECT_EQ(dialect_of_backup(header, {&minio, &aws}), "aws");
    header.set_s3_dialect("");
    EXPECT_EQ(dialect_of_backup(header, {&minio, &aws}), "");
}

TEST(ClusterSettings, only_a_servers_default_coding_is_dropped) {
    pb::BackupHeader header;
    const auto is_dropped = [&header](uint32_t data, uint32_t parity) {
        pb::BackupEntry root;
        root.mutable_coding()->set_data(data);
        root.mutable_coding()->set_parity(parity);
        const bool dropped = drop_default_coding(header, &root).has_value();
        EXPECT_EQ(root.has_coding(), !dropped);
        return dropped;
    };
    header.set_cluster_id("library");
    EXPECT_FALSE(is_dropped(4, 2));
    header.set_cluster_id("server-0123456789abcdef");
    EXPECT_TRUE(is_dropped(2, 1) && is_dropped(2, 2) && is_dropped(4, 2));
    EXPECT_FALSE(is_dropped(6, 2) || is_dropped(1, 0));
    header.set_server_drives(8);
    EXPECT_TRUE(is_dropped(4, 2));
    EXPECT_FALSE(is_dropped(2, 2));
    header.set_server_drives(0);
    EXPECT_FALSE(is_dropped(4, 2));
}

}  // namespace
}  // namespace sandstore
