#include "net/tls/pem_files.h"

#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <memory>
#include <optional>

#include "net/tls/openssl_objects.h"
#include "runtime/input_text.h"

namespace sandstore {
namespace {

void free_pem_blocks(STACK_OF(X509_INFO) * blocks) {
    sk_X509_INFO_pop_free(blocks, X509_INFO_free);
}

using PemBlocks = std::unique_ptr<STACK_OF(X509_INFO), OpensslFree<free_pem_blocks>>;

BioPointer bio_reading(std::string_view text) {
    return BioPointer(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

// OpenSSL matches a list without an authority key identifier by name, which a renewed CA shares with the old one.
bool is_list_of_another_ca(X509_STORE_CTX* context) {
    X509_CRL* list = X509_STORE_CTX_get0_current_crl(context);
    if (list == nullptr) return false;
    STACK_OF(X509)* namesakes = X509_STORE_CTX_get1_certs(context, X509_CRL_get_issuer(list));
    bool is_signed = false;
    for (int i = 0; i < sk_X509_num(namesakes) && !is_signed; ++i) {
        is_signed = X509_CRL_verify(list, X509_get0_pubkey(sk_X509_value(namesakes, i))) == 1;
    }
    sk_X509_pop_free(namesakes, X509_free);
    ERR_clear_error();
    return is_signed;
}

// Of several CAs, some may have no revocation list.
int accept_without_list(int good, X509_STORE_CTX* context) {
    if (good == 1) return 1;
    const int error = X509_STORE_CTX_get_error(context);
    const bool has_no_list = error == X509_V_ERR_UNABLE_TO_GET_CRL ||
                             (error == X509_V_ERR_CRL_SIGNATURE_FAILURE && is_list_of_another_ca(context));
    if (has_no_list) X509_STORE_CTX_set_error(context, X509_V_OK);
    return has_no_list ? 1 : 0;
}

}  // namespace

std::string trust_certificates(X509_STORE* store, X509_VERIFY_PARAM* rules, std::string_view pem) {
    const PemBlocks blocks(PEM_X509_INFO_read_bio(bio_reading(pem).get(), nullptr, no_passphrase, nullptr));
    if (!blocks) return openssl_error();
    X509_VERIFY_PARAM_set_flags(rules, X509_V_FLAG_PARTIAL_CHAIN);
    X509_STORE_set_verify_cb(store, accept_without_list);
    bool has_certificate = false;
    for (int i = 0; i < sk_X509_INFO_num(blocks.get()); ++i) {
        const X509_INFO* block = sk_X509_INFO_value(blocks.get(), i);
        if (block->x509 != nullptr && X509_STORE_add_cert(store, block->x509) != 1) return openssl_error();
        if (block->crl != nullptr && X509_STORE_add_crl(store, block->crl) != 1) return openssl_error();
        if (block->crl != nullptr) X509_VERIFY_PARAM_set_flags(rules, X509_V_FLAG_CRL_CHECK);
        has_certificate = has_certificate || block->x509 != nullptr;
    }
    return has_certificate ? "" : "the file contains no PEM certificate";
}

std::string load_ca_file(SSL_CTX* context, const std::string& path) {
    std::string error;
    const std::optional<std::string> text = read_pem_file(path, &error);
    if (!text) return error;
    // Not the store's own parameters: OpenSSL uses those to complete the chain that it presents, which must not be cut.
    return trust_certificates(SSL_CTX_get_cert_store(context), SSL_CTX_get0_param(context), *text);
}

std::string load_certificate_file(SSL_CTX* context, const std::string& path) {
    std::string error;
    const std::optional<std::string> text = read_pem_file(path, &error);
    if (!text) return error;
    const BioPointer bio = bio_reading(*text);
    size_t count = 0;
    while (const X509Pointer certificate{PEM_read_bio_X509_AUX(bio.get(), nullptr, no_passphrase, nullptr)}) {
        const bool is_added = count++ == 0 ? SSL_CTX_use_certificate(context, certificate.get()) == 1
                                           : SSL_CTX_add1_chain_cert(context, certificate.get()) == 1;
        if (!is_added) return openssl_error();
    }
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) return openssl_error();
    ERR_clear_error();  // It only marks the end of the file.
    return count > 0 ? "" : "the file contains no PEM certificate";
}

std::string load_private_key_file(SSL_CTX* context, const std::string& path) {
    std::string error;
    const std::optional<std::string> text = read_pem_file(path, &error);
    if (!text) return error;
    if (text->find("PRIVATE KEY-----") == std::string::npos) return "the file contains no PEM private key";
    const KeyPointer key(PEM_read_bio_PrivateKey(bio_reading(*text).get(), nullptr, no_passphrase, nullptr));
    if (key && SSL_CTX_use_PrivateKey(context, key.get()) == 1) return "";
    error = openssl_error();
    const bool has_passphrase = !key && text->find("ENCRYPTED") != std::string::npos;
    return has_passphrase ? "the key has a passphrase; remove it with `openssl pkey`" : error;
}

}  // namespace sandstore
