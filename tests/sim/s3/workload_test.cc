// Concurrent S3 clients under power cuts and partitions. One kind changes versions and their locks, and compares each
// response with a model of its key. Another races uploads against a quota, and a third revokes keys during uploads.
#include <gtest/gtest.h>

#include "runtime/planted.h"
#include "tests/sim/s3/s3_site.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kQuotaObjects = 40;
constexpr uint64_t kHourUs = 3600 * kSecondUs;

struct ModelVersion {
    std::string id;
    std::string content;    // Empty: a delete marker.
    std::string mode = {};  // Of its retention, which outlasts the run.
    bool has_hold = false;
};

struct ModelKey {
    std::vector<ModelVersion> versions;  // Oldest first. All of them exist.
    bool is_exact = true;                // No outcome was unknown, so there are no others.
};

bool is_unknown(const Reply& reply) {
    return reply.code == 0 || reply.code == 503;
}

class S3Workload {
 public:
    explicit S3Workload(uint64_t seed) : site_(seed, seed % 2 == 0), slash_(seed % 2 == 0 ? "/" : "") {}

    // Returns the first violation.
    std::string run() {
        set_up();
        std::vector<Task<>> clients;
        for (const auto story : {&S3Workload::use_a_key, &S3Workload::use_a_key, &S3Workload::race_for_the_quota,
                                 &S3Workload::revoke_a_key})
            clients.push_back(repeat(story));
        for (int fault = 0; fault < 3 && violation_.empty(); ++fault) {
            site_.pass(5);
            site_.cause_a_fault();
        }
        is_over_ = true;
        for (Task<>& client : clients) site_.worlds().finish(std::move(client));
        if (!violation_.empty()) return violation_;
        site_.pass(15);  // The sweepers delete what they take for garbage.
        for (const auto& [name, key] : keys_) compare(name, key);
        check(known_outcomes_ >= 50, "too few requests were answered");
        return violation_;
    }

 private:
    uint64_t draw(uint64_t bound) { return site_.dice.below(bound); }
    void check(bool holds, const std::string& otherwise) {
        if (!holds && violation_.empty()) violation_ = otherwise;
    }

    void set_up() {
        site_.pass(6);
        site_.must("PUT /locked x-amz-bucket-object-lock-enabled:true");
        site_.must("PUT /locked?lifecycle", R"(<LifecycleConfiguration><Rule><Status>Enabled</Status>
            <AbortIncompleteMultipartUpload><DaysAfterInitiation>99</DaysAfterInitiation>
            </AbortIncompleteMultipartUpload></Rule></LifecycleConfiguration>)");
        site_.must("PUT /limited");
        site_.must("PUT /limited?quota", XmlWriter("BucketQuota").add("MaxObjects", kQuotaObjects).finish());
        const auto must = [this](Task<bool> call) { check(site_.worlds().finish(std::move(call)), "no user"); };
        must(site_.administer("POST", "policies/app", R"({"document": {"Version": "2012-10-17", "Statement": [
            {"Effect": "Allow", "Action": ["s3:Get*", "s3:Put*", "s3:Delete*", "s3:List*"], "Resource": "*"}]}})"));
        must(site_.administer("POST", "users/app", R"({"policies": ["app"]})"));
        must(site_.add_key("app", "app"));
        until_us_ = site_.wall_us() + 100 * kHourUs;
    }

    Task<> repeat(Task<> (S3Workload::*story)()) {
        while (!is_over_ && violation_.empty()) {
            co_await (this->*story)();
            co_await site_.worlds().sleep(draw(600'000));
        }
    }

    // Returns whether the request has taken effect.
    bool expect(const Reply& reply, int code, std::string_view what, ModelKey* key) {
        key->is_exact &= reply.code == code;
        known_outcomes_ += !is_unknown(reply);
        check(is_unknown(reply) || reply.code == code,
              str_cat(what, " gets ", reply.code, ": ", reply.body.substr(0, 300)));
        return reply.code == code && code / 100 == 2;
    }

    // --- Versions and locks

    Task<> use_a_key() {
        const std::string name = str_cat("key-", ++names_, ".");
        ModelKey* key = &keys_[name];
        for (int step = 0; step < 16 && key->is_exact; ++step) {
            const std::string path = str_cat("/locked/", draw(2) == 0 ? slash_ : "", name);
            const uint64_t choice = key->versions.empty() ? 0 : draw(7);
            if (choice < 2) co_await add_version(path, key);
            if (choice == 2) co_await read_current(path, key);
            if (choice == 3 || choice == 4) co_await delete_version(path, key);
            if (choice > 4) co_await change_lock(path, key);
        }
    }

    Task<Reply> upload_in_parts(std::string path, std::string headers, std::string content) {
        Reply reply = co_await site_.send("app", str_cat("POST ", path, "?uploads", headers));
        if (reply.code != 200) co_return reply;
        path += "?uploadId=" + reply.xml("")["UploadId"].text;
        co_await site_.send("app", str_cat("PUT ", path, "&partNumber=1"), "left out");
        reply = co_await site_.send("app", str_cat("PUT ", path, "&partNumber=2"), content);
        if (reply.code != 200) co_return reply;
        XmlWriter parts("CompleteMultipartUpload");
        parts.open("Part").add("PartNumber", 2).add("ETag", reply.headers["etag"]);
        co_return co_await site_.send("app", "POST " + path, parts.finish());
    }

    Task<> add_version(std::string path, ModelKey* key) {
        static constexpr const char* kModes[] = {"", "GOVERNANCE", "COMPLIANCE"};
        ModelVersion made{"", str_cat(++names_, std::string(draw(2) * 7000, 'x')), kModes[draw(3)], draw(4) == 0};
        std::string headers = made.has_hold ? " x-amz-object-lock-legal-hold:ON" : "";
        if (!made.mode.empty())
            str_append(&headers, " x-amz-object-lock-mode:", made.mode,
                       " x-amz-object-lock-retain-until-date:", xml_time(until_us_));
        const uint64_t choice = draw(6);
        Reply reply;
        if (choice == 0) {
            made = {};
            reply = co_await site_.send("app", "DELETE " + path);
        } else if (choice == 1) {
            reply = co_await upload_in_parts(path, headers, made.content);
        } else if (choice < 4 && !key->versions.empty() && !key->versions[0].content.empty()) {
            made.content = key->versions[0].content;
            str_append(&headers, " x-amz-copy-source:", path, "?versionId=", key->versions[0].id);
            reply = co_await site_.send("app", str_cat("PUT ", path, headers));
        } else {
            reply = co_await site_.send("app", str_cat("PUT ", path, headers), made.content);
        }
        if (!expect(reply, choice == 0 ? 204 : 200, "a new version", key)) co_return;
        made.id = reply.headers["x-amz-version-id"];
        key->is_exact = !made.id.empty();  // An early 200 can lack it.
        if (key->is_exact) key->versions.push_back(made);
    }

    Task<> read_current(std::string path, ModelKey* key) {
        const std::string& content = key->versions.back().content;
        const Reply reply = co_await site_.send("app", "GET " + path);
        if (expect(reply, content.empty() ? 404 : 200, "a read", key))
            check(reply.body == content, "a stale read of " + path);
        const Reply anonymous = co_await site_.send("", "GET " + path);
        expect(anonymous, 403, "an anonymous read", key);
    }

    Task<> delete_version(std::string path, ModelKey* key) {
        const auto version = key->versions.begin() + static_cast<ptrdiff_t>(draw(key->versions.size()));
        const std::string user = draw(2) == 0 ? "root" : "app";
        const bool bypasses = draw(3) != 0;
        const bool is_retained = version->mode == "GOVERNANCE" ? !bypasses || user != "root" : !version->mode.empty();
        const Reply reply = co_await site_.send(user, str_cat("DELETE ", path, "?versionId=", version->id,
                                                              " x-amz-bypass-governance-retention:", bypasses));
        const bool is_locked = is_retained || version->has_hold;
        expect(reply, is_locked ? 403 : 204, is_locked ? "deleting a locked version" : "deleting a version", key);
        if (!is_locked) key->versions.erase(version);
    }

    Task<> change_lock(std::string path, ModelKey* key) {
        ModelVersion& version = key->versions[draw(key->versions.size())];
        if (version.content.empty()) co_return;
        const std::string line = str_cat("PUT ", path, "?versionId=", version.id);
        if (version.mode.empty() || draw(2) == 0) {
            version.has_hold = !version.has_hold;
            const std::string hold = XmlWriter("LegalHold").add("Status", version.has_hold ? "ON" : "OFF").finish();
            const Reply reply = co_await site_.send("app", line + "&legal-hold", hold);
            expect(reply, 200, "changing a legal hold", key);
        } else {
            XmlWriter shorter("Retention");
            shorter.add("Mode", version.mode).add("RetainUntilDate", xml_time(until_us_ - kHourUs));
            const Reply reply = co_await site_.send("root", line + "&retention", shorter.finish());
            expect(reply, 403, "shortening a retention", key);
        }
    }

    void compare(const std::string& name, const ModelKey& key) {
        const Element listed = site_.must("GET /locked?versions&prefix=" + name).xml("");
        const size_t count = listed.all("Version").size() + listed.all("DeleteMarker").size();
        check(!key.is_exact || count == key.versions.size(), str_cat(name, " has ", count, " versions"));
        for (const ModelVersion& version : key.versions) {
            if (version.content.empty()) continue;
            const Reply reply = site_.must(str_cat("GET /locked/", name, "?versionId=", version.id));
            check(reply.body == version.content, "a version has other content: " + name);
        }
    }

    // --- The quota

    Task<> race_for_the_quota() {
        std::map<std::string, Task<Reply>> puts;
        const size_t count = std::max<size_t>(kQuotaObjects - stored_.size(), 10) / 2;
        while (puts.size() < count) {
            const std::string path = str_cat("/limited/", draw(100), "-", ++names_);
            puts.emplace(path, site_.send("app", "PUT " + path, "x"));
        }
        for (const auto& put : puts) {
            const Reply reply = co_await put.second;
            if (reply.code == 200) stored_.push_back(put.first);
            unknown_stored_ += is_unknown(reply);
            const bool may_be_full = stored_.size() + unknown_stored_ + count > kQuotaObjects;
            check(reply.code == 200 || is_unknown(reply) || (reply.code == 507 && may_be_full),
                  "an upload fails: " + reply.body);
        }
        check(stored_.size() <= kQuotaObjects, "the quota is exceeded");
        if (stored_.empty()) co_return;
        const Reply reply = co_await site_.send("app", "DELETE " + stored_.back());
        unknown_stored_ += reply.code != 204;
        stored_.pop_back();
    }

    // --- Keys

    Task<> revoke_a_key() {
        const std::string id = str_cat("revoked-", ++names_, ".");
        const bool is_added = co_await site_.add_key(id, "app");
        if (!is_added) co_return;
        ModelKey* key = &keys_[id];
        const Reply before = co_await site_.send(id, "HEAD /locked");
        expect(before, 200, "a new key", key);
        const auto is_held = std::make_shared<bool>(true);
        const Task<Reply> upload = site_.send(id, "PUT /locked/" + id, std::string(1 + draw(9000), 'x'), is_held);
        const std::string method = draw(2) == 0 ? "DELETE" : "PATCH";
        const bool is_revoked = co_await site_.administer(method, "keys/" + id, R"({"disabled": true})");
        *is_held = false;
        const Reply after = co_await site_.send(id, "HEAD /locked");
        const Reply uploaded = co_await upload;
        if (is_revoked) expect(after, 403, "a revoked key", key);
        if (is_revoked) expect(uploaded, 403, "the upload of a revoked key", key);
        key->is_exact = is_revoked;  // Even without a response, it must not have been stored.
    }

    S3Site site_;
    const std::string slash_;  // In MinIO's dialect, a key may start with one.
    std::map<std::string, ModelKey> keys_;
    std::vector<std::string> stored_;  // In the bucket with the quota.
    size_t unknown_stored_ = 0;
    uint64_t until_us_ = 0;
    uint64_t names_ = 0;
    uint64_t known_outcomes_ = 0;
    bool is_over_ = false;
    std::string violation_;
};

uint64_t seed_setting(const char* name, uint64_t otherwise) {
    const char* given = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): there is one thread.
    return given == nullptr ? otherwise : std::stoul(given);
}

TEST(SimS3, locks_quotas_and_revocations_hold_under_faults) {
    const uint64_t first = seed_setting("SANDSTORE_TEST_S3_FROM", 1);
    for (uint64_t seed = first; seed < first + seed_setting("SANDSTORE_TEST_S3_SEEDS", 4); ++seed) {
        SCOPED_TRACE(str_cat("seed ", seed));
        EXPECT_NO_THROW(EXPECT_EQ(S3Workload(seed).run(), ""));
    }
}

TEST(SimS3, the_workload_finds_injected_bugs) {
    const std::pair<const char*, const char*> bugs[] = {
        {"legal-hold-ignored", "deleting a locked version gets 204"},
        {"anyone-bypasses-governance", "deleting a locked version gets 204"},
        {"retention-shortened", "shortening a retention gets 200"},
        {"quota-counts-one-range", "the quota is exceeded"},
        {"quota-holds-not-counted", "the quota is exceeded"},
        {"revoked-key-finishes-its-request", "the upload of a revoked key gets 200"},
    };
    for (const auto& [bug, symptom] : bugs) {
        planted_fault = bug;
        std::string violation;
        for (uint64_t seed = 1; seed <= 20 && violation.empty(); ++seed) violation = S3Workload(seed).run();
        planted_fault.clear();
        EXPECT_TRUE(violation.starts_with(symptom)) << bug << ": " << violation;
    }
}

}  // namespace
}  // namespace sandstore::s3
