// Three hosts with two drives each: what writes get while nodes are down, and how their stripes are recoded.
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/random.h"
#include "runtime/text.h"
#include "tests/sim/census/chunk_site.h"

namespace sandstore {
namespace {

class RecodingRun {
 public:
    explicit RecodingRun(uint64_t seed) : site_(6, seed, options(seed)), random_(seed, 2) {
        site_.cluster().on_deliver = [this](const std::string& node, const Message& message) { see(node, message); };
    }

    // Returns the first broken rule, or "".
    std::string run() {
        for (const auto step : {&RecodingRun::write_healthy, &RecodingRun::write_degraded, &RecodingRun::recode,
                                &RecodingRun::stay_idle}) {
            if (broken_.empty()) (this->*step)();
        }
        return broken_;
    }

 private:
    static constexpr uint64_t kSecondUs = ChunkSite::kSecondUs;
    static constexpr uint64_t kLargeBytes = 256 << 10;
    static constexpr uint64_t kRecodeAfterUs = 40 * kSecondUs;

    static SimOptions options(uint64_t seed) {
        SimOptions options;
        options.client_chunk_bytes = kLargeBytes;
        options.repair_delay_us = 3600 * kSecondUs;
        options.recode_after_us = kRecodeAfterUs;
        options.snapshot_log_bytes = seed % 2 == 0 ? 5'000 : 0;
        for (int i = 0; i < 6; ++i) options.host_labels[str_cat("node-", i + 1)] = str_cat("host-", i / 2);
        return options;
    }

    void see(const std::string& node, const Message& message) {
        if (node == "client-1" && message->has_chunk_put_reply())
            stored_on_ = message->chunk_put_reply().stored_on_size();
        if (message->query().has_ranges_to_code() && message->query().ranges_to_code().inodes().empty())
            ++walked_pages_;
        if (message->has_stripe_write() && victim_.empty() && kills_a_recoder_) victim_ = node;
    }

    void write_healthy() {
        site_.run_for(3 * kSecondUs);  // The nodes register their labels.
        put("/small", 20);
        require(stored_on_ == 3, "a small chunk was acknowledged with fewer than three replicas");
        put("/large", kLargeBytes, "4+2");
        put("/medium", kLargeBytes / 2, "2+2");
        site_.make_directory("/strong", 0, 2, 3);
        put("/strong/f", kLargeBytes, "2+3");
        site_.make_directory("/weak", 0, 2, 1);
        put("/weak/f", kLargeBytes, "2+1");
        pb::Mutation snapshot;
        snapshot.mutable_snapshot_directory()->mutable_at()->set_path("/weak");
        snapshot.mutable_snapshot_directory()->set_name("s");
        change(std::move(snapshot));
        contents_["/weak/.snapshots/s/f"] = contents_["/weak/f"];
        for (const char* directory : {"/strong", "/weak"}) {
            pb::Mutation inherit;
            inherit.mutable_set_attributes()->mutable_at()->set_path(directory);
            inherit.mutable_set_attributes()->mutable_coding();
            change(std::move(inherit));
        }
    }

    // A host, or any two drives.
    void write_degraded() {
        const uint64_t first = random_.below(6);
        const uint64_t second = random_.below(2) == 0 ? first ^ 1 : (first + 1 + random_.below(5)) % 6;
        cluster().kill(cluster().ids()[first]);
        site_.run_for(2 * kSecondUs);
        put("/three", kLargeBytes, "3+2");
        cluster().kill(cluster().ids()[second]);
        put("/sudden", kLargeBytes);  // The leader may not know yet.
        site_.run_for(2 * kSecondUs);
        put("/narrow", kLargeBytes, "2+2");
        put("/shared", kLargeBytes, "2+2");
        put("/small-2", 20);
        require(stored_on_ == 3, "a small chunk was acknowledged with fewer than three replicas");
        pb::Mutation clone;
        clone.mutable_copy_tree()->mutable_from()->set_path("/shared");
        clone.mutable_copy_tree()->mutable_to()->set_path("/clone");
        change(std::move(clone));
        contents_["/clone"] = contents_["/shared"];
        start_all();
        site_.run_for(8 * kSecondUs);
        require(site_.now_us() < kRecodeAfterUs, "the test is too slow");
        require(scheme_of("/weak/f") == "2+1" && scheme_of("/narrow") == "2+2", "a stripe was recoded too early");
    }

    void recode() {
        kills_a_recoder_ = true;
        cluster().runtime().run_until([this] { return !victim_.empty(); }, 2 * kRecodeAfterUs);
        require(!victim_.empty(), "nothing is recoded");
        if (!broken_.empty()) return;
        cluster().power_cut(victim_);
        site_.run_for(25 * kSecondUs);
        start_all();
        for (uint64_t i = random_.below(3); i > 0; --i) {
            site_.run_for(random_.below(4 * kSecondUs));
            cluster().power_cut(cluster().ids()[random_.below(6)]);
            start_all();
        }
        site_.run_for(60 * kSecondUs);
        const std::map<std::string, std::string> expected = {{"/narrow", "4+2"},
                                                             {"/three", "4+2"},
                                                             {"/sudden", "4+2"},
                                                             {"/weak/f", "4+2"},
                                                             {"/weak/.snapshots/s/f", "2+1"},
                                                             {"/strong/f", "3+3"},
                                                             {"/shared", "2+2"},
                                                             {"/clone", "2+2"}};
        for (const auto& [path, scheme] : expected)
            require(scheme_of(path) == scheme, str_cat(path, " is ", scheme_of(path), " instead of ", scheme));
        require(site_.walk().unreadable() == 0, "a chunk is unreadable");
        for (const auto& [path, content] : contents_) require(read(path) == content, str_cat(path, " has changed"));
    }

    // With nothing left to recode, a command reads only the census.
    void stay_idle() {
        for (const auto& [path, content] : contents_) {
            pb::Mutation remove;
            remove.mutable_remove_file()->mutable_at()->set_path(path);
            if (path == "/shared" || path == "/clone" || path == "/strong/f") change(std::move(remove));
        }
        pb::Mutation remove;
        remove.mutable_remove_tree()->mutable_at()->set_path("/weak/.snapshots/s");
        change(std::move(remove));
        site_.run_for(60 * kSecondUs);
        walked_pages_ = 0;
        pb::Mutation start;
        start.mutable_start_job()->set_kind(pb::JOB_RECODE);
        change(start);
        site_.run_for(10 * kSecondUs);
        require(walked_pages_ == 0, "the files were walked although nothing is to be recoded");
        change(start);  // It fails unless the first job has ended.
    }

    SimCluster& cluster() { return site_.cluster(); }
    void start_all() {
        for (const std::string& node : cluster().ids()) {
            if (!cluster().is_running(node)) cluster().start(node);
        }
    }
    void change(pb::Mutation mutation) {
        const Message reply = cluster().call("client-1", message_of(std::move(mutation)));
        require(reply->has_mutation_result() && reply->mutation_result().status().code() == pb::STATUS_OK,
                reply->ShortDebugString());
    }
    void put(const std::string& path, uint64_t bytes, const std::string& scheme = "") {
        std::string& content = contents_[path];
        while (content.size() < bytes) content.push_back(static_cast<char>(random_.next()));
        pb::ClientWrite write;
        write.mutable_at()->set_path(path);
        write.set_create(true);
        write.set_truncate(true);
        const Message reply = cluster().call("client-1", message_of(std::move(write), Payload(content)));
        require(reply->has_client_write_reply() && reply->client_write_reply().status().code() == pb::STATUS_OK,
                reply->ShortDebugString());
        if (!scheme.empty()) require(scheme_of(path) == scheme, str_cat(path, " was written as ", scheme_of(path)));
    }
    std::string read(const std::string& path) {
        pb::ClientRead read;
        read.mutable_at()->set_path(path);
        read.set_length(kLargeBytes);
        return cluster().call("client-1", message_of(std::move(read))).payload.to_string();
    }
    std::string scheme_of(const std::string& path) {
        pb::Query query;
        query.mutable_read_extents()->mutable_at()->set_path(path);
        query.mutable_read_extents()->set_length(1);
        const Message reply = cluster().call("client-1", message_of(std::move(query)));
        if (reply->query_result().extents().empty()) return reply->ShortDebugString();
        const pb::Stripe& stripe = reply->query_result().extents(0).chunk().stripe();
        return str_cat(stripe.data(), "+", static_cast<uint32_t>(stripe.parts_size()) - stripe.data());
    }
    void require(bool holds, const std::string& otherwise) {
        if (!holds && broken_.empty()) broken_ = otherwise;
    }

    ChunkSite site_;
    RandomStream random_;
    std::map<std::string, std::string> contents_;
    int stored_on_ = 0;  // Of the last chunk that the client has put.
    uint64_t walked_pages_ = 0;
    bool kills_a_recoder_ = false;
    std::string victim_;
    std::string broken_;
};

TEST(SimRecoding, writes_keep_their_parity_and_return_to_the_scheme) {
    for (uint64_t seed = 1; seed <= 6; ++seed) EXPECT_EQ(RecodingRun(seed).run(), "") << "seed " << seed;
}

TEST(SimRecoding, detects_injected_bugs) {
    const std::pair<const char*, const char*> bugs[] = {{"small-chunk-acknowledged-by-majority", "fewer than three"},
                                                        {"recoded-while-members-change", "too early"},
                                                        {"stripe-used-before-stored", "unreadable"},
                                                        {"recoding-lowers-parity", "/strong/f is 4+2"},
                                                        {"shared-stripe-recoded", "/clone is 4+2"}};
    for (const auto& [bug, symptom] : bugs) {
        planted_fault = bug;
        uint64_t seed = 1;
        while (seed <= 6 && RecodingRun(seed).run().find(symptom) == std::string::npos) ++seed;
        EXPECT_LE(seed, 6U) << bug;
    }
    planted_fault.clear();
}

}  // namespace
}  // namespace sandstore
