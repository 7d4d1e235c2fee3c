#include "services/crypto/key_rotation.h"

#include <openssl/pem.h>

#include <algorithm>
#include <stdexcept>

#include "runtime/input_text.h"
#include "runtime/text.h"
#include "services/crypto/certificate_chain.h"
#include "services/crypto/certificate_facts.h"
#include "services/crypto/node_certificate.h"

namespace sandstore {
namespace {

constexpr uint32_t kNextCaDays = 31 * 365;
constexpr size_t kNextCaStemBytes = 56;  // A common name has at most 64.
constexpr size_t kCrossCertificatesMax = 3;
constexpr const char* kOtherRotation = "another key rotation is in progress; run the command again";

std::string signer_of(const Certificate& authority, int64_t now_s) {
    std::string error;
    std::optional<std::string> signer = signing_certificate(authority, now_s, &error);
    if (!signer) throw std::runtime_error(error);
    return std::move(*signer);
}

bool has_signed_list(X509* authority, std::string_view pem) {
    const BioPointer reader(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
    const std::unique_ptr<X509_CRL, OpensslFree<X509_CRL_free>> list(
        PEM_read_bio_X509_CRL(reader.get(), nullptr, no_passphrase, nullptr));
    const bool is_signed = list && X509_CRL_verify(list.get(), X509_get0_pubkey(authority)) == 1;
    ERR_clear_error();
    return is_signed;
}

// Also drops their revocation lists, and other certificates for their keys or from them.
std::string without_authorities(std::string_view file, const std::vector<std::string>& fingerprints) {
    std::vector<X509Pointer> dropped = parse_certificates(file);
    std::erase_if(dropped, [&](const X509Pointer& ca) {
        return std::ranges::count(fingerprints, ca_fingerprint(certificate_pem(ca.get()))) == 0;
    });
    std::string kept;
    while (!file.empty()) {
        const std::string_view block = file.substr(0, file.find("-----BEGIN", 1));
        file.remove_prefix(block.size());
        const std::vector<X509Pointer> parsed = parse_certificates(block);
        const auto belongs_to = [&](const X509Pointer& ca) {
            if (parsed.empty()) return has_signed_list(ca.get(), block);
            return EVP_PKEY_eq(X509_get0_pubkey(ca.get()), X509_get0_pubkey(parsed[0].get())) == 1 ||
                   has_issued(ca.get(), parsed[0].get());
        };
        if (std::ranges::none_of(dropped, belongs_to)) kept += block;
    }
    return kept;
}

}  // namespace

void NodeKeys::distribute(const NewKeys& next, int64_t now_s) {
    if (KeyRing::single(next.cluster_key).id() != ring.newest_id()) {
        if (ring.stage == KeyRing::Stage::kSwitched || next.attempt <= ring.attempt)
            throw std::runtime_error(kOtherRotation);
        if (ring.stage == KeyRing::Stage::kDistributed) ring.keys.pop_back();
        if (!ring.next_ca.key.empty()) ring.obsolete_cas.push_back(ca_fingerprint(ring.next_ca.certificate));
        if (!authority.key.empty() || !next.ca.key.empty()) {
            const std::string present = ca_fingerprint(signer_of(authority, now_s));
            std::erase(ring.obsolete_cas, present);
            if (!next.ca.key.empty()) ring.obsolete_cas.push_back(present);
        }
        ring.keys.push_back({next.cluster_key});
        ring.stage = KeyRing::Stage::kDistributed;
        ring.attempt = next.attempt;
        ring.purpose = next.purpose;
        ring.next_ca = next.ca.key.empty() ? Certificate() : Certificate{signer_of(next.ca, now_s), next.ca.key};
        if (ring.text().size() >= kKeyInputBytesMax)
            throw std::runtime_error(str_cat("the cluster key's file would exceed ", kKeyInputBytesMax, " bytes"));
    }
    std::string& trusted = authority.certificate;
    if (trusted.find(ring.next_ca.certificate) == std::string::npos)
        str_append(&trusted, trusted.ends_with('\n') ? "" : "\n", ring.next_ca.certificate);
}

void NodeKeys::switch_to(const std::string& key_id) {
    if (key_id != ring.newest_id()) throw std::runtime_error(kOtherRotation);
    if (ring.stage == KeyRing::Stage::kStable) return;
    ring.stage = KeyRing::Stage::kSwitched;
    if (!ring.next_ca.key.empty()) authority.key = ring.next_ca.key;
}

void NodeKeys::note_overlap(const std::string& key_id) {
    if (key_id != ring.newest_id()) throw std::runtime_error(kOtherRotation);
    ring.is_overlapping = ring.stage == KeyRing::Stage::kSwitched;
}

void NodeKeys::retire_all_but(const std::string& key_id, uint64_t wall_us) {
    if (key_id != ring.newest_id() || ring.stage == KeyRing::Stage::kDistributed)
        throw std::runtime_error(kOtherRotation);
    if (ring.stage == KeyRing::Stage::kStable) return;
    authority.certificate = without_authorities(authority.certificate, ring.obsolete_cas);
    ring.keys.at(ring.keys.size() - 2).retired_us = wall_us;
    ring.stage = KeyRing::Stage::kStable;
    ring = KeyRing::parse(ring.text());  // Drops what describes the rotation.
}

std::string authority_dropped_next(const Certificate& authority) {
    const std::vector<CertificateFacts> cross = read_certificate_facts(certificates_only(authority.key));
    return cross.size() < kCrossCertificatesMax ? "" : cross.back().issuer;
}

std::string backdated_authority(const Certificate& authority, int64_t from_s) {
    const std::string signer = signer_of(authority, from_s);
    const CertificateFacts facts = read_certificate_facts(signer).at(0);
    if (facts.from_s <= from_s) return authority.certificate;
    const std::vector<X509Pointer> parsed = parse_certificates(signer);
    if (!has_issued(parsed.at(0).get(), parsed.at(0).get()))
        throw std::runtime_error("the CA is an intermediate one, which only its issuer can replace");
    std::string error;
    const std::optional<std::string> earlier = reissue_certificate(authority, signer, from_s, facts.until_s, &error);
    if (!earlier) throw std::runtime_error(error);
    std::string file = authority.certificate;
    const size_t at = file.find(signer);
    if (at == std::string::npos)
        throw std::runtime_error("the CA file is not in the form that `sandstore init` writes");
    return file.replace(at, signer.size(), certificate_pem(parse_certificates(*earlier).at(0).get()));
}

bool can_cross_sign(const Certificate& authority, int64_t now_s) {
    return X509_get_pathlen(parse_certificates(signer_of(authority, now_s)).at(0).get()) != 0;
}

Certificate make_next_authority(const Certificate& authority, uint64_t attempt, int64_t now_s) {
    const std::string signer = signer_of(authority, now_s);
    if (const std::vector<X509Pointer> parsed = parse_certificates(signer);
        !has_issued(parsed.at(0).get(), parsed.at(0).get()))
        throw std::runtime_error("the CA is an intermediate one, which only its issuer can replace; use --keep-ca");
    // A CA of the same name does not count towards a path length (RFC 5280, 4.2.1.9).
    std::string name = read_certificate_facts(signer).at(0).name;
    if (can_cross_sign(authority, now_s) || name.empty())
        name = str_cat(name.substr(0, std::min(name.rfind(" R"), kNextCaStemBytes)), " R", attempt);
    std::string error;
    const int64_t from_s = now_s - kClusterCaBackdatedS;
    std::optional<Certificate> next = make_authority(name, {from_s, kNextCaDays}, &error, true);
    if (!next) throw std::runtime_error(error);
    const int64_t until_s = read_certificate_facts(next->certificate).at(0).until_s;
    const std::optional<std::string> cross = reissue_certificate(authority, next->certificate, from_s, until_s, &error);
    if (!cross) throw std::runtime_error(error);
    const std::vector<X509Pointer> chain = parse_certificates(*cross + certificates_only(authority.key));
    for (size_t i = 0; i < std::min(chain.size(), kCrossCertificatesMax); ++i)
        next->key += certificate_pem(chain[i].get());
    return std::move(*next);
}

}  // namespace sandstore
