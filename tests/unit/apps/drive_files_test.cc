// The lists, labels and mount tables from which a host learns about its drives.
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "apps/minio/drive_label.h"
#include "apps/minio/drive_list.h"
#include "apps/minio/mounts.h"
#include "runtime/json/strict_json.h"

namespace sandstore {
namespace {

TEST(DriveList, hosts_get_their_shortest_unique_names) {
    std::vector<std::string> names;
    for (const ListedHost& host : expand_hosts({"http://m{1...2}.example.com/d{1...2}", "http://a.x:9001/d",
                                                "http://a.y/d", "http://10.0.0.1:{9001...9002}/d", "https://[::1]/d"},
                                               9000))
        names.push_back(host.name + " " + std::to_string(host.server.port) + " " + std::to_string(host.drives.size()));
    EXPECT_EQ(names, (std::vector<std::string>{"m1 9000 2", "m2 9000 2", "a-x 9001 1", "a-y 9000 1",
                                               "10-0-0-1-9001 9001 1", "10-0-0-1-9002 9002 1", "ip--1 9000 1"}));
}

// Every later release must read these.
TEST(DriveLabel, stored_formats_are_read_and_written_unchanged) {
    for (const std::string text :
         {R"({"drives":4,"format":1,"number":2,"server":"0123456789abcdef"})",
          R"({"cluster":"c","drives":5,"first_node":"old","format":2,"founders":0,"host":"a","metadata":true,)"
          R"("number":2,"prefix":"a-","retired":[3],"revision":1,"server":"0123456789abcdef","shared":true})"}) {
        std::string error;
        const std::optional<DriveLabel> label = DriveLabel::from_json(parse_json(text, &error).value_or(Json::Value()));
        EXPECT_EQ(json_line(label.value_or(DriveLabel()).to_json()), text);
        EXPECT_EQ(label.value_or(DriveLabel()).record.active().size(), 4u);
    }
}

TEST(Mounts, a_missing_mount_is_told_from_a_plain_directory) {
    const std::string root = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n";
    const std::string mounted = root + "2 1 8:17 / /mnt/my\\040disk rw - xfs /dev/sdb1 rw\n";
    const std::string path = "/mnt/my disk/s3";
    const std::vector<std::string> fstab = mount_points_in_fstab(
        "# /dev/sdc1 /mnt xfs\nUUID=1 / ext4\nLABEL=d /mnt/my\\040disk/ xfs nofail\nx none swap\n");
    const std::string noted = place_in_mounts(path, mounted).inner_path;
    EXPECT_EQ(why_mount_is_missing(path, place_in_mounts(path, mounted), fstab, noted), "");
    EXPECT_NE(why_mount_is_missing(path, place_in_mounts(path, root), fstab, ""), "");
    EXPECT_NE(why_mount_is_missing(path, place_in_mounts(path, root), {}, noted), "");
    EXPECT_EQ(why_mount_is_missing("/mnt/my disk2", place_in_mounts("/mnt/my disk2", root), fstab, ""), "");

    // A container has a mount in both cases: of the drive, or of the directory below it.
    const std::string drive = place_in_mounts("/data", root + "2 1 8:17 / /data rw\n").inner_path;
    EXPECT_NE(why_mount_is_missing("/data", place_in_mounts("/data", root + "2 1 8:1 /mnt/d /data rw\n"), {}, drive),
              "");
}

TEST(Mounts, the_system_s_disk_is_recognized_also_from_a_container) {
    const std::string machine = "1 0 8:1 / / rw\n2 1 8:17 / /mnt/my\\040disk rw\n";
    EXPECT_EQ(path_on_system_disk("/mnt/my disk/s3", machine), "");
    EXPECT_EQ(path_on_system_disk("/mnt/disk2", machine), "/mnt/disk2");

    const auto in_container = [](const std::string& engine, const std::string& volume) {
        return path_on_system_disk(
            "/data", "1 0 0:50 / / rw\n2 1 8:1 " + engine + "/1/hosts /etc/hosts rw\n3 1 " + volume + " /data rw\n");
    };
    EXPECT_EQ(in_container("/var/lib/docker/containers", "8:1 /mnt/disk1"), "/mnt/disk1");
    EXPECT_EQ(in_container("/@/var/lib/kubelet/pods", "8:1 /@/data1"), "/data1");
    EXPECT_EQ(in_container("/@/var/lib/kubelet/pods", "8:1 /@drives/data1"), "");
    EXPECT_EQ(in_container("/var/lib/docker/containers", "8:17 /data1"), "");
    EXPECT_EQ(in_container("/docker/containers", "8:1 /data1"), "") << "the engine has a disk of its own";

    for (const char* path : {"/data1", "/mnt/disk1", "/media/a/b"}) EXPECT_TRUE(is_usual_mount_point(path)) << path;
    for (const char* path : {"", "/srv/data1", "/var/lib/docker/volumes/data1/_data", "/mntx/a"})
        EXPECT_FALSE(is_usual_mount_point(path)) << path;
}

}  // namespace
}  // namespace sandstore
