#include "net/tls/access_key.h"

#include <algorithm>
#include <utility>

#include "net/tls/signer.h"

namespace sandstore {
namespace {

constexpr size_t kAccessKeyIdBytesMax = 128;

class KeyCredentials final : public Credentials {
 public:
    explicit KeyCredentials(AccessKey key) : key_(std::move(key)) {
        for (const std::string& secret : key_.legacy_secrets) legacy_.push_back(credentials_of({key_.id, secret}));
    }

    const std::string& access_key() const override { return key_.id; }
    std::string draw_nonce() const override { return random_bytes(kKeyBytes); }
    std::string prove(std::string_view transcript) const override { return Signer(key_.secret).sign(transcript); }
    bool verifies(std::string_view transcript, std::string_view proof) const override {
        return same_secret(prove(transcript), proof);
    }
    const Credentials& for_earlier_release() const override { return legacy_.empty() ? *this : *legacy_.front(); }
    const Credentials* form_that_verifies(std::string_view transcript, std::string_view proof) const override {
        if (verifies(transcript, proof)) return this;
        for (const auto& form : legacy_) {
            if (form->verifies(transcript, proof)) return form.get();
        }
        return nullptr;
    }

 private:
    const AccessKey key_;
    std::vector<std::shared_ptr<const Credentials>> legacy_;
};

}  // namespace

std::vector<std::string> AccessKey::accepted_secrets() const {
    std::vector<std::string> all = {secret};
    all.insert(all.end(), legacy_secrets.begin(), legacy_secrets.end());
    return all;
}

bool is_valid_access_key_id(std::string_view id) {
    return id.size() <= kAccessKeyIdBytesMax &&
           std::ranges::all_of(id, [](char c) { return c > ' ' && c <= '~' && c != ':'; });
}

std::shared_ptr<const Credentials> credentials_of(AccessKey key) {
    return std::make_shared<KeyCredentials>(std::move(key));
}

}  // namespace sandstore
