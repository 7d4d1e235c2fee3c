#include "services/crypto/certificate_chain.h"

#include <openssl/pem.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "net/tls/pem_files.h"

namespace sandstore {
namespace {

void free_certificate_stack(STACK_OF(X509) * stack) {
    sk_X509_free(stack);
}

}  // namespace

std::vector<X509Pointer> parse_certificates(std::string_view pem) {
    const BioPointer bio(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
    std::vector<X509Pointer> all;
    while (X509Pointer next{PEM_read_bio_X509_AUX(bio.get(), nullptr, no_passphrase, nullptr)}) {
        all.push_back(std::move(next));
    }
    ERR_clear_error();  // The end of the text counts as an error.
    return all;
}

std::string certificate_pem(const X509* certificate) {
    const BioPointer bio(BIO_new(BIO_s_mem()));
    if (!bio || PEM_write_bio_X509(bio.get(), certificate) != 1) return "";
    char* bytes = nullptr;
    const long size = BIO_get_mem_data(bio.get(), &bytes);
    return {bytes, static_cast<size_t>(size)};
}

X509Pointer certificate_with_key(std::string_view pem, const EVP_PKEY* key) {
    X509Pointer found;
    for (X509Pointer& certificate : parse_certificates(pem)) {
        if (X509_check_private_key(certificate.get(), key) != 1) continue;
        // A CA that was renewed with the same key appears twice.
        if (!found || ASN1_TIME_compare(X509_get0_notAfter(certificate.get()), X509_get0_notAfter(found.get())) > 0) {
            found = std::move(certificate);
        }
    }
    ERR_clear_error();
    return found;
}

bool has_issued(X509* issuer, X509* certificate) {
    const bool result = X509_NAME_cmp(X509_get_subject_name(issuer), X509_get_issuer_name(certificate)) == 0 &&
                        X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
    ERR_clear_error();
    return result;
}

std::vector<X509Pointer> issuers_of(X509* certificate, std::string_view ca_file) {
    std::vector<X509Pointer> candidates = parse_certificates(ca_file);
    std::vector<X509Pointer> issuers;
    for (X509* subject = certificate; !has_issued(subject, subject); subject = issuers.back().get()) {
        const auto issuer =
            std::ranges::find_if(candidates, [&](const X509Pointer& one) { return has_issued(one.get(), subject); });
        if (issuer == candidates.end()) break;
        issuers.push_back(std::move(*issuer));
        candidates.erase(issuer);
    }
    return issuers;
}

std::string intermediates_of(X509* certificate, std::string_view ca_file) {
    std::string chain;
    for (const X509Pointer& issuer : issuers_of(certificate, ca_file)) {
        if (!has_issued(issuer.get(), issuer.get())) chain += certificate_pem(issuer.get());
    }
    return chain;
}

const EVP_MD* signature_digest(const EVP_PKEY* key) {
    return EVP_PKEY_is_a(key, "ED25519") == 1 || EVP_PKEY_is_a(key, "ED448") == 1 ? nullptr : EVP_sha256();
}

std::string verify_certificate(std::string_view chain, std::string_view ca_file, CertificateUse use,
                               std::optional<int64_t> now_s) {
    const std::vector<X509Pointer> certificates = parse_certificates(chain);
    if (certificates.empty()) return "the file contains no PEM certificate";
    const std::unique_ptr<STACK_OF(X509), OpensslFree<free_certificate_stack>> presented(sk_X509_new_null());
    for (const X509Pointer& certificate : certificates) sk_X509_push(presented.get(), certificate.get());
    const std::unique_ptr<X509_STORE, OpensslFree<X509_STORE_free>> store(X509_STORE_new());
    const std::unique_ptr<X509_STORE_CTX, OpensslFree<X509_STORE_CTX_free>> context(X509_STORE_CTX_new());
    if (!presented || !store || !context) return openssl_error();

    X509_VERIFY_PARAM* rules = X509_STORE_get0_param(store.get());
    if (std::string problem = trust_certificates(store.get(), rules, ca_file); !problem.empty()) return problem;
    if (now_s) {
        X509_VERIFY_PARAM_set_time(rules, *now_s);
    } else {
        X509_VERIFY_PARAM_set_flags(rules, X509_V_FLAG_NO_CHECK_TIME);
    }
    if (use != CertificateUse::kAny) {
        X509_VERIFY_PARAM_set_purpose(
            rules, use == CertificateUse::kServer ? X509_PURPOSE_SSL_SERVER : X509_PURPOSE_SSL_CLIENT);
    }
    if (X509_STORE_CTX_init(context.get(), store.get(), certificates.front().get(), presented.get()) != 1) {
        return openssl_error();
    }
    const bool is_valid = X509_verify_cert(context.get()) == 1;
    ERR_clear_error();
    return is_valid ? "" : X509_verify_cert_error_string(X509_STORE_CTX_get_error(context.get()));
}

}  // namespace sandstore
