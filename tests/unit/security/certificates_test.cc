#include "services/crypto/certificates.h"

#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "net/tls/openssl_objects.h"
#include "services/crypto/certificate_facts.h"

namespace sandstore {
namespace {

constexpr int64_t kNow = 1'700'000'000;
constexpr int64_t kDay = 86'400;

using StorePointer = std::unique_ptr<X509_STORE, OpensslFree<X509_STORE_free>>;
using CheckPointer = std::unique_ptr<X509_STORE_CTX, OpensslFree<X509_STORE_CTX_free>>;

Certificate authority(uint32_t days = 3650) {
    std::string error;
    return make_authority("Test CA", {kNow, days}, &error).value();
}

Certificate node(const Certificate& signer, std::string_view id, std::vector<std::string> hosts = {},
                 uint32_t days = 100) {
    std::string error;
    const std::optional<Certificate> made = make_node_certificate(signer, id, hosts, {kNow, days}, &error);
    EXPECT_TRUE(made) << error;
    return made.value_or(Certificate{});
}

Certificate client(const Certificate& signer, std::string_view name) {
    std::string error;
    return make_client_certificate(signer, name, {kNow, 100}, &error).value();
}

X509Pointer parse(const Certificate& certificate) {
    const BioPointer text(BIO_new_mem_buf(certificate.certificate.data(), -1));
    return X509Pointer(PEM_read_bio_X509(text.get(), nullptr, nullptr, nullptr));
}

KeyPointer parse_key(const Certificate& certificate) {
    const BioPointer text(BIO_new_mem_buf(certificate.key.data(), -1));
    return KeyPointer(PEM_read_bio_PrivateKey(text.get(), nullptr, nullptr, nullptr));
}

// What somebody who trusts `signer` finds: "ok", or OpenSSL's reason against it.
std::string judge(const Certificate& signer, const Certificate& shown, int64_t at_s = kNow,
                  int purpose = X509_PURPOSE_SSL_SERVER, const char* host = nullptr) {
    const StorePointer trusted(X509_STORE_new());
    const X509Pointer root = parse(signer);
    const X509Pointer leaf = parse(shown);
    X509_STORE_add_cert(trusted.get(), root.get());
    const CheckPointer check(X509_STORE_CTX_new());
    X509_STORE_CTX_init(check.get(), trusted.get(), leaf.get(), nullptr);
    X509_VERIFY_PARAM* rules = X509_STORE_CTX_get0_param(check.get());
    X509_VERIFY_PARAM_set_flags(rules, X509_V_FLAG_X509_STRICT);
    X509_VERIFY_PARAM_set_time(rules, at_s);
    X509_VERIFY_PARAM_set_purpose(rules, purpose);
    if (host != nullptr) X509_VERIFY_PARAM_set1_host(rules, host, 0);
    X509_verify_cert(check.get());
    return X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get()));
}

TEST(Certificates, a_node_is_believed_by_who_trusts_its_authority) {
    const Certificate ca = authority();
    const Certificate made = node(ca, "node-1");
    EXPECT_EQ(judge(ca, made), "ok");
    EXPECT_EQ(judge(ca, made, kNow, X509_PURPOSE_SSL_CLIENT), "ok");
    EXPECT_EQ(judge(authority(), made), "unable to get local issuer certificate") << "of another of the same name";
}

TEST(Certificates, a_node_proves_its_own_id_and_no_other) {
    const Certificate ca = authority();
    const Certificate made = node(ca, "node-1", {"one.example.com"});
    for (const char* name : {"node-1", "one.example.com", "localhost"}) {
        EXPECT_EQ(judge(ca, made, kNow, X509_PURPOSE_SSL_SERVER, name), "ok") << name;
    }
    for (const char* name : {"node-2", "two.example.com", "example.com"}) {
        EXPECT_EQ(judge(ca, made, kNow, X509_PURPOSE_SSL_SERVER, name), "hostname mismatch") << name;
    }
}

TEST(Certificates, they_are_valid_from_five_minutes_ago_until_their_end) {
    const Certificate ca = authority();
    const Certificate made = node(ca, "node-1", {}, 1);
    EXPECT_EQ(judge(ca, made, kNow - 299), "ok");
    EXPECT_EQ(judge(ca, made, kNow - 301), "certificate is not yet valid");
    EXPECT_EQ(judge(ca, made, kNow + kDay - 1), "ok");
    EXPECT_EQ(judge(ca, made, kNow + kDay + 1), "certificate has expired");
}

TEST(Certificates, none_outlasts_its_authority) {
    const Certificate made = node(authority(10), "node-1", {}, 100);
    EXPECT_EQ(read_certificate_facts(made.certificate).at(0).until_s, kNow + 10 * kDay);
}

TEST(Certificates, an_authority_that_has_expired_signs_nothing) {
    std::string error;
    EXPECT_FALSE(make_node_certificate(authority(1), "node-1", {}, {kNow + 2 * kDay, 100}, &error));
    EXPECT_NE(error.find("expired"), std::string::npos) << error;
}

TEST(Certificates, a_client_can_call_and_cannot_answer) {
    const Certificate ca = authority();
    const Certificate alice = client(ca, "alice");
    EXPECT_EQ(judge(ca, alice, kNow, X509_PURPOSE_SSL_CLIENT), "ok");
    EXPECT_EQ(judge(ca, alice, kNow, X509_PURPOSE_SSL_SERVER), "unsuitable certificate purpose");
}

TEST(Certificates, only_the_authority_signs) {
    const Certificate ca = authority();
    std::string error;
    EXPECT_FALSE(make_client_certificate(node(ca, "node-1"), "mallory", {kNow, 1}, &error));
    EXPECT_NE(error.find("not a CA certificate"), std::string::npos) << error;
    EXPECT_FALSE(make_client_certificate({ca.certificate, authority().key}, "mallory", {kNow, 1}, &error));
    EXPECT_NE(error.find("does not match the CA certificate"), std::string::npos) << error;
    EXPECT_FALSE(make_client_certificate({"nonsense", ca.key}, "mallory", {kNow, 1}, &error));
    EXPECT_NE(error.find("certificate cannot be read"), std::string::npos) << error;
}

TEST(Certificates, say_who_they_are_of) {
    const Certificate ca = authority();
    const CertificateFacts facts = read_certificate_facts(node(ca, "10.1.1.1", {"10.0.0.1", "fe80::1"}).certificate)[0];
    EXPECT_EQ(facts.name, "10.1.1.1");
    EXPECT_EQ(facts.organization, kNodeOrganization);
    EXPECT_EQ(facts.issuer, "Test CA");
    EXPECT_FALSE(facts.is_authority);
    EXPECT_EQ(facts.hosts,
              (std::vector<std::string>{"10.1.1.1", "10.0.0.1", "fe80::1", "localhost", "127.0.0.1", "::1"}));
    EXPECT_EQ(facts.fingerprint.size(), 32u * 3 - 1);
    const std::vector<CertificateFacts> both = read_certificate_facts(client(ca, "alice").certificate + ca.certificate);
    ASSERT_EQ(both.size(), 2u);
    EXPECT_EQ(both[0].organization, kClientOrganization);
    EXPECT_TRUE(both[0].hosts.empty());
    EXPECT_TRUE(both[1].is_authority);
    EXPECT_TRUE(read_certificate_facts("nonsense").empty());
}

TEST(Certificates, have_keys_and_numbers_of_their_own) {
    const Certificate ca = authority();
    const X509Pointer first = parse(node(ca, "node-1"));
    const X509Pointer second = parse(node(ca, "node-1"));
    EXPECT_NE(ASN1_INTEGER_cmp(X509_get0_serialNumber(first.get()), X509_get0_serialNumber(second.get())), 0);
    EXPECT_EQ(EVP_PKEY_eq(X509_get0_pubkey(first.get()), X509_get0_pubkey(second.get())), 0);
}

TEST(Certificates, names_that_could_say_more_are_refused) {
    const Certificate ca = authority();
    std::string error;
    for (const char* host : {"", "*", "*.example.com", "a,DNS:node-2", "a b", "a\n", "node/2"}) {
        EXPECT_FALSE(make_node_certificate(ca, "node-1", {host}, {kNow, 1}, &error)) << host;
        EXPECT_NE(error.find("neither a host name nor an IP address"), std::string::npos) << error;
    }
    EXPECT_FALSE(make_node_certificate(ca, "localhost", {}, {kNow, 1}, &error));
    EXPECT_FALSE(make_client_certificate(ca, std::string(65, 'n'), {kNow, 1}, &error)) << "X.509 has 64 bytes for it";
}

// --- A connection ----------------------------------------------------------------------------------------------------

using ContextPointer = std::unique_ptr<SSL_CTX, OpensslFree<SSL_CTX_free>>;
using ConnectionPointer = std::unique_ptr<SSL, OpensslFree<SSL_free>>;

// One end, which shows `own` and wants the other's to be of `trusted`.
ConnectionPointer end_of(const Certificate& own, const Certificate& trusted, BIO* wire) {
    const ContextPointer context(SSL_CTX_new(TLS_method()));
    const X509Pointer certificate = parse(own);
    const KeyPointer key = parse_key(own);
    const X509Pointer root = parse(trusted);
    EXPECT_EQ(SSL_CTX_use_certificate(context.get(), certificate.get()), 1);
    EXPECT_EQ(SSL_CTX_use_PrivateKey(context.get(), key.get()), 1);
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context.get()), root.get());
    X509_VERIFY_PARAM_set_time(SSL_CTX_get0_param(context.get()), kNow);
    SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
    ConnectionPointer end(SSL_new(context.get()));
    SSL_set_bio(end.get(), wire, wire);
    return end;
}

// Whether both ends believe each other.
bool connects(const Certificate& caller, const Certificate& answerer, const Certificate& trusted) {
    BIO* first = nullptr;
    BIO* second = nullptr;
    BIO_new_bio_pair(&first, 0, &second, 0);
    const ConnectionPointer calls = end_of(caller, trusted, first);
    const ConnectionPointer answers = end_of(answerer, trusted, second);
    SSL_set_connect_state(calls.get());
    SSL_set_accept_state(answers.get());
    for (int step = 0; step < 10; ++step) {
        SSL_do_handshake(calls.get());
        SSL_do_handshake(answers.get());
    }
    ERR_clear_error();
    return SSL_is_init_finished(calls.get()) == 1 && SSL_is_init_finished(answers.get()) == 1;
}

TEST(Certificates, nodes_and_clients_of_one_authority_connect) {
    const Certificate ca = authority();
    EXPECT_TRUE(connects(node(ca, "node-1"), node(ca, "node-2"), ca));
    EXPECT_TRUE(connects(client(ca, "alice"), node(ca, "node-2"), ca));
    EXPECT_FALSE(connects(node(ca, "node-1"), client(ca, "alice"), ca)) << "a client is no node";
    EXPECT_FALSE(connects(node(authority(), "node-1"), node(ca, "node-2"), ca)) << "of another authority";
}

// --- Files -----------------------------------------------------------------------------------------------------------

class CertificateFiles : public testing::Test {
 protected:
    CertificateFiles() {
        std::string pattern = (std::filesystem::temp_directory_path() / "sandstore-cert-XXXXXX").string();
        directory_ = mkdtemp(pattern.data());
    }
    ~CertificateFiles() override { std::filesystem::remove_all(directory_); }

    std::string path(const std::string& name) const { return directory_ + "/" + name; }
    std::vector<std::string> names() const {
        std::vector<std::string> found;
        for (const auto& entry : std::filesystem::directory_iterator(directory_)) {
            found.push_back(entry.path().filename());
        }
        std::sort(found.begin(), found.end());
        return found;
    }

 private:
    std::string directory_;
};

TEST_F(CertificateFiles, what_was_written_is_read) {
    const Certificate ca = authority();
    ASSERT_EQ(write_certificate(path("ca"), ca), "");
    EXPECT_EQ(names(), (std::vector<std::string>{"ca.crt", "ca.key"}));
    std::string error;
    const std::optional<Certificate> read = read_certificate(path("ca"), &error);
    ASSERT_TRUE(read) << error;
    EXPECT_EQ(read->certificate, ca.certificate);
    EXPECT_EQ(read->key, ca.key);
    struct stat facts {};
    ASSERT_EQ(stat(path("ca.key").c_str(), &facts), 0);
    EXPECT_EQ(facts.st_mode & 0777, 0600u);
}

TEST_F(CertificateFiles, nothing_is_replaced_and_no_half_is_left) {
    for (const char* taken : {"ca.crt", "ca.key"}) {
        std::ofstream(path(taken)) << "precious";
        EXPECT_NE(write_certificate(path("ca"), authority()).find("already exists"), std::string::npos);
        EXPECT_EQ(names(), std::vector<std::string>{taken});
        EXPECT_EQ(std::filesystem::file_size(path(taken)), 8u);
        std::filesystem::remove(path(taken));
    }
}

TEST_F(CertificateFiles, what_cannot_be_written_or_read_is_named) {
    EXPECT_NE(write_certificate(path("nowhere/ca"), authority()).find("No such file or directory"), std::string::npos);
    std::string error;
    EXPECT_FALSE(read_certificate(path("ca"), &error));
    EXPECT_EQ(error, "cannot read " + path("ca.crt") + ": No such file or directory");
}

}  // namespace
}  // namespace sandstore
