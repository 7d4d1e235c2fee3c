// Runs the destination's side of `create`, `prune` and `verify` with each kind of failure at each call.
#include <gtest/gtest.h>

#include <algorithm>

#include "apps/backup/backup_writer.h"
#include "apps/backup/pruning.h"
#include "apps/backup/verifier.h"
#include "runtime/text.h"
#include "tests/unit/apps/failing_storage.h"

namespace sandstore {
namespace {

// A backup is given as letters, one for each chunk. The chunk of a capital letter is too large for a pack.
class BackupFailuresTest : public testing::Test {
 protected:
    using Use = BackupDirectory::Use;
    using Failure = MemoryDestination::Failure;

    static std::string content_of(uint64_t letter) {
        std::string content(letter < 'a' ? ChunkSaver::kPackedBytesMax : 1000, static_cast<char>(letter));
        return content;
    }
    static std::string id_of(int day) { return str_cat("2020010", day, "T000000.000000Z"); }

    // Returns whether the command has succeeded, and leaves its output in `said_`.
    bool run(Use use, const std::function<bool(BackupDirectory&)>& command) {
        testing::internal::CaptureStdout();
        testing::internal::CaptureStderr();
        bool has_succeeded = false;
        std::string error;
        try {
            const auto directory = BackupDirectory::open(std::make_unique<FailingStorage>(destination_), "memory", use,
                                                         use == Use::kWrite ? "cluster" : "", &error);
            has_succeeded = directory != nullptr && command(*directory);
        } catch (const std::runtime_error& why) {
            error = why.what();
        }
        said_ = testing::internal::GetCapturedStdout() + testing::internal::GetCapturedStderr() + error;
        return has_succeeded;
    }

    bool create(int day, std::string_view letters, ClusterOrigin origin = 5, const std::string& confirmed_id = "") {
        return run(Use::kWrite, [&](BackupDirectory& directory) {
            pb::BackupHeader header;
            header.set_format(kBackupFormatWithPacks);
            header.set_backup_id(id_of(day));
            header.set_cluster_id("cluster");
            header.set_applied_index(static_cast<uint64_t>(day));
            header.set_directories(1);
            header.set_chunks(letters.size());
            BackupWriter writer(directory, confirmed_id, false);
            if (!writer.admit(origin, header, {}).empty()) {
                writer.cancel();
                return false;
            }
            BackupChunks chunks;
            for (const char letter : letters) {
                pb::BackupChunk chunk;
                chunk.mutable_id()->set_term(1);
                chunk.mutable_id()->set_number(static_cast<unsigned char>(letter));
                const Payload bytes(content_of(chunk.id().number()));
                chunk.set_length(bytes.size());
                if (!writer.saver().reuse(&chunk)) writer.saver().add(&chunk, bytes);
                header.set_chunk_bytes(header.chunk_bytes() + bytes.size());
                chunks.push_back(chunk);
            }
            int entries = 0;
            writer.commit(header, {}, chunks, [&](pb::BackupEntry* root) {
                root->set_inode(1);
                root->set_directory(true);
                root->set_birth_time_us(origin);
                return ++entries == 1;
            });
            return true;
        });
    }

    bool prune() {
        return run(Use::kWrite, [](BackupDirectory& directory) {
            return remove_backups(directory, backups_to_prune(directory, BackupLineages(directory), {.last = 1})) == 0;
        });
    }

    bool verify() {
        return run(Use::kRead, [](BackupDirectory& directory) {
            return Verifier(directory, {}).verify_all(directory.backup_ids());
        });
    }

    // Returns the letters that a restore would get, with "?" for a loss. Empty: the backup is not listed.
    std::string restored(int day) {
        std::string letters;
        run(Use::kRead, [&](BackupDirectory& directory) {
            if (std::ranges::count(directory.backup_ids(), id_of(day)) == 0) return true;
            std::string error;
            BackupChunks chunks;
            const auto manifest = directory.read_manifest(id_of(day), &error);
            if (manifest == nullptr || !manifest->read_chunks(&chunks)) letters = "?";
            for (size_t i = 0; i < chunks.size(); ++i) {
                Payload bytes;
                directory.chunks().read(chunks[i], &bytes);
                const uint64_t letter = chunks[i].id().number();
                letters += bytes.to_string() == content_of(letter) ? static_cast<char>(letter) : '?';
            }
            return true;
        });
        return letters;
    }

    void expect_whole(int day, std::string_view letters, bool must_be_listed) {
        const std::string found = restored(day);
        EXPECT_EQ(found, found.empty() && !must_be_listed ? "" : letters) << "backup " << day;
    }

    // The chunk must be the last of its file.
    void damage(unsigned char letter) {
        for (auto& [name, bytes] : destination_.files) {
            if (bytes->ends_with(content_of(letter))) bytes = MemoryDestination::with_last_byte_flipped(*bytes);
        }
        destination_.durable = destination_.files;
    }

    bool stores(unsigned char letter) const {
        const std::string content = content_of(letter);
        return std::ranges::any_of(destination_.files,
                                   [&](const auto& file) { return file.second->find(content) != std::string::npos; });
    }

    // `check` runs after the failure has ended, and receives the command's result. The last round has no failure.
    void fail_each_call(const std::function<bool()>& command, const std::function<void(bool)>& check) {
        const MemoryDestination before = destination_;
        for (const Failure failure : {Failure::kOnce, Failure::kRefusal, Failure::kBroken, Failure::kFull,
                                      Failure::kCrash, Failure::kRollback}) {
            bool has_failed = true;
            for (size_t call = 1; has_failed && !HasFailure(); ++call) {
                destination_ = {before.files, before.durable, failure, call};
                const bool result = command();
                SCOPED_TRACE(str_cat("failure ", static_cast<int>(failure), " at call ", call, ": ", said_));
                has_failed = destination_.calls >= call;
                destination_.recover();
                check(result);
            }
        }
    }

    MemoryDestination destination_;
    std::string said_;
};

TEST_F(BackupFailuresTest, the_first_backup_is_whole_or_absent_and_the_next_succeeds) {
    fail_each_call([&] { return create(1, "aA"); },
                   [&](bool has_succeeded) {
                       expect_whole(1, "aA", has_succeeded);
                       EXPECT_TRUE(create(2, "aA") && verify()) << said_;
                   });
}

TEST_F(BackupFailuresTest, a_torn_chunk_is_not_reused_by_a_later_backup) {
    fail_each_call([&] { return create(1, "aA"); },
                   [&](bool) { EXPECT_TRUE(create(2, "b") && create(3, "aA") && verify()) << said_; });
}

TEST_F(BackupFailuresTest, create_reuses_nothing_that_verify_found_damaged) {
    ASSERT_TRUE(create(1, "abA")) << said_;
    damage('b');
    damage('A');
    ASSERT_FALSE(verify());
    fail_each_call([&] { return create(2, "bcA"); },
                   [&](bool has_succeeded) {
                       expect_whole(2, "bcA", has_succeeded);
                       EXPECT_TRUE(restored(1).starts_with('a'));
                       EXPECT_TRUE(create(3, "bcA") && verify()) << said_;
                   });
}

TEST_F(BackupFailuresTest, no_failure_admits_an_empty_cluster) {
    ASSERT_TRUE(create(1, "a")) << said_;
    fail_each_call([&] { return create(2, "b", 6); },
                   [&](bool has_succeeded) {
                       EXPECT_FALSE(has_succeeded);
                       EXPECT_TRUE(prune()) << said_;
                       EXPECT_EQ(restored(1), "a");
                   });
}

TEST_F(BackupFailuresTest, prune_harms_no_listed_backup_and_its_repetition_frees_the_space) {
    ASSERT_TRUE(create(1, "z", 4) && create(2, "abA", 5, id_of(1)) && create(3, "bcd") && create(4, "bde")) << said_;
    fail_each_call([&] { return prune(); },
                   [&](bool) {
                       expect_whole(2, "abA", false);
                       expect_whole(3, "bcd", false);
                       EXPECT_EQ(restored(4), "bde");
                       EXPECT_TRUE(prune() && verify()) << said_;
                       EXPECT_EQ(restored(1) + restored(4), "zbde");
                       EXPECT_FALSE(stores('a') || stores('c') || stores('A'));
                   });
}

TEST_F(BackupFailuresTest, prune_keeps_the_last_good_backup) {
    ASSERT_TRUE(create(1, "a") && create(2, "bc") && create(3, "bd")) << said_;
    damage('d');
    ASSERT_FALSE(verify());
    fail_each_call([&] { return prune(); }, [&](bool) { EXPECT_EQ(restored(2) + restored(3), "bcb?"); });
}

TEST_F(BackupFailuresTest, verify_never_passes_damage_and_records_what_it_reports) {
    ASSERT_TRUE(create(1, "ab") && create(2, "bc")) << said_;
    damage('b');
    fail_each_call([&] { return verify(); },
                   [&](bool is_good) {
                       EXPECT_FALSE(is_good);
                       EXPECT_EQ(said_.find(": good"), std::string::npos);
                       const bool is_noted =
                           said_.find("checksum") != std::string::npos && said_.find("--reread") == std::string::npos;
                       EXPECT_TRUE(is_noted || !verify());
                       EXPECT_TRUE(create(3, "bc") && verify()) << said_;
                   });
}

TEST_F(BackupFailuresTest, a_failed_verify_costs_no_data) {
    ASSERT_TRUE(create(1, "ab") && create(2, "bcA")) << said_;
    fail_each_call([&] { return verify(); },
                   [&](bool) {
                       EXPECT_TRUE(prune() && verify()) << said_;
                       EXPECT_EQ(restored(2), "bcA");
                   });
}

}  // namespace
}  // namespace sandstore
