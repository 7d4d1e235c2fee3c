#include "services/crypto/node_certificate.h"

#include <openssl/sha.h>

#include <algorithm>

#include "runtime/check.h"
#include "runtime/text.h"
#include "services/crypto/certificate_chain.h"
#include "services/crypto/certificate_facts.h"
#include "services/crypto/crypto.h"

namespace sandstore {
namespace {

constexpr int64_t kNodeBackdatedS = 86'400;  // For peers and clients whose clocks are behind.

int64_t staggered_lifetime_s(int64_t lifetime_s) {
    return lifetime_s - static_cast<int64_t>(from_big_endian(random_bytes(4))) % (lifetime_s / 8 + 1);
}

}  // namespace

std::optional<Certificate> renewed_node_certificate(const Certificate& authority, const Certificate& current,
                                                    const NodeCertificateWanted& wanted, int64_t now_s,
                                                    std::string* error) {
    const std::vector<CertificateFacts> chain = read_certificate_facts(current.certificate);
    if (!chain.empty() && chain.front().organization != kNodeOrganization) return current;
    const std::optional<std::string> signer = signing_certificate(authority, now_s, error);
    if (!signer) return std::nullopt;
    const int64_t from_s = now_s - kNodeBackdatedS;
    const int64_t until_s = now_s + staggered_lifetime_s(wanted.lifetime_s);
    if (current.key.empty()) return sign_node_key(authority, wanted.node_id, wanted.hosts, "", from_s, until_s, error);

    const std::string rejection =
        verify_certificate(current.certificate, authority.certificate, CertificateUse::kAny, std::nullopt);
    if (!rejection.empty()) {
        *error = str_cat("the CA file does not accept the present certificate: ", rejection);
        return std::nullopt;
    }
    const CertificateFacts& old = chain.at(0);
    const std::vector<X509Pointer> parsed = parse_certificates(current.certificate);
    std::vector<std::string> hosts = old.hosts;
    for (const std::string& host : wanted.hosts) {
        const bool is_listed =
            std::ranges::count(hosts, host) > 0 || X509_check_ip_asc(parsed.at(0).get(), host.c_str(), 0) == 1;
        if (!is_listed) hosts.push_back(host);
    }
    const bool can_be_extended = old.until_s < read_certificate_facts(*signer).at(0).until_s;
    const bool is_due = now_s < old.from_s || (can_be_extended && old.until_s - now_s <= wanted.lifetime_s / 2);
    if (!is_due && hosts == old.hosts && has_issued(parse_certificates(*signer).at(0).get(), parsed.at(0).get()))
        return current;
    const int64_t issued_s = std::max(old.from_s, old.until_s - wanted.lifetime_s);
    return sign_node_key(authority, wanted.node_id, hosts, current.key, std::min(from_s, issued_s),
                         std::max(until_s, old.until_s), error);
}

std::string certificates_only(std::string_view pem) {
    std::string text;
    for (const X509Pointer& certificate : parse_certificates(pem)) text += certificate_pem(certificate.get());
    return text;
}

std::string ca_fingerprint(std::string_view pem) {
    std::string all;
    for (const X509Pointer& certificate : parse_certificates(pem)) {
        unsigned char* der = nullptr;
        const int size = i2d_X509(certificate.get(), &der);
        SANDSTORE_CHECK(size > 0, openssl_error());
        all.append(reinterpret_cast<const char*>(der), static_cast<size_t>(size));
        OPENSSL_free(der);
    }
    std::string hash(SHA256_DIGEST_LENGTH, '\0');
    SHA256(bytes_of(all), all.size(), bytes_of(hash));
    return hash;
}

}  // namespace sandstore
