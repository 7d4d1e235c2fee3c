#include "apps/s3_import/losses.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdio>
#include <stdexcept>

#include "runtime/one_line.h"
#include "runtime/text.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3_import {
namespace {

// In the order of Loss.
constexpr std::array<std::string_view, 16> kLossNames = {
    "acls",     "encryption",    "etags", "expiry", "hidden",   "kms",     "notifications", "replication",
    "settings", "skipped-users", "sse-c", "tiers",  "unlisted", "uploads", "users",         "veeam"};
static_assert(kLossNames.size() == static_cast<size_t>(Loss::kVeeam) + 1);

constexpr size_t kNamedBucketsMax = 5;

}  // namespace

std::string_view name_of(Loss kind) {
    return kLossNames.at(static_cast<size_t>(kind));
}

LossKinds parse_loss_kinds(std::string_view list) {
    LossKinds kinds;
    for (const std::string_view name : s3::list_in(list, ",")) {
        const auto found = std::ranges::find(kLossNames, name);
        if (found == kLossNames.end()) {
            std::string known;
            for (const std::string_view each : kLossNames) str_append(&known, known.empty() ? "" : ", ", each);
            throw std::invalid_argument(str_cat("--accept: '", name, "' is no kind of loss; the kinds are ", known));
        }
        kinds.insert(static_cast<Loss>(found - kLossNames.begin()));
    }
    return kinds;
}

std::string names_of(const LossKinds& kinds) {
    std::string text;
    for (const Loss kind : kinds) str_append(&text, text.empty() ? "" : ",", name_of(kind));
    return text;
}

void Losses::add(Loss kind, const std::string& bucket, uint64_t count, std::string what) {
    if (count == 0) return;
    Tally& tally = tallies_[{kind, std::move(what)}];
    tally.count += count;
    if (!bucket.empty()) tally.buckets.insert(bucket);
}

void Losses::add_all(const Losses& others) {
    for (const auto& [key, other] : others.tallies_) {
        Tally& tally = tallies_[key];
        tally.count += other.count;
        tally.buckets.insert(other.buckets.begin(), other.buckets.end());
    }
}

bool Losses::has(Loss kind) const {
    return not_among({}).contains(kind);
}

LossKinds Losses::not_among(const LossKinds& accepted) const {
    LossKinds kinds;
    for (const auto& [key, tally] : tallies_) {
        if (!accepted.contains(key.first)) kinds.insert(key.first);
    }
    return kinds;
}

void Losses::print(const LossKinds& accepted) const {
    for (const auto& [key, tally] : tallies_) {
        std::string line = str_cat(accepted.contains(key.first) ? "accepted loss " : "loss ", name_of(key.first), ": ",
                                   tally.count, " ", key.second);
        size_t named = 0;
        for (const std::string& bucket : tally.buckets) {
            if (named++ < kNamedBucketsMax) str_append(&line, named == 1 ? " (in " : ", ", bucket);
        }
        if (named > kNamedBucketsMax) str_append(&line, " and ", named - kNamedBucketsMax, " more");
        print_line(named == 0 ? line : line + ")");
    }
}

void print_line(std::string_view line) {
    std::puts(one_line(line).c_str());
    std::fflush(stdout);
}

}  // namespace sandstore::s3_import
