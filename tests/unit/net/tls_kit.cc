#include "tests/unit/net/tls_kit.h"

#include <ctime>
#include <filesystem>

#include "runtime/check.h"
#include "runtime/text.h"
#include "services/crypto/revocation.h"

namespace sandstore {
namespace {

constexpr int64_t kDaySeconds = 86'400;

}  // namespace

TestAuthority::TestAuthority() {
    directory_ = (std::filesystem::temp_directory_path() / "tls_test_XXXXXX").string();
    SANDSTORE_CHECK(mkdtemp(directory_.data()) != nullptr, "no directory");
    std::string error;
    const std::optional<Certificate> made = make_authority("test authority", {std::time(nullptr), 3650}, &error);
    SANDSTORE_CHECK(made.has_value(), error);
    authority_ = *made;
    SANDSTORE_CHECK(write_certificate(directory_ + "/ca", authority_).empty(), "cannot write");
}

TestAuthority::~TestAuthority() {
    std::filesystem::remove_all(directory_);
}

std::string TestAuthority::node(std::string_view id, int64_t age_days) {
    std::string error;
    const Validity validity{std::time(nullptr) - age_days * kDaySeconds, 30};
    return write(id, make_node_certificate(authority_, id, {}, validity, &error));
}

std::string TestAuthority::client(std::string_view name) {
    std::string error;
    return write(name, make_client_certificate(authority_, name, {std::time(nullptr), 30}, &error));
}

std::string TestAuthority::write(std::string_view name, const std::optional<Certificate>& certificate) {
    SANDSTORE_CHECK(certificate.has_value(), name);
    const std::string prefix = str_cat(directory_, "/", name, "-", ++written_);
    const std::string problem = write_certificate(prefix, *certificate);
    SANDSTORE_CHECK(problem.empty(), problem);
    return prefix;
}

void TestAuthority::revoke(const std::string& prefix) {
    std::string error;
    const Certificate revoked = read_certificate(prefix, &error).value();
    authority_.certificate =
        with_revoked(authority_.certificate, authority_.key, revoked.certificate, std::time(nullptr), &error);
    SANDSTORE_CHECK(!authority_.certificate.empty(), error);
    SANDSTORE_CHECK(replace_file(ca(), authority_.certificate, 0644).empty(), "cannot write");
}

TlsOptions TestAuthority::options(const std::string& prefix, Security::Use use) const {
    TlsOptions options{.use = use, .ca = ca()};
    if (!prefix.empty()) {
        options.certificate = prefix + ".crt";
        options.key = prefix + ".key";
    }
    return options;
}

std::shared_ptr<Security> TestAuthority::security(const std::string& prefix, Security::Use use) const {
    std::string error;
    std::shared_ptr<Security> security = make_tls(options(prefix, use), &error);
    SANDSTORE_CHECK(security != nullptr, error);
    return security;
}

}  // namespace sandstore
