// CertificateRenewal, with a simulated clock.
#include "services/crypto/certificate_renewal.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "services/crypto/certificate_chain.h"
#include "services/crypto/certificate_facts.h"
#include "services/crypto/revocation.h"

namespace sandstore {
namespace {

class Renewal : public testing::Test {
 protected:
    static constexpr int64_t kStartS = 1'800'000'000;
    static constexpr int64_t kOneDayS = 86'400;
    static constexpr int64_t kOverlapS = 600;
    static constexpr uint32_t kValidDays = 300;

    struct Pod {
        CertificateRenewal renewal{kValidDays, kOverlapS};
        CertificateRenewal::Files files;
    };

    static Certificate new_ca(uint32_t days, std::string_view name = "CA") {
        std::string error;
        return make_authority(name, {kStartS, days}, &error).value();
    }
    static Pod start_pod(const Certificate& ca, int64_t now_s = kStartS) {
        std::string error;
        Pod pod;
        pod.files.certificate = make_node_certificate(ca, "node-1", {}, {now_s, kValidDays}, &error)->certificate;
        update(&pod, ca, now_s);
        return pod;
    }
    static void update(Pod* pod, const Certificate& ca, int64_t now_s) {
        EXPECT_EQ(pod->renewal.update(ca, now_s, &pod->files), "");
    }
    static std::string verify(const Pod& shown, const std::string& trusted, int64_t now_s) {
        return verify_certificate(shown.files.certificate, trusted, CertificateUse::kServer, now_s);
    }
    static CertificateFacts facts(const Pod& pod) { return read_certificate_facts(pod.files.certificate).at(0); }
};

TEST_F(Renewal, a_certificate_is_renewed_after_two_thirds_of_its_lifetime) {
    const Certificate ca = new_ca(3650);
    Pod pod = start_pod(ca);
    const CertificateFacts first = facts(pod);
    update(&pod, ca, kStartS + 199 * kOneDayS);
    EXPECT_EQ(facts(pod).fingerprint, first.fingerprint);
    update(&pod, ca, kStartS + 201 * kOneDayS);
    EXPECT_EQ(facts(pod).until_s, kStartS + 501 * kOneDayS);
    EXPECT_EQ(facts(pod).hosts, first.hosts);
    EXPECT_EQ(verify(pod, ca.certificate, kStartS + 500 * kOneDayS), "");
}

TEST_F(Renewal, a_certificate_that_ends_with_its_ca_is_extended_with_it) {
    Certificate ca = new_ca(90);
    Pod pod = start_pod(ca);
    const std::string first = pod.files.certificate;
    update(&pod, ca, kStartS + 80 * kOneDayS);
    EXPECT_EQ(pod.files.certificate, first);
    std::string error;
    ca.certificate =
        reissue_certificate(new_ca(3650), ca.certificate, kStartS, kStartS + 999 * kOneDayS, &error).value();
    update(&pod, ca, kStartS + 81 * kOneDayS);
    EXPECT_EQ(facts(pod).until_s, kStartS + 381 * kOneDayS);
}

// A path length of 0 forbids the cross-signature under another name, so only running pods agree throughout.
TEST_F(Renewal, pods_that_receive_a_new_ca_at_different_times_always_accept_each_other) {
    for (const std::string_view name : {"CA", "Another CA"}) {
        const Certificate old_ca = new_ca(90);
        const Certificate next_ca = new_ca(3650, name);
        Pod early = start_pod(old_ca);
        Pod late = start_pod(old_ca);
        const Pod restarted = start_pod(next_ca);
        for (int64_t now_s = kStartS; now_s <= kStartS + 3 * kOverlapS; now_s += kOverlapS / 4) {
            const bool has_arrived = now_s >= kStartS + kOverlapS * 3 / 4;
            update(&early, next_ca, now_s);
            update(&late, has_arrived ? next_ca : old_ca, now_s);
            std::vector<const Pod*> pods = {&early, &late};
            if (has_arrived && name == "CA") pods.push_back(&restarted);
            for (const Pod* shown : pods) {
                for (const Pod* peer : pods) EXPECT_EQ(verify(*shown, peer->files.trusted, now_s), "") << name << now_s;
            }
        }
        EXPECT_EQ(late.files.trusted, next_ca.certificate);
        EXPECT_GT(facts(late).until_s, kStartS + kValidDays * kOneDayS);
    }
}

TEST_F(Renewal, the_overlap_never_outlasts_the_old_certificate) {
    const Certificate next_ca = new_ca(3650);
    Pod pod = start_pod(new_ca(1));
    update(&pod, next_ca, kStartS + kOneDayS - 10);
    EXPECT_EQ(verify(pod, next_ca.certificate, kStartS + 2 * kOneDayS), "");
}

TEST_F(Renewal, an_unusable_ca_changes_nothing) {
    const Certificate ca = new_ca(90);
    Pod pod = start_pod(ca);
    const CertificateRenewal::Files before = pod.files;
    for (const Certificate& bad : {Certificate{new_ca(90).certificate, ca.key}, Certificate{}, new_ca(1)}) {
        EXPECT_NE(pod.renewal.update(bad, kStartS + 2 * kOneDayS, &pod.files), "");
        EXPECT_EQ(pod.files.certificate, before.certificate);
        EXPECT_EQ(pod.files.trusted, before.trusted);
    }
}

TEST_F(Renewal, a_revoked_certificate_stays_revoked) {
    Certificate ca = new_ca(3650);
    Pod revoked = start_pod(ca);
    Pod other = start_pod(ca);
    std::string error;
    ca.certificate = with_revoked(ca.certificate, ca.key, revoked.files.certificate, kStartS - 1, &error);
    update(&other, ca, kStartS);
    const Certificate next_ca = new_ca(3650);
    update(&other, next_ca, kStartS);
    EXPECT_EQ(verify(revoked, other.files.trusted, kStartS), "certificate revoked");
    EXPECT_EQ(verify(start_pod(next_ca), other.files.trusted, kStartS), "");
    EXPECT_EQ(revoked.renewal.update(ca, kStartS + 299 * kOneDayS, &revoked.files), "certificate revoked");
}

}  // namespace
}  // namespace sandstore
