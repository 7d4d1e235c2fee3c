#include "apps/minio/host_keys.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <stdexcept>
#include <system_error>
#include <tuple>

#include "apps/common/files.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/private_files.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/crypto/crypto.h"
#include "services/crypto/key_ring.h"
#include "services/crypto/node_certificate.h"

namespace sandstore {
namespace {

constexpr int kHostLockPollMs = 5;
constexpr int kSupervisorLockMs = 1'000;
constexpr uint32_t kServerCaDays = 31 * 365;
constexpr size_t kHostFileBytesMax = 1 << 20;

std::string read_host_file(const std::string& path) {
    if (!exists(path)) return "";
    std::string error;
    std::optional<std::string> bytes = read_input_bytes(path, kHostFileBytesMax, &error);
    if (!bytes) throw std::runtime_error(str_cat("cannot read ", path, ": ", error));
    return std::move(*bytes);
}

void write_host_file(const std::string& path, const std::string& text, mode_t mode = kOwnerOnlyFileMode) {
    if (const std::string problem = replace_file(path, text, mode); !problem.empty()) throw std::runtime_error(problem);
}

auto age_of_keys(const HostKeys& keys) {
    const KeyRing ring = KeyRing::parse(keys.cluster_key);
    return std::tuple(keys.has_ca(), ring.attempt, ring.stage == KeyRing::Stage::kStable, ring.stage,
                      ring.is_overlapping);
}

}  // namespace

HostKeys HostKeys::from_json(const Json::Value& json) {
    return {base64_decode(json["cluster_key"].asString()).value_or(""),
            {json["ca_certificate"].asString(), json["ca_key"].asString()}};
}

Json::Value HostKeys::to_json() const {
    Json::Value json;
    json["cluster_key"] = base64_encode(cluster_key);
    json["ca_certificate"] = authority.certificate;
    json["ca_key"] = authority.key;
    return json;
}

bool HostKeys::is_rotating() const {
    return KeyRing::parse(cluster_key).stage != KeyRing::Stage::kStable;
}

bool HostKeys::is_newer_than(const HostKeys& other) const {
    if (is_empty() || other.is_empty()) return !is_empty();
    return (cluster_key != other.cluster_key || has_ca() != other.has_ca()) && age_of_keys(*this) > age_of_keys(other);
}

RootSeal::RootSeal(const std::string& access_key, const std::string& secret, const std::string& former_secret) {
    for (const std::string& each : {secret, former_secret}) {
        if (!each.empty()) keys_.push_back(stretch_key(each, "sandstore server " + access_key));
    }
}

std::string RootSeal::close(std::string_view purpose, const Json::Value& json) const {
    return base64_encode(seal(keys_.at(0), purpose, json_line(json)));
}

std::optional<Json::Value> RootSeal::open(std::string_view purpose, std::string_view text) const {
    const std::string sealed = base64_decode(trim_blanks(text)).value_or("");
    for (const std::string& key : keys_) {
        std::string ignored;
        if (const std::optional<std::string> plain = unseal(key, purpose, sealed)) return parse_json(*plain, &ignored);
    }
    return std::nullopt;
}

RootSeal RootSeal::without_former() const {
    RootSeal current = *this;
    current.keys_.resize(1);
    return current;
}

FileDescriptor lock_host_file(const std::string& path, int patience_ms) {
    FileDescriptor lock(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!lock.open()) throw std::system_error(errno, std::generic_category(), "cannot open " + path);
    // A file system without locks leaves the steps unordered, which is no reason to refuse them.
    for (int waited_ms = 0; ::flock(lock.number(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
         waited_ms += kHostLockPollMs) {
        if (waited_ms >= patience_ms) throw std::runtime_error(str_cat("another process keeps ", path, " locked"));
        ::usleep(kHostLockPollMs * 1'000);
    }
    return lock;
}

void HostCertificate::extend(const std::vector<std::string>& names) const {
    const bool is_new = !exists(path) || !exists(key_path);
    const FileDescriptor lock = is_new ? FileDescriptor(-1) : lock_host_file(key_path, kSupervisorLockMs);
    const Certificate current = is_new ? Certificate() : Certificate{read_host_file(path), read_host_file(key_path)};
    std::string error;
    const std::optional<Certificate> next =
        renewed_node_certificate({read_host_file(ca_path), read_host_file(ca_key_path)}, current,
                                 {names.at(0), names, lifetime_s}, std::time(nullptr), &error);
    if (!next) throw std::runtime_error(str_cat("cannot issue ", path, ": ", error));
    if (is_new) write_host_file(key_path, next->key);
    if (next->certificate != current.certificate) write_host_file(path, next->certificate, 0644);
}

KeyDirectory KeyDirectory::create() {
    for (const char* parent : {"/dev/shm", "/run", "/tmp"}) {
        std::string path = str_cat(parent, "/sandstore-keys-XXXXXX");
        if (::mkdtemp(path.data()) != nullptr) return KeyDirectory(path);
    }
    throw std::system_error(errno, std::generic_category(), "cannot create a directory in /dev/shm, /run or /tmp");
}

HostCertificate KeyDirectory::certificate(int64_t lifetime_s) const {
    return {path_ + "/ca.crt", path_ + "/ca.key", path_ + "/host.crt", path_ + "/host.key", lifetime_s};
}

HostKeys KeyDirectory::read_locked() const {
    const HostCertificate files = certificate();
    return {read_host_file(cluster_key_path()), {read_host_file(files.ca_path), read_host_file(files.ca_key_path)}};
}

HostKeys KeyDirectory::read(int patience_ms) const {
    const FileDescriptor lock = lock_host_file(path_, patience_ms);
    return read_locked();
}

bool KeyDirectory::adopt(const HostKeys& keys) const {
    // A cleaner of temporary files may have removed it.
    if (const std::error_code error = create_private_directory(path_)) throw std::system_error(error, path_);
    struct stat facts {};
    if (::lstat(path_.c_str(), &facts) != 0 || !S_ISDIR(facts.st_mode) || facts.st_uid != ::geteuid())
        throw std::runtime_error(str_cat(path_, " no longer belongs to this user"));
    const FileDescriptor lock = lock_host_file(path_, kSupervisorLockMs);
    const HostKeys present = read_locked();
    if (!keys.is_newer_than(present)) return false;
    if (keys.has_ca()) {
        const HostCertificate files = certificate();
        ::unlink(files.path.c_str());  // The new CA file may not accept it.
        write_host_file(files.ca_path, keys.authority.certificate);
        write_host_file(files.ca_key_path, keys.authority.key);
    }
    write_host_file(cluster_key_path(), keys.cluster_key);
    return !present.is_empty();
}

void KeyDirectory::remove() const {
    std::error_code ignored;
    if (!path_.empty()) std::filesystem::remove_all(path_, ignored);
}

HostKeys completed_keys(HostKeys keys, bool needs_ca, const std::string& cluster) {
    if (keys.is_empty()) keys.cluster_key = to_hex(random_bytes(kKeyBytes)) + "\n";
    if (!needs_ca || keys.has_ca()) return keys;
    std::string error;
    const std::optional<Certificate> authority = make_authority(
        "Sandstore " + cluster.substr(0, 50), {std::time(nullptr) - kClusterCaBackdatedS, kServerCaDays}, &error, true);
    if (!authority) throw std::runtime_error("cannot create the CA: " + error);
    keys.authority = *authority;
    return keys;
}

}  // namespace sandstore
