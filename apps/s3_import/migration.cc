#include "apps/s3_import/migration.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <stdexcept>
#include <utility>

#include "apps/copy/interruption.h"
#include "apps/s3_import/comparison.h"
#include "apps/terminal/units.h"
#include "runtime/text.h"

namespace sandstore::s3_import {
namespace {

using State = TargetBucket::State;

constexpr int kCopyPassesMax = 10;
// One copies what is left, one finds nothing, and one is spare for a write that was still in progress.
constexpr int kSwitchPassesMax = 3;

std::string describe_survey(const Survey& survey) {
    std::string text = str_cat(survey.keys, " keys, ", survey.versions, " versions (", format_bytes(survey.bytes),
                               "), ", survey.markers, " delete markers");
    if (survey.locked != 0) str_append(&text, ", ", survey.locked, " versions with object lock");
    if (survey.hidden_keys != 0) str_append(&text, ", ", survey.hidden_keys, " keys that listings hide");
    return text;
}

uint64_t microseconds_since(std::chrono::steady_clock::time_point began) {
    return static_cast<uint64_t>((std::chrono::steady_clock::now() - began) / std::chrono::microseconds(1));
}

}  // namespace

Migration::Bucket::Bucket(s3::Endpoint& from, s3::Endpoint& to, const std::string& name, const ServerListing& server)
    : source({&from, name, ""}, server), target({&to, name, ""}, source.identity()) {}

Migration::Migration(s3::Endpoint& source, s3::Endpoint& target, MigrationOptions options)
    : source_(source),
      target_(target),
      options_(std::move(options)),
      cluster_(TargetCluster::read(target)),
      server_(list_source_buckets(source)) {
    if (!options_.drives.empty() && !server_.is_minio)
        throw std::runtime_error(
            str_cat("--from-drive needs MinIO as the source, and ", source.url(), " is not MinIO"));
    std::set<std::string> names(options_.buckets.begin(), options_.buckets.end());
    for (const auto& [name, identity] : server_.identities) {
        if (options_.buckets.empty()) names.insert(name);
    }
    if (names.empty()) throw std::runtime_error(source.url() + " has no buckets that this key may list");
    for (const std::string& name : names) {
        if (!server_.identities.contains(name))
            throw std::runtime_error(str_cat(source.url(), " has no bucket ", name));
        buckets_.emplace_back(source, target, name, server_);
    }
}

std::vector<Migration::Bucket*> Migration::unopened() {
    std::vector<Bucket*> found;
    for (Bucket& bucket : buckets_) {
        if (bucket.target.state() != State::kOpen) found.push_back(&bucket);
    }
    return found;
}

void Migration::read_settings(Bucket* bucket) const {
    bucket->settings = plan_settings(bucket->source, cluster_);
    const pb::Bucket& parsed = bucket->settings.parsed;
    bucket->source.set_features(parsed.versioning() != pb::VERSIONING_OFF, parsed.object_lock());
}

SurveyTerms Migration::survey_terms(const Bucket& bucket) const {
    return {bucket.source, bucket.settings, cluster_, options_.drives, options_.threads};
}

IdentityCopy Migration::read_identities() const {
    return {source_, server_.is_minio, options_.source_access_key, options_.cluster};
}

// --- The plan

Losses Migration::bucket_losses() {
    Losses losses;
    for (const Bucket* bucket : unopened()) {
        losses.add_all(bucket->last.survey.losses);
        losses.add(Loss::kEtags, bucket->source.name(), bucket->last.counts.changed_etags,
                   "copies have another ETag than their source, and were verified by reading it twice");
    }
    return losses;
}

// Returns whether all of it fits.
bool Migration::print_space() {
    uint64_t needed = 0, largest = 0;
    for (const Bucket* bucket : unopened()) {
        const uint64_t bytes = bucket->last.survey.bytes;
        const uint64_t missing = bytes - std::min(bytes, bucket->target.stored_bytes());
        needed += missing;
        largest = std::max(largest, missing);
    }
    print_line(str_cat("Space: ", format_bytes(needed),
                       " are left to copy, counted uncompressed. With its replicas or ",
                       "erasure coding, the cluster has free space for ", format_bytes(cluster_.free_bytes), "."));
    if (needed <= cluster_.free_bytes) return true;
    print_line(
        str_cat("That does not fit. The largest bucket needs ", format_bytes(largest),
                largest <= cluster_.free_bytes
                    ? ", so on shared drives you can move the buckets one at a time, and delete each at the source."
                    : ", which does not fit either."));
    return false;
}

void Migration::print_notes() {
    if (!server_.is_minio) return;
    if (options_.source_access_key != options_.target_access_key)
        print_line("note: MinIO's root key is not copied. Its clients and presigned URLs need the same root key here");
    for (const Bucket* bucket : unopened()) {
        if (!bucket->settings.documents.contains("policy")) continue;
        print_line(
            "note: bucket policies, with their Deny statements, apply to users too. In MinIO they apply only to "
            "anonymous requests");
        break;
    }
}

void Migration::print_next_step(const Losses& losses) const {
    const LossKinds missing = losses.not_among(options_.accepted);
    if (missing.empty()) return;
    print_line(str_cat("The switch needs --accept=", names_of(losses.not_among({})), "."));
}

void Migration::plan() {
    for (Bucket& bucket : buckets_) {
        if (bucket.target.state() == State::kOpen) {
            print_line(bucket.source.name() + ": already switched, so nothing more is copied");
            continue;
        }
        read_settings(&bucket);
        bucket.last.survey = survey_bucket(survey_terms(bucket), [](const std::string&, const History&) {});
        print_line(str_cat(bucket.source.name(), ": ", describe_survey(bucket.last.survey)));
    }
    fits_ = print_space();
    read_identities().plan(&identity_losses_);
    Losses losses = bucket_losses();
    losses.add_all(identity_losses_);
    losses.print(options_.accepted);
    print_notes();
    print_next_step(losses);
}

// --- Copying

Migration::Totals Migration::run_passes(int number, const std::vector<Bucket*>& buckets) {
    const auto began = std::chrono::steady_clock::now();
    in_parallel(buckets.size(), options_.threads, [&](size_t i) {
        read_settings(buckets[i]);
        buckets[i]->target.begin_run(buckets[i]->settings.parsed.dialect() == pb::DIALECT_MINIO);
        apply_settings_for_copy(buckets[i]->settings, buckets[i]->target);
    });
    Totals totals;
    std::string failed;
    for (Bucket* bucket : buckets) {
        bucket->last = run_pass(survey_terms(*bucket), bucket->target, options_.accepted.contains(Loss::kEncryption));
        const HistoryCounts& counts = bucket->last.counts;
        print_line(str_cat("Pass ", number, " of ", bucket->source.name(), ": ", counts.copied, " copied (",
                           format_bytes(counts.copied_bytes), "), ", counts.removed, " removed, ", counts.amended,
                           " amended, ", counts.unsettled, " still changing, in ",
                           format_duration(bucket->last.took_us)));
        totals.changes += counts.changes();
        if (bucket->last.has_failures) str_append(&failed, failed.empty() ? "" : ", ", bucket->source.name());
    }
    if (!failed.empty())
        throw std::runtime_error(
            str_cat("the keys named above were not copied, in ", failed, ". The buckets stay closed"));
    totals.took_us = microseconds_since(began);
    return totals;
}

void Migration::copy() {
    plan();
    if (unopened().empty()) return;
    if (bucket_losses().has(Loss::kEncryption) && !options_.accepted.contains(Loss::kEncryption)) {
        throw std::runtime_error(
            "nothing was copied, because encrypted data would be stored unencrypted. Start the nodes with "
            "--encryption-key-file, or use --accept=encryption");
    }
    if (!fits_) throw std::runtime_error("nothing was copied, because the cluster has too little free space");
    Totals last{.changes = UINT64_MAX};
    for (int number = 1; number <= kCopyPassesMax; ++number) {
        const uint64_t before = last.changes;
        last = run_passes(number, unopened());
        if (last.changes == 0 || last.changes > before / 2) break;  // Another pass would not have much less to do.
    }
    Losses losses = bucket_losses();
    losses.add_all(identity_losses_);
    losses.print(options_.accepted);
    print_line(str_cat("The last pass found ", last.changes, " changes. The buckets are closed to clients. Stop the ",
                       "writers and add --switch: the pause will take about ",
                       format_duration(last.changes == 0 ? last.took_us : 2 * last.took_us), ", at ",
                       format_duration(last.took_us), " for each pass."));
    print_next_step(losses);
}

// --- The switch

// Ends when each bucket has had a pass in which no step was sent, so that none can still be on its way.
void Migration::converge() {
    std::vector<Bucket*> changing = unopened();
    for (int number = 1; !changing.empty(); ++number) {
        if (number > kSwitchPassesMax) {
            const Bucket& first = *changing.front();
            throw std::runtime_error(
                str_cat("the source is still changing, so nothing was switched: ", first.source.name(), "/",
                        first.last.counts.example, ". Stop its writers and its lifecycle rules"));
        }
        run_passes(number, changing);
        std::erase_if(changing, [](const Bucket* bucket) { return bucket->last.counts.changes() == 0; });
    }
}

void Migration::switch_over() {
    const auto began = std::chrono::steady_clock::now();
    if (const std::vector<Bucket*> closed = unopened(); !closed.empty()) {
        converge();
        IdentityCopy identities = read_identities();
        Losses losses = bucket_losses();
        identities.plan(&losses);
        losses.print(options_.accepted);
        print_notes();
        if (const LossKinds missing = losses.not_among(options_.accepted); !missing.empty()) {
            throw std::runtime_error(str_cat("nothing was switched, because these losses are not accepted: ",
                                             names_of(missing), ". Remove their cause, or use --accept"));
        }
        for (const auto& [name, identity] : list_source_buckets(source_).identities) {
            if (options_.buckets.empty() && !server_.identities.contains(name))
                throw std::runtime_error(str_cat("nothing was switched, because the source has a new bucket ", name));
        }
        identities.apply();  // First, because a bucket policy is bound to the users that it names.
        in_parallel(closed.size(), options_.threads,
                    [&](size_t i) { apply_all_settings(closed[i]->settings, closed[i]->target.place()); });
        in_parallel(closed.size(), options_.threads,
                    [&](size_t i) { closed[i]->opened_us = closed[i]->target.open(); });
        print_line(str_cat("Opened ", closed.size(), " buckets after ", format_duration(microseconds_since(began)),
                           ". Clients can use ", target_.url(),
                           " now. Keep the source until the comparison has ended."));
    }
    compare();
}

// --- The comparison

void Migration::compare() {
    Differences differences(options_.accepted);
    for (Bucket& bucket : buckets_) {
        const std::string& name = bucket.source.name();
        if (bucket.target.state() == State::kAbsent) {
            differences.add(name, "the bucket is missing at the destination");
            continue;
        }
        const bool is_open = bucket.target.state() == State::kOpen;
        if (!is_open) print_line(str_cat("note: ", name, " is still closed, and gets most settings at the switch"));
        read_settings(&bucket);
        compare_bucket({source_, target_, name, bucket.settings, options_.drives, server_.is_minio, is_open,
                        options_.reads_back, bucket.opened_us, options_.threads},
                       &differences);
        bucket.source.check_identity();
    }
    if (unopened().size() < buckets_.size()) {
        Losses losses;
        if (const uint64_t missing = read_identities().plan(&losses); missing != 0)
            differences.add("identities", str_cat(missing, " users, groups, keys or policies are missing"));
        for (const Loss kind : losses.not_among({})) differences.add("identities", "some are not copied", {kind});
    }
    if (server_.is_minio && options_.drives.empty())
        print_line("note: keys that MinIO hides from its listings were not sought: use --from-drive");
    print_line(differences.summary());
    if (differences.unaccepted() != 0)
        throw std::runtime_error(str_cat(differences.unaccepted(), " differences are not accepted; keep the source"));
}

}  // namespace sandstore::s3_import
