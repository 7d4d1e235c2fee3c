#include "services/crypto/disk_keys.h"

#include <json/json.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <mutex>

#include "actors/chunk/volume_format.h"
#include "net/tls/openssl_objects.h"
#include "runtime/check.h"
#include "runtime/crc32c.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/crypto/block_cipher.h"
#include "services/crypto/certificates.h"
#include "services/crypto/crypto.h"

namespace sandstore {
namespace {

constexpr size_t kFileKeyBytes = 64;  // Two keys of AES-256, as XTS wants them.
constexpr size_t kSaltBytes = 32;
constexpr size_t kBlockBytes = 16;
constexpr size_t kMasterBytesMin = 16;
constexpr int kFormat = 1;  // Of the header of a file.
// Keeps out programs that would encrypt sealed blocks once more (1), or call them damaged (2).
constexpr int kKeysFormat = 3;

using Cipher = std::unique_ptr<EVP_CIPHER, OpensslFree<EVP_CIPHER_free>>;

void put_u32(uint32_t value, std::string* text) {
    for (int i = 0; i < 4; i++) text->push_back(static_cast<char>(value >> (8 * i)));
}

uint32_t get_u32(std::string_view text) {
    uint32_t value = 0;
    for (int i = 0; i < 4; i++) value |= uint32_t{static_cast<unsigned char>(text[i])} << (8 * i);
    return value;
}

// --- A file's bytes

class SectorCipher final : public FileCipher {
 public:
    explicit SectorCipher(std::string key) : key_(std::move(key)) {}

    void encrypt(uint64_t sector, char* bytes, size_t size) const override { apply(sector, bytes, size, 1); }
    void decrypt(uint64_t sector, char* bytes, size_t size) const override { apply(sector, bytes, size, 0); }

 private:
    void apply(uint64_t sector, char* bytes, size_t size, int encrypting) const {
        static const Cipher kCipher(EVP_CIPHER_fetch(nullptr, "AES-256-XTS", nullptr));
        const CipherContext context(EVP_CIPHER_CTX_new());
        bool good = EVP_CipherInit_ex2(context.get(), kCipher.get(), bytes_of(key_), nullptr, encrypting, nullptr) == 1;
        for (size_t at = 0; good && at < size; at += kSectorBytes, sector++) {
            unsigned char number[kBlockBytes] = {};
            for (size_t i = 0; i < sizeof(sector); i++) number[i] = static_cast<unsigned char>(sector >> (8 * i));
            unsigned char* text = reinterpret_cast<unsigned char*>(bytes) + at;
            int done = 0;
            good = EVP_CipherInit_ex2(context.get(), nullptr, nullptr, number, encrypting, nullptr) == 1 &&
                   EVP_CipherUpdate(context.get(), text, &done, text, kSectorBytes) == 1;
        }
        SANDSTORE_CHECK(good, openssl_error());
    }
    const std::string key_;
};

std::string purpose_of(uint32_t id) {
    return str_cat("data key ", id);
}

// --- keys.json

struct DataKeys {
    std::map<uint32_t, std::string> all;  // By number. Numbers are drawn, so that no other file's key is taken for one.
    uint32_t newest = 0;                  // For new files.
    void add() {
        do {
            newest = get_u32(random_bytes(sizeof(newest)));
        } while (newest == 0 || all.contains(newest));
        all[newest] = random_bytes(kKeyBytes);
    }
};

Json::Value sealed_keys_json(const DataKeys& keys, std::string_view master) {
    const std::string salt = random_bytes(kSaltBytes);
    const std::string sealing = stretch_key(master, salt);
    Json::Value file;
    file["format"] = kKeysFormat;
    file["salt"] = base64_encode(salt);
    file["newest"] = keys.newest;
    for (const auto& [id, key] : keys.all) {
        Json::Value entry;
        entry["id"] = id;
        entry["sealed"] = base64_encode(seal(sealing, purpose_of(id), key));
        file["keys"].append(entry);
    }
    return file;
}

// Earlier releases ignore the member "normalized", and open the file with `legacy_master`.
std::string text_of(const DataKeys& keys, std::string_view master, std::string_view legacy_master = "") {
    Json::Value file = sealed_keys_json(keys, legacy_master.empty() ? master : legacy_master);
    if (!legacy_master.empty()) file["normalized"] = sealed_keys_json(keys, master);
    return json_line(file) + "\n";
}

std::optional<DataKeys> unseal_keys(const Json::Value& file, std::string_view master) {
    const std::optional<std::string> salt = base64_decode(json_string(file, "salt").value_or(""));
    if (!file.isObject() || !salt || master.empty() || !file["keys"].isArray()) return std::nullopt;
    const std::string sealing = stretch_key(master, *salt);
    DataKeys keys;
    for (const Json::Value& entry : file["keys"]) {
        if (!entry.isObject() || !entry["id"].isUInt()) return std::nullopt;
        const uint32_t id = entry["id"].asUInt();
        const std::optional<std::string> sealed = base64_decode(json_string(entry, "sealed").value_or(""));
        std::string key = sealed ? unseal(sealing, purpose_of(id), *sealed).value_or("") : "";
        if (key.empty()) return std::nullopt;
        keys.all[id] = std::move(key);
    }
    keys.newest = file["newest"].isUInt() ? file["newest"].asUInt() : 0;
    if (!keys.all.contains(keys.newest)) return std::nullopt;
    return keys;
}

// Nothing: this master key does not open it.
std::optional<DataKeys> open_with(const Json::Value& file, std::string_view master) {
    std::optional<DataKeys> keys = unseal_keys(file["normalized"], master);
    return keys ? keys : unseal_keys(file, master);
}

// --- The header of a file

// At the beginning and once more in the middle: number of the data key, salt, CRC32C of all before it.
struct Header {
    uint32_t key_id = 0;
    std::string salt;
};

constexpr size_t kCopyBytes = DiskCipher::kMagic.size() + 8 + kSaltBytes + 4;

std::string header_text(const Header& header) {
    std::string copy(DiskCipher::kMagic);
    put_u32(kFormat, &copy);
    put_u32(header.key_id, &copy);
    copy += header.salt;
    put_u32(crc32c(copy), &copy);
    std::string text(DiskCipher::kHeaderBytes, '\0');
    for (const size_t place : {size_t{0}, DiskCipher::kHeaderBytes / 2}) text.replace(place, copy.size(), copy);
    return text;
}

std::optional<Header> parse_header(std::string_view text) {
    for (const size_t place : {size_t{0}, DiskCipher::kHeaderBytes / 2}) {
        if (text.size() < place + kCopyBytes) break;
        const std::string_view copy = text.substr(place, kCopyBytes);
        if (!copy.starts_with(DiskCipher::kMagic)) continue;
        if (get_u32(copy.substr(kCopyBytes - 4)) != crc32c(copy.substr(0, kCopyBytes - 4))) continue;
        const std::string_view rest = copy.substr(DiskCipher::kMagic.size());
        if (get_u32(rest) != kFormat) return std::nullopt;
        return Header{get_u32(rest.substr(4)), std::string(rest.substr(8, kSaltBytes))};
    }
    return std::nullopt;
}

std::string problem_with_master(const std::string& directory, const std::string& master) {
    if (master.size() >= kMasterBytesMin) return "";
    return str_cat("the encryption key for ", directory, " has ", master.size(), " bytes: at least ", kMasterBytesMin,
                   " are required (generate one with `sandstore key master FILE`)");
}

std::optional<Json::Value> read_keys(const std::string& path, std::string* error) {
    const std::optional<std::string> text = read_input_bytes(path, kJsonBytesMax + 1, error);
    if (!text) {
        *error = str_cat("cannot read ", path, ": ", *error);
        return std::nullopt;
    }
    std::optional<Json::Value> file = parse_json(*text, error);
    for (int format = 1; file && file->isObject() && format <= kKeysFormat; format++) {
        if ((*file)["format"] == format) return file;
    }
    *error = str_cat(path, " is damaged or has an unsupported format version", error->empty() ? "" : ": ", *error);
    return std::nullopt;
}

class KeyedCipher final : public DiskKeys {
 public:
    KeyedCipher(std::string directory, std::string master, DataKeys keys)
        : directory_(std::move(directory)), master_(std::move(master)), keys_(std::move(keys)) {}

    std::string change_master(const std::string& master) override {
        std::string error = problem_with_master(directory_, master);
        if (!error.empty() || master == master_) return error;
        const std::string path = str_cat(directory_, "/", kDiskKeysName);
        const std::optional<Json::Value> file = read_keys(path, &error);
        if (!file) return error;
        std::optional<DataKeys> keys = open_with(*file, master_);
        if (!keys) keys = open_with(*file, master);  // An earlier try came as far as the rename.
        if (!keys || !std::ranges::includes(keys->all, keys_.all))
            return str_cat(path, " was replaced after this node started");
        keys->add();
        // No file gets the new data key before that is durable.
        if (error = replace_file(path, text_of(*keys, master), 0600); !error.empty()) return error;
        master_ = master;
        const std::lock_guard lock(mutex_);
        keys_ = std::move(*keys);
        return "";
    }

    std::shared_ptr<const FileCipher> create(std::string* header) override {
        const std::lock_guard lock(mutex_);
        const Header made{keys_.newest, random_bytes(kSaltBytes)};
        *header = header_text(made);
        return cipher_of(made);
    }

    std::shared_ptr<const FileCipher> open(std::string_view text) override {
        const std::lock_guard lock(mutex_);
        const std::optional<Header> header = parse_header(text);
        return header && keys_.all.contains(header->key_id) ? cipher_of(*header) : nullptr;
    }

    bool is_outdated(std::string_view text) const override {
        const std::lock_guard lock(mutex_);
        const std::optional<Header> header = parse_header(text);
        return header && header->key_id != keys_.newest;
    }

    bool covers(std::string_view path) const override {
        return !path.ends_with(kVolumeSuffix) && !path.ends_with(kVolumeIndexSuffix);
    }

    std::unique_ptr<BlockCipher> cipher_for(std::string_view name) override {
        const auto data_key = [this](uint32_t id) {
            const std::lock_guard lock(mutex_);
            const auto found = keys_.all.find(id);
            return found == keys_.all.end() ? "" : found->second;
        };
        const std::lock_guard lock(mutex_);
        return make_block_cipher(name, keys_.newest, data_key);
    }

 private:
    std::shared_ptr<const FileCipher> cipher_of(const Header& header) const {
        const std::string& data_key = keys_.all.at(header.key_id);
        std::string key(kFileKeyBytes, '\0');
        unsigned size = kFileKeyBytes;
        const unsigned char* made = HMAC(EVP_sha512(), data_key.data(), static_cast<int>(data_key.size()),
                                         bytes_of(header.salt), header.salt.size(), bytes_of(key), &size);
        SANDSTORE_CHECK(made != nullptr, openssl_error());
        return std::make_shared<SectorCipher>(std::move(key));
    }

    const std::string directory_;
    std::string master_;
    mutable std::mutex mutex_;  // Of the keys.
    DataKeys keys_;
};

bool has_sealed_files(const std::string& directory) {
    std::error_code failed;
    // A disk's root has a lost+found that only root may look into.
    constexpr auto kSkip = std::filesystem::directory_options::skip_permission_denied;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(directory, kSkip, failed)) {
        if (!entry.is_regular_file(failed)) continue;
        std::string head(DiskCipher::kMagic.size(), '\0');
        std::ifstream(entry.path(), std::ios::binary).read(head.data(), std::ssize(head));
        if (head == DiskCipher::kMagic || head.starts_with(kEncryptedVolumeBegins)) return true;
    }
    return false;
}

std::shared_ptr<DiskKeys> with_new_data_key(const std::string& directory, const std::string& master, DataKeys keys,
                                            std::string* error) {
    *error = problem_with_master(directory, master);
    if (!error->empty()) return nullptr;
    keys.add();
    *error = replace_file(str_cat(directory, "/", kDiskKeysName), text_of(keys, master), 0600);
    return error->empty() ? std::make_shared<KeyedCipher>(directory, master, std::move(keys)) : nullptr;
}

std::string problem_of_lost_keys(const std::string& directory) {
    return str_cat(directory, " contains encrypted files, but ", kDiskKeysName,
                   " is missing: restore it, or empty the directory");
}

std::string problem_with_wrong_master(const std::string& directory, const std::string& master) {
    if (std::string problem = problem_with_master(directory, master); !problem.empty()) return problem;
    return str_cat(directory,
                   " was encrypted with a different key: check --encryption-key-file. Nothing was changed. "
                   "To rotate the key, also pass the old one as --encryption-former-key-file");
}

}  // namespace

std::vector<std::string> MasterKeys::candidates() const {
    std::vector<std::string> all;
    for (const std::vector<std::string>& keys : {std::vector{current, former}, legacy_current, legacy_former}) {
        for (const std::string& key : keys) {
            if (!key.empty() && std::ranges::find(all, key) == all.end()) all.push_back(key);
        }
    }
    return all;
}

std::shared_ptr<DiskKeys> open_disk_keys(const std::string& directory, const MasterKeys& master, std::string* error) {
    const std::string path = str_cat(directory, "/", kDiskKeysName);
    error->clear();
    if (!std::filesystem::exists(path)) {
        if (!has_sealed_files(directory)) return with_new_data_key(directory, master.current, {}, error);
        *error = problem_of_lost_keys(directory);
        return nullptr;
    }
    const std::optional<Json::Value> file = read_keys(path, error);
    if (!file) return nullptr;
    for (const std::string& candidate : master.candidates()) {
        std::optional<DataKeys> keys = open_with(*file, candidate);
        if (!keys) continue;
        const bool is_legacy = candidate != master.current;
        if (is_legacy && std::ranges::count(master.legacy_current, candidate) == 0) {
            return with_new_data_key(directory, master.current, std::move(*keys), error);
        }
        // A full disk is no reason not to start: then at the next one.
        const bool rewrites = (is_legacy && !master.current.empty()) || (*file)["format"] != kKeysFormat;
        const bool failed =
            rewrites && !replace_file(path, text_of(*keys, master.current, is_legacy ? candidate : ""), 0600).empty();
        return std::make_shared<KeyedCipher>(directory, failed ? candidate : master.current, std::move(*keys));
    }
    *error = problem_with_wrong_master(directory, master.current);
    return nullptr;
}

std::string problem_opening_disk_keys(const std::string& directory, const MasterKeys& master) {
    const std::string path = str_cat(directory, "/", kDiskKeysName);
    if (!std::filesystem::exists(path))
        return has_sealed_files(directory) ? problem_of_lost_keys(directory)
                                           : problem_with_master(directory, master.current);
    std::string error;
    const std::optional<Json::Value> file = read_keys(path, &error);
    if (!file) return error;
    for (const std::string& candidate : master.candidates()) {
        if (!open_with(*file, candidate)) continue;
        const bool is_current = candidate == master.current || std::ranges::count(master.legacy_current, candidate) > 0;
        return is_current ? "" : problem_with_master(directory, master.current);
    }
    return problem_with_wrong_master(directory, master.current);
}

}  // namespace sandstore
