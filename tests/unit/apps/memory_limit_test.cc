// The default memory limit for replicated state follows the tightest control group.
#include "apps/node/memory_limit.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace sandstore {
namespace {

class CgroupLimit : public testing::Test {
 protected:
    void TearDown() override { std::filesystem::remove_all(root); }
    void write(const std::string& path, const std::string& text) const {
        std::filesystem::create_directories(std::filesystem::path(root + path).parent_path());
        std::ofstream(root + path) << text;
    }

    std::string root = testing::TempDir() + "cgroup-" + std::to_string(getpid());
};

TEST_F(CgroupLimit, an_ancestor_limits_a_v2_group) {
    write("/proc/self/cgroup", "0::/a.slice/b.service\n");
    write("/sys/fs/cgroup/a.slice/b.service/memory.max", "max\n");
    EXPECT_EQ(cgroup_memory_limit(root), std::nullopt);
    write("/sys/fs/cgroup/a.slice/memory.max", "5000\n");
    EXPECT_EQ(cgroup_memory_limit(root), 5000u);
}

TEST_F(CgroupLimit, a_v1_container_sees_its_group_at_the_mount_point) {
    write("/proc/self/cgroup", "3:cpu,cpuacct:/docker/1\n7:memory:/docker/1\n");
    write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    EXPECT_EQ(cgroup_memory_limit(root), std::nullopt);
    write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "7000\n");
    EXPECT_EQ(cgroup_memory_limit(root), 7000u);
}

TEST_F(CgroupLimit, the_lowest_cpu_quota_counts_and_is_rounded_up) {
    write("/proc/self/cgroup", "0::/pod/container\n3:cpu,cpuacct:/docker/1\n");
    write("/sys/fs/cgroup/pod/container/cpu.max", "max 100000\n");
    write("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n");
    write("/sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n");
    EXPECT_EQ(cgroup_cpu_limit(root), std::nullopt);
    write("/sys/fs/cgroup/pod/cpu.max", "250000 100000\n");
    EXPECT_EQ(cgroup_cpu_limit(root), 3u);
    write("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "200000\n");
    EXPECT_EQ(cgroup_cpu_limit(root), 2u);
}

TEST(MemoryLimits, the_default_leaves_a_reserve_and_the_flag_overrides_it) {
    constexpr uint64_t kMiB = uint64_t{1} << 20;
    pb::ResourceLimits limits;
    fill_memory_limits(std::nullopt, {1024 * kMiB, "cgroup"}, &limits);
    EXPECT_EQ(limits.memory_limit_bytes(), 512 * kMiB);
    EXPECT_EQ(limits.memory_limit_source(), "cgroup");
    fill_memory_limits(std::nullopt, {16384 * kMiB, "cgroup"}, &limits);
    EXPECT_EQ(limits.memory_limit_bytes(), (12288 - 512) * kMiB);
    fill_memory_limits(std::nullopt, {0, "RLIMIT_DATA"}, &limits);
    EXPECT_NE(limits.memory_limit_bytes(), 0u) << "0 would mean no limit";
    fill_memory_limits(0, {1024 * kMiB, "cgroup"}, &limits);
    EXPECT_EQ(limits.memory_limit_bytes(), 0u);
    EXPECT_EQ(limits.memory_ceiling_bytes(), 0u);
}

}  // namespace
}  // namespace sandstore
