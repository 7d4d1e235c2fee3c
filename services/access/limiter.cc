#include "services/access/limiter.h"

#include <algorithm>

#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr double kSecondUs = 1e6;
constexpr uint64_t kForgetEveryUs = 10'000'000;
constexpr double kInFlightWaitS = 0.005;
constexpr double kWaitMaxS = 60;
constexpr double kSliceS = 1.0 / 16;
constexpr double kPacedQueueMaxS = 10;
constexpr uint64_t kRoundingUs = 1'000;

constexpr uint64_t kFirstDelayUs = 31'250;
constexpr uint32_t kDoublingsMax = 5;
constexpr size_t kCountsMax = 4096;

// A limit for one user, source or API overrides the default for its kind. Null: there is neither.
const Directory::Record* limit_for(const Directory& directory, std::string_view kind, const std::string& name) {
    const Directory::Record* limit = directory.find("limits", name);
    return limit != nullptr ? limit : directory.find("limits", kind);
}

}  // namespace

void Limiter::Bucket::refill(uint64_t now_us) {
    const double seconds = static_cast<double>(now_us - as_of_us) / kSecondUs;
    requests = requests_per_s == 0 ? 0 : std::max(0.0, requests - seconds * requests_per_s);
    bytes = bytes_per_s == 0 ? 0 : std::max(0.0, bytes - seconds * bytes_per_s);
    as_of_us = now_us;
}

Limiter::Bucket& Limiter::bucket_for(const std::string& name, const Directory::Record& limit, uint64_t now_us) {
    Bucket& bucket = buckets_[name];
    bucket.refill(now_us);
    bucket.requests_per_s = limit.fields["requests"].asDouble();
    bucket.bytes_per_s = limit.fields["bytes"].asDouble();
    return bucket;
}

Limiter::Admission Limiter::admit(const Directory& directory, std::string_view user, std::string_view source,
                                  std::string_view api, uint64_t bytes, uint64_t now_us, bool ignores_byte_debt) {
    if (now_us >= forgotten_us_ + kForgetEveryUs) forget_full(now_us);
    Admission admission;
    const std::pair<std::string_view, std::string_view> subjects[] = {{"user", user}, {"source", source}, {"api", api}};
    for (const auto& [kind, who] : subjects) {
        std::string name = str_cat(kind, ":", who);
        const Directory::Record* limit = limit_for(directory, kind, name);
        if (limit == nullptr) continue;
        const Bucket& bucket = bucket_for(name, *limit, now_us);
        const uint64_t in_flight_max = limit->fields["in_flight"].asUInt64();
        double wait_s = in_flight_max != 0 && bucket.in_flight >= in_flight_max ? kInFlightWaitS : 0;
        if (bucket.requests_per_s != 0) wait_s = std::max(wait_s, (bucket.requests + 1) / bucket.requests_per_s - 1);
        if (bucket.bytes_per_s != 0 && !ignores_byte_debt) {
            const double queue_s = static_cast<double>(std::max(bucket.paced_until_us, now_us) - now_us) / kSecondUs;
            wait_s = std::max(wait_s, bucket.bytes / bucket.bytes_per_s - 1 - std::min(queue_s, kPacedQueueMaxS));
        }
        if (wait_s > 0)
            return {{}, std::move(name), static_cast<uint64_t>(std::min(wait_s, kWaitMaxS) * kSecondUs) + 1};
        admission.buckets.push_back(std::move(name));
    }
    for (const std::string& name : admission.buckets) {
        Bucket& bucket = buckets_.at(name);
        bucket.requests += 1;
        bucket.bytes += static_cast<double>(bytes);
        bucket.in_flight++;
    }
    return admission;
}

Limiter::Grant Limiter::pace(const Directory& directory, std::string_view user, std::string_view source,
                             std::string_view api, uint64_t bytes, uint64_t now_us) {
    Grant grant{bytes, 0};
    std::vector<Bucket*> limited;
    const std::pair<std::string_view, std::string_view> subjects[] = {{"user", user}, {"source", source}, {"api", api}};
    for (const auto& [kind, who] : subjects) {
        const std::string name = str_cat(kind, ":", who);
        const Directory::Record* limit = limit_for(directory, kind, name);
        if (limit == nullptr) continue;
        Bucket& bucket = bucket_for(name, *limit, now_us);
        if (bucket.bytes_per_s == 0) continue;
        grant.bytes = std::min(grant.bytes, static_cast<uint64_t>(std::max(1.0, bucket.bytes_per_s * kSliceS)));
        limited.push_back(&bucket);
    }
    for (Bucket* bucket : limited) {
        bucket->bytes += static_cast<double>(grant.bytes);
        const double wait_s = std::max(0.0, bucket->bytes / bucket->bytes_per_s - 1);
        const auto wait_us = static_cast<uint64_t>(wait_s * kSecondUs);
        bucket->paced_until_us = now_us + wait_us + kRoundingUs;
        grant.wait_us = std::max(grant.wait_us, wait_us);
    }
    return grant;
}

uint64_t Limiter::debt_us(const std::vector<std::string>& buckets, uint64_t now_us) {
    double debt_s = 0;
    for (const std::string& name : buckets) {
        Bucket& bucket = buckets_.at(name);
        bucket.refill(now_us);
        if (bucket.bytes_per_s != 0) debt_s = std::max(debt_s, bucket.bytes / bucket.bytes_per_s - 1);
    }
    return static_cast<uint64_t>(debt_s * kSecondUs);
}

void Limiter::finish(const std::vector<std::string>& buckets, uint64_t bytes) {
    for (const std::string& name : buckets) {
        Bucket& bucket = buckets_.at(name);
        bucket.bytes += static_cast<double>(bytes);
        bucket.in_flight--;
    }
}

void Limiter::forget_full(uint64_t now_us) {
    forgotten_us_ = now_us;
    for (auto& [name, bucket] : buckets_) bucket.refill(now_us);
    std::erase_if(buckets_, [](const auto& entry) {
        return entry.second.in_flight == 0 && entry.second.requests == 0 && entry.second.bytes == 0;
    });
}

uint64_t LoginFailures::note(const std::string& source, uint64_t now_us) {
    if (counts_.size() >= kCountsMax && !counts_.contains(source)) {
        // Whoever fills the table to be forgotten pushes out those who failed least.
        const auto weight = [now_us](const auto& entry) {
            return entry.second.until_us <= now_us ? 0 : entry.second.failures;
        };
        counts_.erase(std::ranges::min_element(counts_, {}, weight));
    }
    Count& known = counts_[source];
    known.failures = known.until_us <= now_us ? 1 : std::min(known.failures + 1, kDoublingsMax + 1);
    known.until_us = now_us + kForgottenAfterUs;
    return kFirstDelayUs << (known.failures - 1);
}

}  // namespace sandstore
