#include "services/search/tasks/scroll_reader.h"

#include "services/search/catalog/catalog.h"

namespace sandstore::search {
namespace {

constexpr int kScrollRetriesMax = 6;

// Walks the members or items of valid JSON that is compact but for its nested values. A page is not parsed as a whole,
// so that sources keep their bytes and need no tree.
class JsonSlices {
 public:
    explicit JsonSlices(std::string_view container) : rest_(container.substr(1)), has_keys_(container[0] == '{') {}

    bool next() {
        if (rest_.size() <= 1) return false;
        if (has_keys_) key = take();
        value = take();
        return true;
    }

    std::string_view key;  // With its quotes.
    std::string_view value;

 private:
    std::string_view take() {
        size_t at = 0;
        for (int depth = 0; depth > 0 || std::string_view(",:]}").find(rest_.at(at)) == rest_.npos; ++at) {
            const char letter = rest_.at(at);
            if (letter == '{' || letter == '[') ++depth;
            if (letter == '}' || letter == ']') --depth;
            if (letter != '"') continue;
            for (++at; rest_.at(at) != '"'; ++at) at += rest_[at] == '\\' ? 1 : 0;
        }
        const std::string_view taken = rest_.substr(0, at);
        rest_.remove_prefix(at + 1);
        return taken;
    }

    std::string_view rest_;
    bool has_keys_;
};

ScrolledHit scrolled_hit(std::string_view text) {
    ScrolledHit hit;
    for (JsonSlices member(text); member.next();) {
        if (member.key == R"("_source")") hit.document.source = member.value;
        if (member.key == R"("_index")") hit.index = Json::parse(member.value).text();
        if (member.key == R"("_id")") hit.document.id = Json::parse(member.value).text();
        if (member.key == R"("_routing")") hit.document.routing = Json::parse(member.value).text();
        if (member.key == R"("_version")") hit.document.version = Json::parse(member.value).as_int64("_version");
        if (member.key == R"("_seq_no")") hit.document.seq_no = Json::parse(member.value).as_int64("_seq_no");
    }
    return hit;
}

}  // namespace

std::vector<ScrolledHit> ScrollReader::read_page(std::string_view response) {
    std::vector<ScrolledHit> hits;
    const bool is_first = !id_;
    for (JsonSlices member(response); member.next();) {
        if (member.key == R"("_scroll_id")") {
            id_ = SearchId::decode(Json::parse(member.value).text(), PhaseRequest::Scope::kScroll);
            id_->is_first_page = false;  // So that repeating a request returns the same page.
        } else if (member.key == R"("_shards")") {
            Json shards = Json::parse(member.value);
            if (shards.get("failed").text() == "0") continue;
            failure_.emplace(503, "search_phase_execution_exception", "Partial shards failure");
            failure_->with("failed_shards", std::move(shards["failures"]));
        } else if (member.key == R"("hits")") {
            for (JsonSlices inner(member.value); inner.next();) {
                if (is_first && inner.key == R"("total")")
                    total_ = Json::parse(inner.value).get("value").as_int64("total");
                if (inner.key != R"("hits")") continue;
                for (JsonSlices item(inner.value); item.next();) hits.push_back(scrolled_hit(item.value));
            }
        }
    }
    hits_read_ += static_cast<int64_t>(hits.size());
    return hits;
}

Task<std::string> ScrollReader::fetch(SearchOptions options) {
    Call& call = task_.call();
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    std::vector<SearchTarget> targets;
    targets.reserve(shards_.size());
    for (const ChosenShard& shard : shards_) {
        const ShardAddress& address = shard.target.address;
        co_await call.reauthorize(Permission::kRead, address.index);
        if (!index_of_address(*metadata, address)) index_not_found(address.index);
        targets.push_back(shard.target);
    }
    if (id_) {
        const std::vector<ChosenShard> shards = shards_of_id(call, *metadata, *id_);
        Coordinator coordinator(*id_, std::move(options));
        co_return co_await run_rounds(call, &coordinator, shards);
    }
    options.allows_partial_results = false;  // The total must count all shards.
    std::optional<Coordinator> coordinator;
    const std::function<void()> prepare = [&] {
        coordinator.emplace(CheckedSearch(Json::parse(search_.text), options), std::move(targets), options);
    };
    co_await call.compute(search_.text.size(), prepare);
    co_return co_await run_rounds(call, &*coordinator, shards_);
}

Task<std::vector<ScrolledHit>> ScrollReader::next(int64_t keep_alive_ms) {
    Call& call = task_.call();
    SearchOptions options = search_options(call, SearchParameters({}));
    options.scroll_ms = keep_alive_ms;
    std::vector<ScrolledHit> hits;
    failure_.reset();
    try {
        const std::string response = co_await fetch(std::move(options));
        call.hold(response.size());
        const std::function<void()> read = [&] { hits = read_page(response); };
        co_await call.compute(response.size(), read);
    } catch (const Error& error) {
        if (!is_transient(error)) throw;
        failure_ = error;
    }
    if (!hits.empty() || is_done()) {
        failures_in_a_row_ = 0;
        co_return hits;
    }
    if (!failure_) fail(500, "illegal_state_exception", "the scroll ended after ", hits_read_, " of ", total_, " hits");
    if (failures_in_a_row_ == kScrollRetriesMax) throw Error(*failure_);
    ++retries_;
    const uint64_t delay_us = retry_delay_us(failures_in_a_row_++);
    co_await task_.pause(delay_us);
    co_return hits;
}

Task<> ScrollReader::close() {
    if (id_) co_await release_scroll(task_.call(), *id_);
}

}  // namespace sandstore::search
