#include "services/oidc/metadata_cache.h"

#include "net/sleep.h"
#include "runtime/json/strict_json.h"
#include "runtime/message_of.h"
#include "services/access/provider_record.h"

namespace sandstore::oidc {
namespace {

constexpr uint64_t kMetadataFreshUs = 600'000'000;
constexpr uint64_t kKeySearchPauseUs = 60'000'000;
constexpr uint64_t kFetchRetryUs = 3'000'000;
constexpr uint64_t kOutageReportUs = 40'000'000;  // Longer than a pause and a fetch.
constexpr uint64_t kOutageLogPauseUs = 60'000'000;
constexpr size_t kFetchWaitersMax = 4096;

std::string source_of(const Json::Value& provider) {
    Json::Value source;
    source.append(discovery_url_of(provider));
    for (const char* field : {"issuer", "jwks", "jwks_url", "ca", "token_file", "allow_http", "disabled"})
        source.append(provider[field]);
    return json_line(source);
}

void log_fetch_failure(Dispatcher& dispatcher, const std::string& name, const std::string& failure) {
    dispatcher.logger().write(LogLevel::kWarning, dispatcher.wall_us(), "access",
                              "Cannot fetch the keys of an identity provider",
                              {{"provider", name}, {"error", failure}});
}

}  // namespace

bool MetadataCache::is_current(const std::string& name, const Entry& entry) const {
    const Directory::Record* record = identities_.directory().find("providers", name);
    return record != nullptr && source_of(record->fields) == entry.source;
}

Task<std::shared_ptr<const MetadataCache::Entry>> MetadataCache::get(std::string name, Json::Value provider,
                                                                     const Jwt* token) {
    if (!entries_.contains(name) || entries_[name]->source != source_of(provider)) {
        std::erase_if(entries_, [this](const auto& each) { return !is_current(each.first, *each.second); });
        Entry& added = *(entries_[name] = std::make_shared<Entry>());
        added.source = source_of(provider);
        added.metadata.issuer = provider.get("issuer", "").asString();
        added.metadata.keys = KeySet(provider.get("jwks", Json::Value()));
    }
    const std::shared_ptr<Entry> entry = entries_[name];
    const uint64_t now_us = dispatcher_.now_us();
    const KeySet& keys = entry->metadata.keys;
    const bool is_stale = now_us >= entry->fresh_until_us;
    const bool lacks_key =
        token != nullptr && !(token->key_id.empty() ? keys.verifies(*token) : keys.has_key(token->key_id));
    if (!is_stale && !lacks_key) co_return entry;
    if (!entry->is_fetching && (is_stale || now_us >= entry->next_search_us)) {
        if (!is_stale) entry->next_search_us = now_us + kKeySearchPauseUs;
        entry->is_fetching = true;
        fetches_.remove_if(std::mem_fn(&Task<>::is_done));
        fetches_.push_back(fetch(name, provider, entry));
    }
    if (entry->is_fetching && !entry->is_failing && entry->waiters.size() < kFetchWaitersMax) {
        const Awaited<bool> fetched;
        entry->waiters.emplace_back(fetched.callback());
        co_await fetched;
    }
    co_return entry;
}

Task<> MetadataCache::fetch(std::string name, Json::Value provider, std::shared_ptr<Entry> entry) {
    uint64_t next_log_us = 0;
    while (true) {
        std::string failure;
        try {
            entry->metadata = co_await fetch_metadata(outside_, provider);
            entry->fresh_until_us = dispatcher_.now_us() + kMetadataFreshUs;
        } catch (const std::runtime_error& error) {
            failure = error.what();
        }
        entry->is_fetching = entry->is_failing = !failure.empty();
        report(name, entry->is_failing);
        if (entry->is_failing && dispatcher_.now_us() >= next_log_us) {
            next_log_us = dispatcher_.now_us() + kOutageLogPauseUs;
            log_fetch_failure(dispatcher_, name, failure);
        }
        for (const auto& resume : std::exchange(entry->waiters, {})) resume(true);
        if (failure.empty()) co_return;
        identities_.renew(0, [](bool) {});  // An idle node would not notice that the provider was removed.
        co_await sleep_on(loop_, kFetchRetryUs);
        if (!is_current(name, *entry)) break;
    }
    entry->is_fetching = entry->is_failing = false;
    report(name, false);
}

void MetadataCache::report(const std::string& name, bool is_failing) {
    pb::ReportedProblem problem;
    problem.set_kind(pb::ReportedProblem::PROVIDER_UNREACHABLE);
    problem.set_subject(name);
    problem.set_lifetime_us(is_failing ? kOutageReportUs : 0);
    dispatcher_.send(pb::ACTOR_STATUS, message_of(std::move(problem)));
}

}  // namespace sandstore::oidc
