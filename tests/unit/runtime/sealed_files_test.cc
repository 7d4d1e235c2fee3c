// Encrypted files: for whoever uses them they are as plain ones, and on the disk nothing of them can be read.
#include <gtest/gtest.h>
#include <stdlib.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <thread>

#include "runtime/disk/disk_files.h"
#include "runtime/random.h"
#include "runtime/text.h"
#include "tests/sim/toy_blocks.h"

namespace sandstore {
namespace {

// No cipher that anybody should use: what matters here is which bytes are given to it.
class TestCipher final : public DiskCipher {
 public:
    explicit TestCipher(uint64_t key) : key_(key) {}

    std::shared_ptr<const FileCipher> create(std::string* header) override {
        *header = std::string(kMagic) + std::string(kHeaderBytes - kMagic.size(), static_cast<char>(key_));
        return std::make_shared<File>(key_);
    }
    std::shared_ptr<const FileCipher> open(std::string_view header) override {
        return header.back() == static_cast<char>(key_) ? std::make_shared<File>(key_) : nullptr;
    }
    bool is_outdated(std::string_view header) const override { return header.back() != static_cast<char>(key_); }
    bool covers(std::string_view path) const override { return path != "blocks"; }
    std::unique_ptr<BlockCipher> cipher_for(std::string_view name) override { return ToyBlockKeys().cipher_for(name); }

 private:
    struct File final : FileCipher {
        explicit File(uint64_t file_key) : key(file_key) {}
        void encrypt(uint64_t sector, char* bytes, size_t size) const override {
            EXPECT_EQ(size % kSectorBytes, 0u);
            for (size_t i = 0; i < size; i++) {
                const uint64_t mixed = (sector * kSectorBytes + i + key) * 0x9E3779B97F4A7C15u;
                bytes[i] = static_cast<char>(bytes[i] ^ static_cast<char>(mixed >> 40));
            }
        }
        void decrypt(uint64_t sector, char* bytes, size_t size) const override { encrypt(sector, bytes, size); }
        uint64_t key;
    };
    uint64_t key_;
};

class SealedFiles : public testing::Test {
 protected:
    SealedFiles() : directory_(std::filesystem::temp_directory_path() / "sealed-files-XXXXXX") {
        EXPECT_NE(mkdtemp(directory_.data()), nullptr);
    }
    ~SealedFiles() override { std::filesystem::remove_all(directory_); }

    std::unique_ptr<DiskFiles> files(uint64_t key = 7) {
        return std::make_unique<DiskFiles>(directory_, nullptr, std::make_shared<TestCipher>(key));
    }

    std::string on_disk(const std::string& name) {
        std::ifstream file(directory_ + "/" + name, std::ios::binary);
        return {std::istreambuf_iterator<char>(file), {}};
    }

    static int write(DiskFiles& files, const std::string& name, uint64_t offset, const std::string& bytes) {
        pb::DiskRequest request;
        pb::DiskOperation::Write& write = *request.add_operations()->mutable_write();
        write.set_file(name);
        write.set_offset(offset);
        write.set_length(bytes.size());
        Payload nothing;
        return files.execute(request, Payload(bytes), &nothing).error();
    }

    static std::string read(DiskFiles& files, const std::string& name, uint64_t offset, uint64_t length,
                            bool from_disk = false) {
        pb::DiskRequest request;
        pb::DiskOperation::Read& read = *request.add_operations()->mutable_read();
        read.set_file(name);
        read.set_offset(offset);
        read.set_length(length);
        read.set_from_disk(from_disk);
        Payload out;
        const int error = files.execute(request, {}, &out).error();
        return error == 0 ? out.to_string() : str_cat("error ", error);
    }

    std::string directory_;
};

// Places and lengths around the borders of sectors, and far behind the end.
class RandomOperations {
 public:
    pb::DiskRequest next(std::string* bytes) {
        pb::DiskRequest request;
        for (uint64_t count = 1 + random_.below(3); count > 0; count--) add(*request.add_operations(), bytes);
        return request;
    }
    RandomStream random_{1, 2};

 private:
    std::string name() { return str_cat("f", random_.below(3)); }
    uint64_t place() { return random_.below(6) * 512 + (random_.below(2) == 0 ? 0 : random_.below(512)); }
    uint64_t length() { return random_.below(4) * 512 + (random_.below(2) == 0 ? 0 : random_.below(512)); }

    // Letters are drawn anew for each write, and sometimes they are zeros.
    std::string some(uint64_t length) {
        return std::string(length, random_.below(5) == 0 ? '\0' : static_cast<char>('a' + random_.below(26)));
    }
    template <typename Operation>
    void set_range(Operation* operation) {
        operation->set_file(name());
        operation->set_offset(place());
        operation->set_length(length());
    }

    void add(pb::DiskOperation& operation, std::string* bytes) {
        switch (random_.below(10)) {
            case 0:
                set_range(operation.mutable_zero());
                break;
            case 1:
                set_range(operation.mutable_punch());
                operation.mutable_punch()->set_length(1 + operation.punch().length());
                break;
            case 2:
                operation.mutable_create_zeroed()->set_file(name());
                operation.mutable_create_zeroed()->set_size(length());
                break;
            case 3:
                operation.mutable_replace()->set_file(name());
                operation.mutable_replace()->set_length(length());
                *bytes += some(operation.replace().length());
                break;
            case 4:
                operation.mutable_list()->set_directory("");
                break;
            case 5:
            case 6:
            case 7:
                set_range(operation.mutable_read());
                operation.mutable_read()->set_length(random_.below(8'000));
                operation.mutable_read()->set_from_disk(random_.below(4) == 0);
                break;
            default:
                set_range(operation.mutable_write());
                *bytes += some(operation.write().length());
        }
    }
};

TEST_F(SealedFiles, answer_as_plain_ones_do) {
    std::unique_ptr<DiskFiles> sealed = files();
    std::filesystem::create_directory(directory_ + "/plain");
    DiskFiles plain(directory_ + "/plain");
    RandomOperations operations;
    for (int round = 0; round < 1'500; round++) {
        if (round % 500 == 0) sealed = files();  // As after a restart.
        std::string bytes;
        const pb::DiskRequest request = operations.next(&bytes);
        Payload from_sealed, from_plain;
        pb::DiskReply reply = sealed->execute(request, Payload(bytes), &from_sealed);
        pb::DiskReply expected = plain.execute(request, Payload(bytes), &from_plain);
        reply.clear_elapsed_us();
        expected.clear_elapsed_us();
        reply.clear_seals();
        ASSERT_EQ(reply.ShortDebugString(), expected.ShortDebugString()) << round << ": " << request.ShortDebugString();
        ASSERT_EQ(from_sealed, from_plain) << round << ": " << request.ShortDebugString();
    }
}

TEST_F(SealedFiles, are_listed_each_time_with_the_length_of_their_own_bytes) {
    std::unique_ptr<DiskFiles> sealed = files();
    ASSERT_EQ(write(*sealed, "file", 0, "seven b"), 0);
    for (int time = 0; time < 2; time++) {
        pb::DiskRequest request;
        request.add_operations()->mutable_list()->set_directory("");
        Payload nothing;
        EXPECT_EQ(sealed->execute(request, {}, &nothing).ShortDebugString().find("files { name: \"file\" size: 7 }"),
                  0u);
    }
}

TEST_F(SealedFiles, nothing_of_what_was_written_is_on_the_disk) {
    const std::string secret = "a sentence that nobody else may read";
    std::unique_ptr<DiskFiles> sealed = files();
    std::string text;
    for (int i = 0; i < 1'000; i++) text += secret;
    ASSERT_EQ(write(*sealed, "file", 100, text), 0);
    ASSERT_EQ(write(*sealed, "file", 700'000, secret), 0);
    EXPECT_EQ(on_disk("file").find(secret), std::string::npos);
    EXPECT_EQ(on_disk("file").size(), DiskCipher::kHeaderBytes + 700'000 + secret.size() + 512);
    EXPECT_EQ(read(*sealed, "file", 700'000, 1'000), secret);
}

TEST_F(SealedFiles, only_the_sectors_that_a_write_touches_are_written) {
    std::unique_ptr<DiskFiles> sealed = files();
    ASSERT_EQ(write(*sealed, "file", 0, std::string(1'100, 'a')), 0);
    const std::string before = on_disk("file").substr(0, DiskCipher::kHeaderBytes + 1'024);
    ASSERT_EQ(write(*sealed, "file", 1'100, std::string(900, 'b')), 0);
    EXPECT_EQ(on_disk("file").substr(0, before.size()), before) << "a torn write would damage what was acknowledged";
}

TEST_F(SealedFiles, plain_files_that_are_there_stay_as_they_are) {
    DiskFiles plain(directory_);
    ASSERT_EQ(write(plain, "old", 0, "from before"), 0);
    std::unique_ptr<DiskFiles> sealed = files();
    EXPECT_EQ(read(*sealed, "old", 0, 100), "from before");
    ASSERT_EQ(write(*sealed, "old", 11, " and after"), 0);
    EXPECT_EQ(on_disk("old"), "from before and after");
}

TEST_F(SealedFiles, another_key_reads_nothing_and_changes_nothing) {
    ASSERT_EQ(write(*files(7), "file", 0, "sealed"), 0);
    const std::string before = on_disk("file");
    std::unique_ptr<DiskFiles> other = files(8);
    EXPECT_EQ(read(*other, "file", 0, 10), str_cat("error ", EIO));
    EXPECT_EQ(write(*other, "file", 0, "other"), EIO);
    EXPECT_EQ(on_disk("file"), before);
}

TEST_F(SealedFiles, a_file_that_a_crash_left_without_its_header_is_a_new_one) {
    std::ofstream(directory_ + "/file") << std::string(4096, '\0');
    std::unique_ptr<DiskFiles> sealed = files();
    EXPECT_EQ(read(*sealed, "file", 0, 10), "");
    ASSERT_EQ(write(*sealed, "file", 0, "sealed"), 0);
    EXPECT_EQ(on_disk("file").find("sealed"), std::string::npos);
}

TEST_F(SealedFiles, an_encrypted_directory_is_not_opened_without_a_key) {
    std::ofstream(directory_ + "/" + kDiskKeysName) << "{}";
    EXPECT_THROW(DiskFiles{directory_}, std::runtime_error);
}

// Each writes every fourth run of 100 bytes: sectors have several writers.
TEST_F(SealedFiles, several_threads_write_side_by_side) {
    constexpr int kThreads = 4, kRuns = 4'000, kRun = 100;
    std::unique_ptr<DiskFiles> sealed = files();
    std::vector<std::thread> threads;
    for (int thread = 0; thread < kThreads; thread++) {
        threads.emplace_back([&, thread] {
            for (int run = thread; run < kRuns; run += kThreads) {
                EXPECT_EQ(write(*sealed, "file", static_cast<uint64_t>(run) * kRun,
                                std::string(kRun, static_cast<char>('a' + run % 26))),
                          0);
            }
        });
    }
    for (std::thread& thread : threads) thread.join();
    const std::string all = read(*sealed, "file", 0, kRuns * kRun);
    ASSERT_EQ(all.size(), static_cast<size_t>(kRuns * kRun));
    for (int run = 0; run < kRuns; run++) {
        ASSERT_EQ(all.substr(static_cast<size_t>(run) * kRun, kRun),
                  std::string(kRun, static_cast<char>('a' + run % 26)))
            << run;
    }
}

}  // namespace
}  // namespace sandstore
