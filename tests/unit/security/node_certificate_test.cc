#include "services/crypto/node_certificate.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <utility>

#include "services/crypto/certificate_chain.h"
#include "services/crypto/certificate_facts.h"
#include "services/crypto/revocation.h"

namespace sandstore {
namespace {

class NodeCertificate : public testing::Test {
 protected:
    static int64_t day(int64_t number) { return 1'700'000'000 + number * 86'400; }

    // Returns whether the certificate has changed.
    bool renew(int64_t on_day) {
        const Certificate next = renewed_node_certificate(authority, own, wanted, day(on_day), &error).value();
        return std::exchange(own, next).certificate != next.certificate;
    }
    std::string problem_on(int64_t on_day) const {
        return verify_certificate(own.certificate, authority.certificate, CertificateUse::kServer, day(on_day));
    }
    void SetUp() override { renew(0); }

    std::string error;
    Certificate authority = make_authority("CA", {day(-1), 10'000}, &error).value();
    NodeCertificateWanted wanted{"node-1", {"host-1", "2001:DB8:0::1"}, 365 * 86'400};
    Certificate own;
};

TEST_F(NodeCertificate, is_renewed_long_before_it_expires_and_keeps_its_key) {
    const std::string key = own.key;
    EXPECT_FALSE(renew(130));
    for (int today = 140; today < 2'000; today += 20) {
        renew(today);
        EXPECT_EQ(problem_on(today + 180), "");
        const CertificateFacts facts = read_certificate_facts(own.certificate).at(0);
        EXPECT_LE(facts.until_s - facts.from_s, 825 * 86'400);  // Some clients refuse longer periods.
    }
    EXPECT_EQ(own.key, key);
}

TEST_F(NodeCertificate, is_renewed_after_its_expiry) {
    EXPECT_NE(problem_on(900), "");
    EXPECT_TRUE(renew(900));
    EXPECT_EQ(problem_on(900), "");
}

TEST_F(NodeCertificate, stays_valid_after_a_renewal_under_a_wrong_clock) {
    for (const int wrong_day : {-5'000, 3'000}) {
        EXPECT_TRUE(renew(wrong_day));
        EXPECT_FALSE(renew(wrong_day));
        EXPECT_EQ(problem_on(1), "");
    }
}

TEST_F(NodeCertificate, expiries_are_spread) {
    std::set<int64_t> days;
    for (int node = 0; node < 20; ++node) {
        own = {};
        renew(0);
        days.insert(read_certificate_facts(own.certificate).at(0).until_s / 86'400);
    }
    EXPECT_GT(days.size(), 2u);
}

TEST_F(NodeCertificate, follows_new_names_and_a_new_ca) {
    wanted.hosts = {"store.example.com"};
    EXPECT_TRUE(renew(1));
    const Certificate next = make_authority("next", {day(0), 100}, &error).value();
    authority = {authority.certificate + next.certificate, next.key};
    EXPECT_TRUE(renew(1));
    authority = next;
    EXPECT_EQ(problem_on(1), "");
    EXPECT_FALSE(renew(99));  // It cannot outlive its CA.
    const std::vector<std::string> hosts = read_certificate_facts(own.certificate).at(0).hosts;
    for (const char* host : {"node-1", "host-1", "store.example.com"}) EXPECT_EQ(std::ranges::count(hosts, host), 1);
}

TEST_F(NodeCertificate, a_revoked_one_is_not_renewed) {
    authority.certificate = with_revoked(authority.certificate, authority.key, own.certificate, day(1), &error);
    EXPECT_FALSE(renewed_node_certificate(authority, own, wanted, day(300), &error));
    EXPECT_NE(error.find("revoked"), std::string::npos) << error;
}

TEST_F(NodeCertificate, a_key_in_the_ca_file_is_not_published) {
    EXPECT_EQ(certificates_only(authority.key + authority.certificate), authority.certificate);
}

}  // namespace
}  // namespace sandstore
