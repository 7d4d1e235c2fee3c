// Redirects and Retry-After, against a service with scripted responses.
#include "services/feed/jobs/remote_bucket.h"

#include <gtest/gtest.h>

#include "runtime/async/job_runner.h"
#include "runtime/text.h"
#include "services/feed/jobs/replica.h"
#include "services/feed/jobs/upload_retries.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::feed {
namespace {

class SimRemoteBucket : public testing::Test {
 protected:
    SimRemoteBucket() {
        cluster_.start_all();
        cluster::World world = worlds_.world("node-1");
        world.send = [this](OutsideCall call) -> Task<ServiceResponse> {
            call.sign(&call);
            sent.push_back(std::move(call.request));
            co_return sent.size() <= script.size() ? script[sent.size() - 1] : ServiceResponse{200};
        };
        site_.emplace(store_.emplace(std::move(world), s3::StoreOptions{}), SiteOptions{{ClusterKey("key")}, {}, ""});
        ReplicationRule rule;
        rule.url = "https://first";
        rule.target_bucket = "copy";
        rule.secret = site_->encrypt("secret", rule.url);
        target_.emplace(*site_, rule);
    }

    static ServiceResponse redirect(const std::string& url) {
        return {.code = 307, .headers = {{"location", url}, {"x-amz-bucket-region", "far"}}};
    }
    // Returns the URL that has served it.
    std::string call(const char* method, const char* body = "") {
        worlds_.finish(target_->call({.method = method, .key = "key", .body = body}));
        return sent.back().url.substr(0, sent.back().url.find('?'));
    }
    // Completes an upload as the replica's writer does.
    void complete() {
        const UploadStep step = [this]() -> Task<std::string> {
            const RemoteRequest request{.method = "POST", .key = "key"};
            const ServiceResponse response = co_await target_->call(request);
            co_return response.body;
        };
        worlds_.finish(retry_upload_step(site_->router, step));
    }
    static ServiceResponse error(int code, const char* name) {
        return {.code = code, .body = str_cat("<Error><Code>", name, "</Code></Error>")};
    }
    uint64_t now_us() const { return site_->router.now_us(); }

    std::vector<ServiceResponse> script;
    std::vector<ServiceRequest> sent;

 private:
    SimCluster cluster_{1, 1, SimOptions()};
    SimGateways worlds_{cluster_, 1};
    std::optional<s3::ObjectStore> store_;
    std::optional<Site> site_;
    std::optional<RemoteBucket> target_;
};

TEST_F(SimRemoteBucket, a_redirect_is_signed_again_and_holds_until_a_failure) {
    script = {redirect("https://copy.second/key"), {200}, redirect("https://third/copy/key"), {200}, {0}};
    EXPECT_EQ(call("HEAD"), "https://copy.second/key");
    EXPECT_EQ(sent.back().headers["host"], "copy.second");
    EXPECT_NE(sent.back().headers["authorization"].find("/far/s3/"), std::string::npos);
    EXPECT_THROW(call("PUT", "data"), Outage);
    EXPECT_EQ(call("PUT", "data"), "https://third/copy/key");
    EXPECT_THROW(call("HEAD"), Outage);
    EXPECT_EQ(call("HEAD"), "https://first/copy/key");
}

TEST_F(SimRemoteBucket, redirects_end_and_never_leave_https) {
    script = {redirect("http://plain/copy/key")};
    for (int hop = 0; hop <= s3::kDetoursMax; ++hop) script.push_back(redirect(str_cat("https://hop", hop)));
    EXPECT_THROW(call("HEAD"), RemoteRefusal);
    EXPECT_EQ(sent.size(), 1U);
    EXPECT_THROW(call("HEAD"), RemoteRefusal);
}

TEST_F(SimRemoteBucket, nothing_is_sent_before_retry_after) {
    script = {{.code = 503, .headers = {{"retry-after", "7"}}}};
    EXPECT_THROW(call("HEAD"), RemoteRefusal);
    const uint64_t refused_us = now_us();
    EXPECT_THROW(call("DELETE"), Outage);
    call("PUT", "data");
    EXPECT_GE(now_us(), refused_us + 7'000'000);
    EXPECT_EQ(sent.size(), 2U);
}

TEST_F(SimRemoteBucket, a_step_of_an_upload_is_repeated_only_after_a_transient_failure) {
    script = {
        error(200, "InternalError"), {.code = 200, .body = "<Complete"}, error(400, "RequestTimeout"), {429}, {0}};
    script.insert(script.end(), 4, error(503, "SlowDown"));
    script.push_back({.code = 200, .body = "<CompleteMultipartUploadResult/>"});
    complete();
    EXPECT_EQ(sent.size(), script.size());
    script.push_back(error(200, "InvalidPart"));
    EXPECT_THROW(complete(), RemoteRefusal);
    EXPECT_EQ(sent.size(), script.size());
}

// These texts are stored at users' targets, and must never be edited.
TEST(ReplicaStamps, every_stored_form_is_read) {
    for (const auto& [identity, inode] : {std::pair{"abc", 0U}, {"abc.e3069283", 0U}, {"abc.e3069283.77", 77U}}) {
        const Stamp stamp = Stamp::parse(std::string("r1-g1-") + identity + "-1700-5-3-5d41402a", "123456789", 5);
        EXPECT_EQ(stamp.rule + stamp.generation + stamp.fingerprint, "r1g1abc") << identity;
        EXPECT_EQ(std::tuple(stamp.changed_us, stamp.mark, stamp.inode), std::tuple(1700U, 3U, inode)) << identity;
    }
}

}  // namespace
}  // namespace sandstore::feed
