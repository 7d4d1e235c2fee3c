// Certificates for tests, in a directory that goes with them.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "net/tls/tls.h"
#include "services/crypto/certificates.h"

namespace sandstore {

class TestAuthority {
 public:
    TestAuthority();
    ~TestAuthority();
    TestAuthority(const TestAuthority&) = delete;
    TestAuthority& operator=(const TestAuthority&) = delete;

    // Prefixes of the files PREFIX.crt and PREFIX.key. `age_days`: since when the certificate is valid, for 30 days.
    std::string node(std::string_view id, int64_t age_days = 0);
    std::string client(std::string_view name);
    std::string ca() const { return directory_ + "/ca.crt"; }
    void revoke(const std::string& prefix);  // The authority's file says so from now on.

    TlsOptions options(const std::string& prefix, Security::Use use = Security::Use::kRequired) const;
    std::shared_ptr<Security> security(const std::string& prefix, Security::Use use = Security::Use::kRequired) const;

 private:
    std::string write(std::string_view name, const std::optional<Certificate>& certificate);

    std::string directory_;
    Certificate authority_;
    int written_ = 0;
};

}  // namespace sandstore
