// The keys of an encrypted directory: what opens it, what does not, and how they change.
#include "services/crypto/disk_keys.h"

#include <gtest/gtest.h>
#include <stdlib.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "actors/chunk/volume_format.h"
#include "runtime/crc32c.h"
#include "runtime/disk/disk_files.h"
#include "runtime/input_text.h"
#include "services/crypto/cluster_key.h"

namespace sandstore {
namespace {

const MasterKeys kFirst{"the first master key"};
const MasterKeys kSecond{"the second master key"};
const MasterKeys kFromFirstToSecond{kSecond.current, kFirst.current};

class DiskKeys : public testing::Test {
 protected:
    DiskKeys() : directory_(std::filesystem::temp_directory_path() / "disk-keys-XXXXXX") {
        EXPECT_NE(mkdtemp(directory_.data()), nullptr);
    }
    ~DiskKeys() override { std::filesystem::remove_all(directory_); }

    std::shared_ptr<DiskCipher> open(const MasterKeys& master) {
        error_.clear();
        return open_disk_keys(directory_, master, &error_);
    }

    int put(const std::shared_ptr<DiskCipher>& cipher, const std::string& name, const std::string& bytes) {
        DiskFiles files(directory_, nullptr, cipher);
        pb::DiskRequest request;
        request.add_operations()->mutable_replace()->set_file(name);
        request.mutable_operations(0)->mutable_replace()->set_length(bytes.size());
        Payload nothing;
        return files.execute(request, Payload(std::string(bytes)), &nothing).error();
    }

    std::string get(const std::shared_ptr<DiskCipher>& cipher, const std::string& name) {
        DiskFiles files(directory_, nullptr, cipher);
        pb::DiskRequest request;
        request.add_operations()->mutable_read()->set_file(name);
        request.mutable_operations(0)->mutable_read()->set_length(1 << 20);
        Payload out;
        return files.execute(request, {}, &out).error() == 0 ? out.to_string() : "cannot be read";
    }

    std::string on_disk(const std::string& name) {
        std::ifstream file(directory_ + "/" + name, std::ios::binary);
        return {std::istreambuf_iterator<char>(file), {}};
    }

    // Two blocks and a bit, between three bytes and two that stay plain. A read gives them, or "errno N".
    std::string blocks(const std::shared_ptr<DiskCipher>& cipher, bool write, const std::string& name = "one",
                       uint32_t first = 1, bool from_disk = false) {
        pb::DiskRequest request;
        const auto fill = [&](auto* operation) {
            operation->set_file("1.volume");
            operation->set_length(text_.size());
            pb::SealedBlocks& part = *operation->add_sealed();
            part.set_at(3);
            part.set_length(text_.size() - 5);
            part.set_name(name);
            part.set_first_block(first);
        };
        write ? fill(request.add_operations()->mutable_write()) : fill(request.add_operations()->mutable_read());
        if (from_disk) request.mutable_operations(0)->mutable_read()->set_from_disk(true);
        Payload out;
        const int error =
            DiskFiles(directory_, nullptr, cipher).execute(request, Payload(write ? text_ : ""), &out).error();
        return error == 0 ? out.to_string() : "errno " + std::to_string(error);
    }

    const std::string text_ = "abc" + std::string(2 * kSealedBlockBytes + 100, 's') + "yz";
    const std::string refused_ = "errno " + std::to_string(EBADMSG);
    std::string directory_;
    std::string error_;
};

TEST_F(DiskKeys, blocks_open_under_their_own_name_and_number_alone) {
    const auto cipher = open(kFirst);
    ASSERT_EQ(blocks(cipher, true), "");
    const std::string stored = on_disk("1.volume");
    EXPECT_EQ(stored.size(), text_.size() + 3 * kBlockTrailerBytes);
    EXPECT_TRUE(stored.starts_with("abc") && stored.ends_with("yz"));
    EXPECT_EQ(stored.find("ssssssss"), std::string::npos);
    EXPECT_TRUE(are_intact_blocks(stored.substr(3, stored.size() - 5), "one", 1));
    EXPECT_EQ(blocks(open(kFirst), false), text_);
    EXPECT_EQ(blocks(cipher, false, "one", 1, true), text_);
    EXPECT_EQ(blocks(cipher, false, "two"), refused_);
    EXPECT_EQ(blocks(cipher, false, "one", 2), refused_);
    ASSERT_EQ(blocks(cipher, true), "");
    EXPECT_NE(on_disk("1.volume").substr(3, 16), stored.substr(3, 16)) << "no nonce comes twice";
    std::filesystem::resize_file(directory_ + "/1.volume", stored.size() - 10);
    EXPECT_EQ(blocks(cipher, false), text_.substr(0, 3 + 2 * kSealedBlockBytes));
}

TEST_F(DiskKeys, a_block_that_was_changed_is_refused_though_its_checksum_was_made_to_fit) {
    const auto cipher = open(kFirst);
    ASSERT_EQ(blocks(cipher, true), "");
    const std::string good = on_disk("1.volume");
    for (const size_t at : {size_t{0}, kSealedBlockBytes, kSealedBlockBytes + 4, kSealedBlockBytes + 31}) {
        std::string stored = good;
        stored[3 + at] ^= 1;
        const uint32_t crc =
            crc32c(std::string_view(stored).substr(3, kSealedBlockBytes + kBlockSealBytes)) ^ crc32c("one") ^ 1;
        stored.replace(3 + kSealedBlockBytes + kBlockSealBytes, 4, reinterpret_cast<const char*>(&crc), 4);
        ASSERT_TRUE(are_intact_blocks(stored.substr(3, stored.size() - 5), "one", 1));
        std::ofstream(directory_ + "/1.volume", std::ios::binary) << stored;
        EXPECT_EQ(blocks(cipher, false), refused_) << at;
    }
}

TEST_F(DiskKeys, a_new_key_counts_from_the_next_block_on_and_the_old_ones_stay_readable) {
    const auto keys = open_disk_keys(directory_, kFirst, &error_);
    const auto data_key = [&] { return on_disk("1.volume").substr(3 + kSealedBlockBytes, 4); };
    ASSERT_EQ(blocks(keys, true), "");
    const std::string before = data_key();
    ASSERT_EQ(keys->change_master(kSecond.current), "");
    EXPECT_EQ(blocks(open(kSecond), false), text_);
    ASSERT_EQ(blocks(keys, true), "");
    EXPECT_NE(data_key(), before);
    EXPECT_EQ(blocks(open(kSecond), false), text_);
}

TEST_F(DiskKeys, what_one_process_wrote_the_next_one_reads) {
    ASSERT_EQ(put(open(kFirst), "file", "some bytes"), 0) << error_;
    EXPECT_EQ(get(open(kFirst), "file"), "some bytes");
    EXPECT_EQ(on_disk("file").find("some bytes"), std::string::npos);
    EXPECT_EQ(on_disk(kDiskKeysName).find(kFirst.current), std::string::npos);
}

TEST_F(DiskKeys, a_wrong_key_is_refused_and_changes_nothing) {
    ASSERT_EQ(put(open(kFirst), "file", "some bytes"), 0);
    const std::string before = on_disk(kDiskKeysName);
    EXPECT_EQ(open(kSecond), nullptr);
    EXPECT_NE(error_.find("was encrypted with a different key: check --encryption-key-file. Nothing was changed"),
              std::string::npos);
    EXPECT_EQ(on_disk(kDiskKeysName), before);
    EXPECT_EQ(get(open(kFirst), "file"), "some bytes");
}

TEST_F(DiskKeys, the_master_key_changes_without_writing_files_anew) {
    ASSERT_EQ(put(open(kFirst), "old", "old bytes"), 0);
    const std::string before = on_disk("old");
    ASSERT_EQ(put(open(kFromFirstToSecond), "new", "new bytes"), 0) << error_;
    EXPECT_EQ(on_disk("old"), before);
    EXPECT_EQ(open(kFirst), nullptr) << "it opens nothing any more";
    EXPECT_EQ(get(open(kSecond), "old"), "old bytes");
    EXPECT_EQ(get(open(kSecond), "new"), "new bytes");
    // The former key may be given for as long as one likes.
    const std::string keys = on_disk(kDiskKeysName);
    EXPECT_EQ(get(open(kFromFirstToSecond), "new"), "new bytes");
    EXPECT_EQ(on_disk(kDiskKeysName), keys);
}

TEST_F(DiskKeys, equal_bytes_are_not_equal_on_the_disk) {
    const std::shared_ptr<DiskCipher> cipher = open(kFirst);
    ASSERT_EQ(put(cipher, "one", std::string(10'000, 'a')), 0);
    ASSERT_EQ(put(cipher, "two", std::string(10'000, 'a')), 0);
    const std::string one = on_disk("one").substr(DiskCipher::kHeaderBytes);
    EXPECT_NE(one, on_disk("two").substr(DiskCipher::kHeaderBytes)) << "in two files";
    EXPECT_NE(one.substr(0, 512), one.substr(512, 512)) << "in two places of one";
}

TEST_F(DiskKeys, a_sector_s_place_and_file_alone_decide_what_becomes_of_it) {
    std::string header;
    const std::shared_ptr<const FileCipher> file = open(kFirst)->create(&header);
    std::string whole(10 * 512, 'x');
    file->encrypt(0, whole.data(), whole.size());
    std::string part(2 * 512, 'x');
    file->encrypt(7, part.data(), part.size());
    EXPECT_EQ(part, whole.substr(7 * 512, part.size()));
    file->decrypt(0, whole.data(), whole.size());
    EXPECT_EQ(whole, std::string(10 * 512, 'x'));
}

TEST_F(DiskKeys, keys_that_were_lost_are_not_made_anew_over_encrypted_files) {
    ASSERT_EQ(put(open(kFirst), "file", "some bytes"), 0);
    std::filesystem::remove(directory_ + "/" + kDiskKeysName);
    EXPECT_EQ(open(kFirst), nullptr);
    EXPECT_NE(error_.find("contains encrypted files, but keys.json is missing"), std::string::npos) << error_;
}

TEST_F(DiskKeys, nor_over_encrypted_volumes_alone) {
    std::ofstream(directory_ + "/00000001.volume") << encode_volume_header({1, 7, true});
    EXPECT_EQ(open(kFirst), nullptr);
    std::ofstream(directory_ + "/00000001.volume") << encode_volume_header({1, 7, false});
    EXPECT_NE(open(kFirst), nullptr) << error_;
}

TEST_F(DiskKeys, blocks_whose_checksums_have_no_mark_are_still_read) {
    const auto cipher = open(kFirst);
    ASSERT_EQ(blocks(cipher, true), "");
    std::string stored = on_disk("1.volume");
    const uint32_t crc = crc32c(std::string_view(stored).substr(3, kSealedBlockBytes + kBlockSealBytes));
    stored.replace(3 + kSealedBlockBytes + kBlockSealBytes, 4, reinterpret_cast<const char*>(&crc), 4);
    std::ofstream(directory_ + "/1.volume", std::ios::binary) << stored;
    EXPECT_EQ(blocks(cipher, false), text_);
}

TEST_F(DiskKeys, a_file_survives_damage_to_one_half_of_its_header) {
    for (const size_t place : {size_t{30}, DiskCipher::kHeaderBytes / 2 + 30}) {
        ASSERT_EQ(put(open(kFirst), "file", "some bytes"), 0);
        std::fstream(directory_ + "/file").seekp(static_cast<std::streamoff>(place)).put('!');
        EXPECT_EQ(get(open(kFirst), "file"), "some bytes") << place;
    }
    std::fstream(directory_ + "/file").seekp(30).put('!');
    EXPECT_EQ(get(open(kFirst), "file"), "cannot be read");
}

// As the root of every disk has it, for root alone.
TEST_F(DiskKeys, a_folder_that_may_not_be_looked_into_is_in_nobody_s_way) {
    constexpr uid_t kNobody = 65534;
    const std::string closed = directory_ + "/lost+found";
    std::filesystem::create_directory(closed);
    std::filesystem::permissions(closed, std::filesystem::perms::none);
    const uid_t self = geteuid();
    if (self == 0) {  // Whom nothing is closed to.
        ASSERT_EQ(chown(directory_.c_str(), kNobody, kNobody), 0);
        ASSERT_EQ(seteuid(kNobody), 0);
    }
    const std::shared_ptr<DiskCipher> cipher = open(kFirst);
    ASSERT_EQ(seteuid(self), 0);
    std::filesystem::permissions(closed, std::filesystem::perms::owner_all);  // Or only root could remove it.
    EXPECT_NE(cipher, nullptr) << error_;
}

TEST_F(DiskKeys, a_short_key_and_a_damaged_file_are_explained) {
    EXPECT_EQ(open({"short"}), nullptr);
    EXPECT_NE(error_.find("has 5 bytes: at least 16 are required"), std::string::npos) << error_;
    std::ofstream(directory_ + "/" + kDiskKeysName) << "{\"format\":";
    EXPECT_EQ(open(kFirst), nullptr);
    EXPECT_NE(error_.find("keys.json is damaged or has an unsupported format version"), std::string::npos) << error_;
}

MasterKeys keys_in_files(std::string_view current, std::string_view former = "") {
    const KeyText now = parse_key_text(current);
    const KeyText before = parse_key_text(former);
    return {now.key, before.key, now.legacy_forms(),
            former.empty() ? std::vector<std::string>() : before.legacy_forms()};
}

TEST_F(DiskKeys, a_directory_encrypted_with_the_raw_bytes_of_a_key_file_opens_in_both_releases) {
    const std::string file = "\t" + kFirst.current + "  \r\n";
    const MasterKeys earlier_release{parse_key_text(file).legacy};
    ASSERT_EQ(put(open(earlier_release), "file", "content"), 0);
    EXPECT_EQ(get(open(keys_in_files(file)), "file"), "content") << error_;
    EXPECT_EQ(get(open(kFirst), "file"), "content") << error_;
    EXPECT_EQ(get(open(earlier_release), "file"), "content") << error_;
    EXPECT_EQ(get(open(keys_in_files(kSecond.current, file)), "file"), "content") << error_;
    EXPECT_EQ(open(earlier_release), nullptr) << "rotation retires every form of the key";
    EXPECT_EQ(open(kFirst), nullptr);
}

TEST_F(DiskKeys, a_clean_key_file_opens_what_was_encrypted_with_a_byte_order_mark) {
    ASSERT_EQ(put(open({"\xef\xbb\xbf" + kFirst.current}), "file", "content"), 0);
    EXPECT_EQ(get(open(keys_in_files(kFirst.current + "\n")), "file"), "content") << error_;
}

TEST_F(DiskKeys, a_key_that_is_long_enough_only_with_its_blanks_opens_but_creates_nothing) {
    const std::string file = "ten bytes!        ";
    EXPECT_EQ(open(keys_in_files(file)), nullptr);
    ASSERT_EQ(put(open({file}), "file", "content"), 0);
    EXPECT_EQ(get(open(keys_in_files(file)), "file"), "content") << error_;
}

TEST(ClusterKeyForms, what_an_earlier_release_sealed_or_derived_stays_valid) {
    const KeyText text = parse_key_text("\xef\xbb\xbf the key of a cluster in a test..\r\n");
    const ClusterKey earlier(text.legacy);
    const ClusterKey key(text.key, text.legacy_forms());
    EXPECT_EQ(key.open_secret("id", "ada", earlier.seal_secret({"id", "secret"}, "ada")), "secret");
    EXPECT_EQ(earlier.open_secret("id", "ada", key.legacy().seal_secret({"id", "secret"}, "ada")), "secret");
    const auto ours = credentials_of(key.root());
    const auto theirs = credentials_of(earlier.root());
    EXPECT_TRUE(theirs->verifies("text", ours->for_earlier_release().prove("text")));
    const Credentials* form = ours->form_that_verifies("text", theirs->prove("text"));
    ASSERT_NE(form, nullptr);
    EXPECT_TRUE(theirs->verifies("reply", form->prove("reply")));
    EXPECT_EQ(ours->form_that_verifies("text", credentials_of(ClusterKey("another").root())->prove("text")), nullptr);
}

}  // namespace
}  // namespace sandstore
