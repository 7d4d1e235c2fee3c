#include "apps/common/key_flags.h"

#include <gflags/gflags.h>

#include <sys/stat.h>
#include <sys/wait.h>
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <mutex>
#include <stdexcept>

#include "apps/common/next_start_keys.h"
#include "runtime/flag_environment.h"
#include "runtime/text.h"

DEFINE_string(access_key, "", "access key ID for authentication; create one with `sandstore key add`");
DEFINE_string(secret_key, "",
              "secret key; prefer the environment variable, because other local users can see command lines");
DEFINE_string(secret_key_file, "", "file that contains the secret key");
DEFINE_string(
    cluster_key_file, "",
    "file with the cluster key that all nodes share; enables authentication, and a client that has it is root");

namespace sandstore {

namespace {

KeyText nonempty_key(std::string_view bytes, std::string_view where) {
    KeyText text = parse_key_text(bytes);
    if (text.legacy.empty()) throw std::runtime_error(str_cat("cannot read the key from ", where, ": it is empty"));
    return text;
}

auto about_key_file(const std::string& path, const auto& work) {
    try {
        return work();
    } catch (const std::runtime_error& why) {
        throw std::runtime_error(str_cat(path, " ", why.what()));
    }
}

ClusterKey usable_key(const KeyRing& ring, const std::string& path) {
    return about_key_file(path, [&] { return ring.cluster_key(); });
}

// Root's key from the cluster key's file. It follows a key rotation, for nodes and for mounts beside them.
class ClusterCredentials final : public Credentials {
 public:
    explicit ClusterCredentials(std::string path) : path_(std::move(path)), mark_(key_file_mark(path_)) {
        const KeyRing ring = key_ring_at(path_);
        loaded_.push_back(credentials_of(usable_key(ring, path_).root()));
        oldest_id_ = ring.oldest_id();
    }

    const std::string& access_key() const override { return current().access_key(); }
    std::string draw_nonce() const override { return current().draw_nonce(); }
    std::string prove(std::string_view transcript) const override { return current().prove(transcript); }
    bool verifies(std::string_view transcript, std::string_view proof) const override {
        return current().verifies(transcript, proof);
    }
    const Credentials& for_earlier_release() const override { return current().for_earlier_release(); }
    const Credentials* form_that_verifies(std::string_view transcript, std::string_view proof) const override {
        return current().form_that_verifies(transcript, proof);
    }

 private:
    const Credentials& current() const {
        const std::lock_guard lock(mutex_);
        const std::string mark = key_file_mark(path_);
        if (mark.empty() || mark == mark_) return *loaded_.back();
        try {
            // An unrelated key takes effect at the next start.
            const KeyRing ring = key_ring_at(path_);
            if (ring.keys.size() > 1 && ring.oldest_id() == oldest_id_)
                loaded_.push_back(credentials_of(ring.cluster_key().root()));
            mark_ = mark;
        } catch (const std::runtime_error&) {
            mark_.clear();  // The next handshake tries again.
        }
        return *loaded_.back();
    }

    const std::string path_;
    std::string oldest_id_;
    mutable std::mutex mutex_;
    mutable std::string mark_;
    mutable std::vector<std::shared_ptr<const Credentials>> loaded_;  // Another thread may still use an earlier one.
};

}  // namespace

std::string key_file_mark(const std::string& path) {
    struct stat facts {};
    if (::stat(path.c_str(), &facts) != 0 || !S_ISREG(facts.st_mode)) return "";
    return str_cat(facts.st_ino, " ", facts.st_size, " ", facts.st_ctim.tv_sec, " ", facts.st_ctim.tv_nsec);
}

KeyRing key_ring_at(const std::string& path) {
    std::string error;
    const std::optional<std::string> bytes = read_input_bytes(path, kKeyInputBytesMax, &error);
    if (!bytes) throw std::runtime_error(str_cat("cannot read the key from ", path, ": ", error));
    nonempty_key(*bytes, path);
    return about_key_file(path, [&] { return KeyRing::parse(*bytes); });
}

KeyText key_in_file(const std::string& path) {
    return nonempty_key(key_ring_at(path).keys.front().bytes, path);
}

KeyText key_from_command(const std::string& command) {
    const auto failure = [&](std::string_view why) {
        return std::runtime_error(str_cat("cannot read the key from ", command, ": ", why));
    };
    FILE* output = ::popen(command.c_str(), "re");
    if (output == nullptr) throw failure(strerror(errno));
    std::string bytes(kKeyInputBytesMax, '\0');
    bytes.resize(std::fread(bytes.data(), 1, bytes.size(), output));
    const int status = ::pclose(output);
    if (status < 0) throw failure(strerror(errno));
    if (WIFSIGNALED(status)) throw failure(str_cat("the command was killed by signal ", WTERMSIG(status)));
    if (status != 0) throw failure(str_cat("the command exited with status ", WEXITSTATUS(status)));
    return nonempty_key(KeyRing::parse(bytes).keys.front().bytes, str_cat("the output of ", command));
}

ClusterKey cluster_key_in(const std::string& path) {
    return usable_key(key_ring_at(path), path);
}

std::optional<ClusterKey> cluster_key_from_flags() {
    if (FLAGS_cluster_key_file.empty()) return std::nullopt;
    return cluster_key_in(FLAGS_cluster_key_file);
}

void use_cluster_key(const std::string& path) {
    FLAGS_cluster_key_file = path;
}

std::optional<AccessKey> access_key_of(const std::string& id, const std::string& secret, const std::string& secret_file,
                                       std::string_view prefix) {
    if (id.empty() && secret.empty() && secret_file.empty()) return std::nullopt;
    const KeyText text = secret_file.empty() ? KeyText{parse_key_text(secret).key, secret} : key_in_file(secret_file);
    AccessKey key{std::string(trim_blanks(id)), text.key};  // A Secret made from a file ends with a newline.
    if (text.legacy != text.key) key.legacy_secrets = {text.legacy};
    if (text.key.empty() && !secret_file.empty()) {
        throw std::runtime_error(str_cat("cannot read the key from ", secret_file, ": it contains only blanks"));
    }
    if (key.id.empty() || key.secret.empty()) {
        throw std::runtime_error(str_cat(prefix, "access-key and ", prefix, "secret-key (or ", prefix,
                                         "secret-key-file) must be set together"));
    }
    if (!is_valid_access_key_id(key.id)) {
        throw std::runtime_error(
            str_cat(prefix, "access-key must be at most 128 ASCII characters, without spaces or colons"));
    }
    return key;
}

std::optional<AccessKey> access_key_from_flags() {
    if (auto own = access_key_of(FLAGS_access_key, FLAGS_secret_key, FLAGS_secret_key_file, "--")) return own;
    const std::optional<ClusterKey> cluster = cluster_key_from_flags();
    return cluster ? std::optional(cluster->root()) : std::nullopt;
}

std::optional<AccessKey> root_key_in(const Environment& environment) {
    const auto secret = environment.find("SANDSTORE_ROOT_SECRET_KEY");
    return access_key_of(plain_variable(environment, "SANDSTORE_ROOT_ACCESS_KEY"),
                         secret == environment.end() ? "" : secret->second,
                         plain_variable(environment, "SANDSTORE_ROOT_SECRET_KEY_FILE"), "--root-");
}

// Asked for when the first connection is near, after the flags are parsed.
std::shared_ptr<const Credentials> program_credentials() {
    static const auto kCredentials = []() -> std::shared_ptr<const Credentials> {
        try {
            if (auto own = access_key_of(FLAGS_access_key, FLAGS_secret_key, FLAGS_secret_key_file, "--"))
                return credentials_of(std::move(*own));
            if (FLAGS_cluster_key_file.empty()) return nullptr;
            return std::make_shared<ClusterCredentials>(FLAGS_cluster_key_file);
        } catch (const std::runtime_error& problem) {
            std::fprintf(stderr, "sandstore: %s\n", problem.what());
            std::exit(2);
        }
    }();
    return kCredentials;
}

std::string problem_with_next_cluster_key(const pb::NodeKeyState& running) {
    if (FLAGS_cluster_key_file.empty() || running.key_id().empty()) return "";
    const KeyRing ring = key_ring_at(FLAGS_cluster_key_file);
    // A later attempt at a rotation replaces a key that no member uses yet.
    if (running.stage() == pb::NodeKeyState::DISTRIBUTED && ring.attempt > running.attempt()) return "";
    const auto is_running = [&](const KeyRing::Key& key) {
        return KeyRing::single(key.bytes).id() == running.key_id();
    };
    const bool signs_with_retired_key = running.stage() == pb::NodeKeyState::STABLE &&
                                        ring.stage == KeyRing::Stage::kDistributed && is_running(ring.keys.back());
    if (std::ranges::any_of(ring.keys, is_running) && !signs_with_retired_key) return "";
    return str_cat(FLAGS_cluster_key_file, " is of another cluster, or older than the last key rotation; ",
                   "copy it from another node");
}

}  // namespace sandstore
