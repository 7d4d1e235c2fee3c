#include "services/crypto/cluster_key.h"

#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/crypto/crypto.h"

namespace sandstore {
namespace {

constexpr size_t kIdLetters = 20;
constexpr size_t kSecretBytes = 20;
constexpr size_t kClusterKeyIdBytes = 8;

std::string derive_from(std::string_view key, std::string_view use) {
    return Signer(key).sign(str_cat("sandstore key for ", use));
}

}  // namespace

AccessKey draw_access_key() {
    constexpr std::string_view kLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    std::string id = "SK";
    for (const unsigned char byte : random_bytes(kIdLetters - id.size())) id += kLetters[byte % kLetters.size()];
    return {id, to_hex(random_bytes(kSecretBytes))};
}

struct ClusterKey::State {
    struct Key {
        std::string bytes;
        std::vector<std::string> legacy_forms;
        uint64_t retired_us = 0;

        bool counts(uint64_t retired_after_us) const { return retired_us == 0 || retired_us > retired_after_us; }
    };

    std::vector<Key> keys;  // The current one, then the others, newest first.
    uint64_t version = 0;
};

ClusterKey::ClusterKey(std::string_view bytes, std::vector<std::string> legacy_forms)
    : state_(std::make_shared<State>()) {
    state_->keys.push_back({std::string(bytes), std::move(legacy_forms)});
}

ClusterKey ClusterKey::with(const ClusterKey& other, uint64_t retired_us) const {
    ClusterKey both = *this;
    both.state_ = std::make_shared<State>(*state_);
    std::vector<State::Key>& keys = both.state_->keys;
    keys.insert(keys.begin() + 1, other.state_->keys.front())->retired_us = retired_us;
    return both;
}

void ClusterKey::replace(const ClusterKey& next) {
    state_->keys = next.state_->keys;
    ++state_->version;
}

uint64_t ClusterKey::version() const {
    return state_->version;
}

std::vector<ClusterKey> ClusterKey::accepted(uint64_t retired_after_us) const {
    std::vector<ClusterKey> keys;
    for (const State::Key& key : state_->keys) {
        if (key.counts(retired_after_us)) keys.emplace_back(key.bytes, key.legacy_forms);
    }
    return keys;
}

std::string ClusterKey::id() const {
    return to_hex(derive("its id").substr(0, kClusterKeyIdBytes));
}

ClusterKey ClusterKey::legacy() const {
    const State::Key& current = state_->keys.front();
    return ClusterKey(has_legacy() ? current.legacy_forms.front() : current.bytes);
}

bool ClusterKey::has_legacy() const {
    const State::Key& current = state_->keys.front();
    return !current.legacy_forms.empty() && current.legacy_forms.front() != current.bytes;
}

std::string ClusterKey::derive(std::string_view use) const {
    return derive_from(state_->keys.front().bytes, use);
}

std::vector<std::string> ClusterKey::derive_legacy(std::string_view use, uint64_t retired_after_us) const {
    std::vector<std::string> derived;
    for (const State::Key& key : state_->keys) {
        if (!key.counts(retired_after_us)) continue;
        if (&key != &state_->keys.front()) derived.push_back(derive_from(key.bytes, use));
        for (const std::string& form : key.legacy_forms) derived.push_back(derive_from(form, use));
    }
    return derived;
}

AccessKey ClusterKey::root() const {
    AccessKey root{"SKCLUSTERROOT", to_hex(derive("root").substr(0, kSecretBytes))};
    for (const std::string& key : derive_legacy("root", UINT64_MAX))
        root.legacy_secrets.push_back(to_hex(key.substr(0, kSecretBytes)));
    return root;
}

std::string ClusterKey::seal_secret(const AccessKey& key, std::string_view user) const {
    return base64_encode(seal(derive("secrets"), str_cat(key.id, " ", user), key.secret));
}

std::optional<std::string> ClusterKey::open_secret(std::string_view id, std::string_view user,
                                                   std::string_view sealed) const {
    const std::string purpose = str_cat(id, " ", user);
    const std::string bytes = base64_decode(sealed).value_or("");
    for (const State::Key& key : state_->keys) {
        if (auto secret = unseal(derive_from(key.bytes, "secrets"), purpose, bytes)) return secret;
    }
    for (const std::string& key : derive_legacy("secrets", 0)) {
        if (auto secret = unseal(key, purpose, bytes)) return secret;
    }
    return std::nullopt;
}

}  // namespace sandstore
