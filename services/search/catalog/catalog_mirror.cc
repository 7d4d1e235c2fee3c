#include "services/search/catalog/catalog_mirror.h"

#include <algorithm>

#include "actors/table/search_tables.h"
#include "services/search/catalog/catalog_errors.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kProgressCheckUs = 100'000;
constexpr int kFullReadsMax = 5;  // In one round.

Message rows_query(const std::string& from, const std::string& to) {
    Message query;
    pb::KeyRange& range = *query->mutable_query()->mutable_read_rows()->mutable_range();
    range.set_from(from);
    range.set_to(to);
    return query;
}

Message history_query(uint64_t after_version) {
    Message query;
    query->mutable_query()->mutable_watch_rows()->set_after_version(after_version);
    return query;
}

std::string_view head_of(const CatalogRows& rows) {
    const auto head = rows.find(kCatalogHeadKey);
    return head == rows.end() ? std::string_view() : *head->second;
}

}  // namespace

Task<> CatalogMirror::run_job(std::function<void()> job) const {
    if (options_.run_job) {
        co_await options_.run_job(std::move(job));
    } else {
        job();
    }
}

// --- Readers

Task<CatalogPointer> CatalogMirror::read(bool may_be_stale) {
    const Awaited<std::optional<Error>> outcome;
    next_readers_.push_back({may_be_stale, outcome.callback()});
    if (!is_refreshing_) refresher_.emplace(keep_refreshing());
    if (!is_watching_) watchdog_.emplace(watch_progress());
    std::optional<Error> failure = co_await outcome;
    if (!failure) co_return state_;
    if (!may_be_stale || failure->status == 500) throw std::move(*failure);
    stale_read_us_ = router_.now_us();
    if (has_loaded_) co_return state_;
    co_return co_await read_any_replica(std::move(*failure));
}

Task<> CatalogMirror::keep_refreshing() {
    is_refreshing_ = true;
    // During an outage, a request need not wait out the whole patience again.
    if (failed_us_ == 0 || router_.now_us() > failed_us_ + options_.read_patience_us) progress_us_ = router_.now_us();
    while (!next_readers_.empty()) {
        current_readers_ = std::exchange(next_readers_, {});
        std::optional<Error> failure;
        try {
            co_await refresh();
        } catch (const cluster::Error& error) {
            failure = catalog_error(error);
        } catch (const Error& error) {
            failure = error;
        }
        is_decoding_ = false;
        failed_us_ = failure ? router_.now_us() : 0;
        for (const Reader& reader : std::exchange(current_readers_, {})) reader.resume(failure);
    }
    is_refreshing_ = false;
}

// One timer serves all readers. Time spent waiting for a worker does not count, because the table has answered.
Task<> CatalogMirror::watch_progress() {
    is_watching_ = true;
    while (is_refreshing_) {
        co_await router_.world().sleep(kProgressCheckUs);
        if (is_decoding_ || router_.now_us() < progress_us_ + options_.read_patience_us) continue;
        // The last copy may lack acknowledged changes, so a mere election is no reason to use it.
        const bool expects_leader =
            options_.waits_for_elections && router_.reaches_majority_of_table(kSearchCatalogTable);
        if (expects_leader && router_.now_us() < progress_us_ + cluster::kElectionWaitUs) continue;
        std::vector<Reader> impatient;
        for (std::vector<Reader>* readers : {&current_readers_, &next_readers_}) {
            for (Reader& reader : std::exchange(*readers, {})) {
                (reader.may_be_stale ? impatient : *readers).push_back(std::move(reader));
            }
        }
        const Error failure = catalog_error(cluster::Error(cluster::kUnavailable, "timeout"));
        for (const Reader& reader : impatient) reader.resume(failure);
    }
    is_watching_ = false;
}

// For a node that started after the majority was lost.
Task<CatalogPointer> CatalogMirror::read_any_replica(Error failure) {
    if (stale_state_) co_return stale_state_;
    cluster::Reading reading;
    reading.level = pb::CONSISTENCY_ONE;
    const auto copy = std::make_shared<Copy>();
    try {
        *copy = co_await read_all(&reading);
    } catch (const cluster::Error&) {
        throw Error(failure);
    }
    if (copy->rows.empty()) throw Error(failure);  // A replica that has just started may have applied nothing yet.
    const auto state = std::make_shared<CatalogState>();
    const auto decode = [copy, state] {
        std::set<std::string> keys;
        for (const auto& row : copy->rows) keys.insert(row.first);
        *state = with_rows({}, copy->rows, keys);
    };
    co_await run_job(decode);
    if (!has_loaded_) stale_state_ = state;
    co_return state;
}

// --- One round

// A missing table gives an empty result.
Task<pb::QueryResult> CatalogMirror::ask(Message query, cluster::Reading* reading) {
    pb::QueryResult result;
    try {
        Message reply = co_await router_.ask_table(kSearchCatalogTable, kCatalogHeadKey, std::move(query), reading);
        result = std::move(*reply->mutable_query_result());
    } catch (const cluster::Error& error) {
        if (error.code != cluster::kNoSuchTable) throw;
    }
    if (reading == nullptr) progress_us_ = router_.now_us();
    co_return result;
}

Task<> CatalogMirror::refresh() {
    const pb::QueryResult result = co_await ask(rows_query(kCatalogHeadKey, std::string(kCatalogHeadKey) + '\0'));
    const pb::RowsRead& latest = result.rows();
    const std::string_view head = latest.rows().empty() ? std::string_view() : latest.rows(0).value();
    if (latest.version() != copy_.version || head != head_of(copy_.rows)) {
        bool has_followed = false;
        if (copy_.head_version != 0 && latest.version() > copy_.version) {
            has_followed = co_await follow_history(copy_, latest.version(), undecoded_);
        }
        if (!has_followed) replace_copy(co_await read_all(nullptr));
    }
    if (!undecoded_.empty()) co_await decode_changes();
    has_loaded_ = true;
    stale_state_ = nullptr;
}

// Returns false if the table cannot continue `copy`. If that has a head, the history is read from the change that wrote
// it, which proves that the table is still the same one.
Task<bool> CatalogMirror::follow_history(Copy& copy, uint64_t until_version, std::set<std::string>& changed) {
    bool is_same_table = copy.head_version == 0;
    uint64_t after = is_same_table ? copy.version : copy.head_version - 1;
    while (after < until_version) {
        pb::QueryResult result = co_await ask(history_query(after));
        pb::RowChanges& history = *result.mutable_row_changes();
        if (history.lost() || history.version() <= after) co_return false;
        const uint64_t known_version = copy.version;
        for (pb::RowChanges::Change& change : *history.mutable_changes()) {
            pb::TableRow& row = *change.mutable_row();
            if (row.version() <= known_version) {
                is_same_table = is_same_table || (row.key() == kCatalogHeadKey && row.value() == head_of(copy.rows));
                continue;
            }
            if (!is_same_table) co_return false;
            changed.insert(row.key());
            copy.version = row.version();
            if (row.key() == kCatalogHeadKey) copy.head_version = change.removed() ? 0 : row.version();
            if (change.removed()) {
                copy.rows.erase(row.key());
            } else {
                copy.rows[row.key()] = std::make_shared<std::string>(std::move(*row.mutable_value()));
            }
        }
        after = history.version();
    }
    co_return copy.version >= until_version;
}

// The pages may be of different versions. Replaying the history since the first one makes them consistent.
Task<CatalogMirror::Copy> CatalogMirror::read_all(cluster::Reading* reading) {
    for (int attempt = 0; attempt < kFullReadsMax; ++attempt) {
        Copy copy;
        uint64_t last_version = 0;
        uint64_t head_version = 0;
        for (std::string from;;) {
            pb::QueryResult result = co_await ask(rows_query(from, ""), reading);
            pb::RowsRead& page = *result.mutable_rows();
            if (from.empty()) copy.version = page.version();
            last_version = page.version();
            for (pb::TableRow& row : *page.mutable_rows()) {
                if (row.key() == kCatalogHeadKey) head_version = row.version();
                copy.rows[row.key()] = std::make_shared<std::string>(std::move(*row.mutable_value()));
                from = row.key() + '\0';
            }
            if (!page.more()) break;
        }
        bool is_consistent = last_version == copy.version;
        if (last_version > copy.version && reading == nullptr) {
            std::set<std::string> changed;
            is_consistent = co_await follow_history(copy, last_version, changed);
        }
        if (copy.head_version == 0) copy.head_version = head_version;
        if (is_consistent) co_return copy;
    }
    cluster::fail(cluster::kOverloaded, "the search catalog changes faster than this node can read it; try again");
}

void CatalogMirror::replace_copy(Copy fresh) {
    for (const auto& row : copy_.rows) {
        if (!fresh.rows.contains(row.first)) undecoded_.insert(row.first);
    }
    for (auto& [key, value] : fresh.rows) {
        const auto old = copy_.rows.find(key);
        if (old != copy_.rows.end() && *old->second == *value) {
            value = old->second;  // The definitions share it.
        } else {
            undecoded_.insert(key);
        }
    }
    copy_ = std::move(fresh);
}

Task<> CatalogMirror::decode_changes() {
    const auto next = std::make_shared<CatalogState>();
    const auto decode = [next, before = state_, rows = copy_.rows, changed = undecoded_] {
        *next = with_rows(*before, rows, changed);
    };
    is_decoding_ = true;
    co_await run_job(decode);
    progress_us_ = router_.now_us();
    next->metadata.version = copy_.version;
    state_ = next;
    undecoded_.clear();
}

void CatalogMirror::unload_idle_mappings() {
    std::shared_ptr<CatalogState> next;
    for (const auto& entry : state_->metadata.indices()) {
        if (!entry.second->is_mapping_idle()) continue;
        if (!next) next = std::make_shared<CatalogState>(*state_);
        auto unloaded = std::make_shared<IndexDefinition>(*entry.second);
        unloaded->unload_mapping();
        next->metadata.put(std::move(unloaded));
    }
    if (next) state_ = std::move(next);
}

}  // namespace sandstore::search
