#include "services/s3/pair_operations.h"

#include <optional>
#include <string_view>
#include <utility>

#include "actors/objects/ancestry.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/feed/jobs/pair_peer.h"
#include "services/feed/jobs/service.h"
#include "services/s3/protocol/lineage_header.h"
#include "services/s3/protocol/pair_headers.h"

namespace sandstore::s3 {

bool is_arrival(const Call& call) {
    return call.request.headers.contains(kArrivalHeader);
}

void add_arrival(Call& call, pb::ChangeObject* step) {
    if (!is_arrival(call)) return;
    const bool names_version = call.request.query.contains("versionId");
    if (!is_among("PutObject CompleteMultipartUpload DeleteObject PutObjectTagging", call.operation) || names_version)
        fail(kInvalidRequest, str_cat("This request does not accept the header ", kArrivalHeader, "."));
    call.demand_right(kReplicateAction);
    std::optional<ArrivalHeader> header = ArrivalHeader::parse(call.request.header(kArrivalHeader));
    const bool is_conditional =
        call.request.headers.contains("if-match") || call.request.headers.contains("if-none-match");
    if (!header || is_conditional || step->has_import() || (step->has_amend() && !header->arrival.version().has_tags()))
        fail(kInvalidArgument, str_cat("The header ", kArrivalHeader, " is invalid. Only two-way rules send it."));
    const pb::Bucket& bucket = call.bucket->settings;
    if (bucket.pairing().id() != header->pair || bucket.versioning() != pb::VERSIONING_ENABLED)
        fail({409, "BucketNotPaired"}, str_cat("The bucket ", bucket.name(), " is not paired with the sender's."));
    *step->mutable_pair()->mutable_arrival() = std::move(header->arrival);
}

Task<> serve_peer(Call& call) {
    if (!call.has_right(kReplicateAction, call.bucket.get(), "*")) call.deny();
    if (!call.options.feed) fail(kNotImplemented, "Replication needs a node with --s3-listen.");
    const std::string action(call.request.header(kPairHeader));
    std::string body = co_await feed::serve_peer(call.options.feed->site(), call.bucket, action, call.request.query);
    call.add_header(kPairHeader, action);
    co_await call.answer_document(std::move(body), "application/octet-stream");
}

std::string listed_ancestry(const pb::ObjectVersion& version, const pb::BucketPairing& pairing) {
    pb::PairedVersion listed;
    *listed.mutable_ancestry() = ancestry_of(version, pairing.first_site());
    listed.set_has_lost(version.paired().has_lost());
    return base64url_encode(listed.SerializeAsString());
}

Task<std::string> rule_guarding_setting(Call& call) {
    if (call.bucket->settings.pairing().id() == 0 || !is_among("versioning object-lock", call.request.subresource()))
        co_return "";
    feed::Site site(call.store, {});  // The console also changes settings on nodes that run no jobs.
    co_return co_await feed::two_way_rule_of(site, call.bucket->settings.id());
}

void check_paired_settings(const std::string& rule, const pb::Bucket& changed) {
    if (rule.empty() || (changed.versioning() == pb::VERSIONING_ENABLED && !changed.object_lock())) return;
    fail({409, "InvalidBucketState"},
         str_cat("The two-way replication rule ", rule, " needs versioning, and cannot replicate object lock. Run ",
                 "`sandstore s3 replicate rm ", rule, "` first."));
}

}  // namespace sandstore::s3
