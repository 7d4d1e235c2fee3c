#include "services/crypto/certificate_renewal.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "runtime/text.h"
#include "services/crypto/certificate_chain.h"
#include "services/crypto/certificate_facts.h"

namespace sandstore {
namespace {

constexpr int64_t kSecondsPerDay = 86'400;
constexpr int64_t kReloadMarginS = 60;  // For the certificate's owner to load a new one before the old one expires.

// Certificates and revocation lists alike.
std::set<std::string> pem_blocks(std::string_view pem) {
    std::set<std::string> blocks;
    size_t begin = 0;
    while ((begin = pem.find("-----BEGIN ", begin)) != std::string_view::npos) {
        const size_t end = std::min(pem.find('\n', pem.find("-----END ", begin)), pem.size());
        const std::string_view block = pem.substr(begin, end - begin);
        if (block.find("PRIVATE KEY-----") == std::string_view::npos) blocks.insert(str_cat(block, "\n"));
        begin = end;
    }
    return blocks;
}

bool have_same_key(const X509Pointer& a, const X509Pointer& b) {
    return EVP_PKEY_eq(X509_get0_pubkey(a.get()), X509_get0_pubkey(b.get())) == 1;
}

// A CA's file often continues with the company's CAs above it, whose other certificates must not open this cluster.
std::string without_issuers_of(const std::string& ca, const std::string& ca_file) {
    const X509Pointer own = std::move(parse_certificates(ca).at(0));
    const std::vector<X509Pointer> above = issuers_of(own.get(), ca_file);
    const auto is_above = [&](const X509Pointer& one) {
        return !have_same_key(one, own) &&
               std::ranges::any_of(above, [&](const X509Pointer& issuer) { return have_same_key(one, issuer); });
    };
    std::string result;
    for (const std::string& block : pem_blocks(ca_file)) {
        if (std::ranges::none_of(parse_certificates(block), is_above)) result += block;
    }
    return result;
}

// The former chain stays for clients that trust only its root: Go's count the cross-signature against a path length.
std::string with_cross_signature(const std::vector<X509Pointer>& chain, const std::string& cross_signed, X509* new_ca) {
    std::string result = certificate_pem(chain.front().get()) + cross_signed;
    for (const X509Pointer& one : chain) {
        const std::string pem = certificate_pem(one.get());
        if (!has_issued(new_ca, one.get()) && result.find(pem) == std::string::npos) result += pem;
    }
    return result;
}

bool is_due_for_renewal(const CertificateFacts& own, int64_t ca_until_s, int64_t now_s, int64_t wanted_s) {
    const int64_t lifetime_s = own.until_s - own.from_s;
    return std::min(now_s + wanted_s, ca_until_s) > own.until_s &&
           (lifetime_s < wanted_s || now_s >= own.until_s - lifetime_s / 3);
}

}  // namespace

std::string CertificateRenewal::with_retired(const std::string& ca_file, const std::string& trusted, int64_t now_s) {
    const std::set<std::string> current = pem_blocks(ca_file);
    for (const std::string& block : pem_blocks(trusted)) retired_.try_emplace(block, now_s);
    std::erase_if(retired_, [&](const auto& entry) {
        return current.contains(entry.first) || now_s >= entry.second + 2 * overlap_s_;
    });
    std::string result;
    for (const std::string& block : current) result += block;
    for (const auto& [block, since_s] : retired_) result += block;
    return result;
}

std::string CertificateRenewal::update(const Certificate& authority, int64_t now_s, Files* files) {
    std::string error;
    const std::optional<std::string> issuer = signing_certificate(authority, now_s, &error);
    if (!issuer) return error;
    const std::vector<X509Pointer> chain = parse_certificates(files->certificate);
    if (chain.empty()) return "the file contains no certificate";
    const std::string leaf = certificate_pem(chain.front().get());
    const CertificateFacts own = read_certificate_facts(leaf).at(0);
    if (own.is_authority) return "it is a CA certificate";
    files->trusted = with_retired(without_issuers_of(*issuer, authority.certificate), files->trusted, now_s);

    const auto has_issued_own = [&](const X509Pointer& ca) { return has_issued(ca.get(), chain.front().get()); };
    const std::vector<X509Pointer> trusted = parse_certificates(files->trusted);
    const auto former = std::ranges::find_if(trusted, has_issued_own);
    if (former != trusted.end()) {  // A new serial number would undo a revocation.
        error = verify_certificate(leaf, files->trusted, CertificateUse::kAny, std::nullopt);
        if (!error.empty()) return error;
    }

    const int64_t wanted_s = int64_t{days_} * kSecondsPerDay;
    const X509Pointer signer = std::move(parse_certificates(*issuer).at(0));
    if (has_issued_own(signer)) {
        const int64_t ca_until_s = read_certificate_facts(*issuer).at(0).until_s;
        if (next_issuer_.empty() && !is_due_for_renewal(own, ca_until_s, now_s, wanted_s)) return "";
    } else if (former != trusted.end()) {
        if (next_issuer_ != *issuer) {
            next_issuer_ = *issuer;
            switch_at_s_ = std::min(now_s + overlap_s_, own.until_s - kReloadMarginS);
            const std::optional<std::string> cross_signed = reissue_certificate(
                authority, certificate_pem(former->get()), now_s, switch_at_s_ + kReloadMarginS, &error);
            const std::string bridged = with_cross_signature(chain, cross_signed.value_or(""), signer.get());
            if (verify_certificate(bridged, *issuer, CertificateUse::kAny, now_s).empty()) files->certificate = bridged;
        }
        if (now_s < switch_at_s_) return "";
    }
    const std::optional<std::string> renewed = reissue_certificate(authority, leaf, now_s, now_s + wanted_s, &error);
    if (!renewed) return error;
    files->certificate = *renewed;
    next_issuer_.clear();
    return "";
}

}  // namespace sandstore
