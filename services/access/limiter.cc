#include "services/access/limiter.h"

#include <algorithm>

#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr double kSecondUs = 1e6;
constexpr uint64_t kForgetEveryUs = 10'000'000;
constexpr double kInFlightWaitS = 0.005;
constexpr double kWaitMaxS = 60;

constexpr uint64_t kFirstDelayUs = 31'250;
constexpr uint32_t kDoublingsMax = 5;
constexpr size_t kCountsMax = 4096;
constexpr size_t kKeyBytesNoted = 128;

std::string guess_of(const std::string& source, std::string_view access_key) {
    return str_cat(source, " ", access_key.substr(0, kKeyBytesNoted));
}

}  // namespace

void Limiter::Bucket::refill(uint64_t now_us) {
    const double seconds = static_cast<double>(now_us - as_of_us) / kSecondUs;
    requests = requests_per_s == 0 ? 0 : std::max(0.0, requests - seconds * requests_per_s);
    bytes = bytes_per_s == 0 ? 0 : std::max(0.0, bytes - seconds * bytes_per_s);
    as_of_us = now_us;
}

Limiter::Admission Limiter::admit(const Directory& directory, std::string_view user, std::string_view source,
                                  std::string_view api, uint64_t bytes, uint64_t now_us) {
    if (now_us >= forgotten_us_ + kForgetEveryUs) forget_full(now_us);
    Admission admission;
    const std::pair<std::string_view, std::string_view> subjects[] = {{"user", user}, {"source", source}, {"api", api}};
    for (const auto& [kind, who] : subjects) {
        std::string name = str_cat(kind, ":", who);
        const Directory::Record* limit = directory.find("limits", name);
        if (limit == nullptr) limit = directory.find("limits", kind);
        if (limit == nullptr) continue;
        Bucket& bucket = buckets_[name];
        bucket.refill(now_us);
        bucket.requests_per_s = limit->fields["requests"].asDouble();
        bucket.bytes_per_s = limit->fields["bytes"].asDouble();
        const uint64_t in_flight_max = limit->fields["in_flight"].asUInt64();
        double wait_s = in_flight_max != 0 && bucket.in_flight >= in_flight_max ? kInFlightWaitS : 0;
        if (bucket.requests_per_s != 0) wait_s = std::max(wait_s, (bucket.requests + 1) / bucket.requests_per_s - 1);
        if (bucket.bytes_per_s != 0) wait_s = std::max(wait_s, bucket.bytes / bucket.bytes_per_s - 1);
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

uint32_t LoginFailures::count(const std::string& name, uint64_t now_us) {
    if (counts_.size() >= kCountsMax && !counts_.contains(name)) {
        // Whoever fills the table to be forgotten pushes out those who failed least.
        const auto weight = [now_us](const auto& entry) {
            return entry.second.until_us <= now_us ? 0 : entry.second.failures;
        };
        counts_.erase(std::ranges::min_element(counts_, {}, weight));
    }
    Count& known = counts_[name];
    known.failures = known.until_us <= now_us ? 1 : std::min(known.failures + 1, kGuessesMax);
    known.until_us = now_us + kForgottenAfterUs;
    return known.failures;
}

uint64_t LoginFailures::note(const std::string& source, std::string_view access_key, uint64_t now_us) {
    // A bar is not prolonged: a client that keeps trying gets in once its key is good again.
    if (!access_key.empty() && !is_barred(source, access_key, now_us)) count(guess_of(source, access_key), now_us);
    return kFirstDelayUs << std::min(count(source, now_us) - 1, kDoublingsMax);
}

bool LoginFailures::is_barred(const std::string& source, std::string_view access_key, uint64_t now_us) const {
    const auto found = counts_.find(guess_of(source, access_key));
    return found != counts_.end() && found->second.failures >= kGuessesMax && now_us < found->second.until_us;
}

}  // namespace sandstore
