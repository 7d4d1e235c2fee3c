#include "search/phases/script_sort.h"

#include <algorithm>
#include <cmath>
#include <map>

#include "search/base/values.h"

namespace sandstore::search {
namespace {

constexpr uint32_t kNoRank = UINT32_MAX;
constexpr uint64_t kSortedTextBytes = 128;  // Apart from its characters.
constexpr uint64_t kFailedSortValueWork = 256;

}  // namespace

void parse_script_sort(const Json& options, SortField* field) {
    for (const Json::Member& member : options.members()) {
        const std::string& key = member.key;
        if (key.starts_with("nested")) unsupported("[", key, "] in a sort by script");
        if (key == "script" || key == "type" || key == "order" || key == "mode") continue;
        fail(400, "x_content_parse_exception", "[_script] unknown field [", key, "]");
    }
    for (const char* name : {"script", "type"}) {
        if (options.find(name) == nullptr) illegal_argument("Required [", name, "]");
    }
    const std::string& type = options.get("type").as_string("type");
    field->sorts_strings = type == "string" || type == "STRING";
    if (!field->sorts_strings && type != "number" && type != "NUMBER") {
        fail(400, "x_content_parse_exception", "[_script] failed to parse field [type]: it is [number] or [string]");
    }
    field->script = Script::compile(options.get("script"),
                                    field->sorts_strings ? ScriptContext::kStringSort : ScriptContext::kNumberSort);
}

std::string ScriptSortValues::text(DocId doc) {
    ScriptRunner& runner = script_.at(doc);
    return runner.run([&](painless::Machine& machine) {
        const painless::Value result = runner.execute();
        machine.string_of(result);
        return machine.text_of(result);
    });
}

void ScriptSortValues::enter(const ShardSegment& segment) {
    if (segment_ == segment.reader.get()) return;
    script_.enter(*segment.reader);
    segment_ = segment.reader.get();
    if (!is_string_) return;
    budget_->release(std::exchange(reserved_bytes_, 0));
    const auto reserve = [&](uint64_t bytes) {
        budget_->reserve(bytes, "sorting by a script");
        reserved_bytes_ += bytes;
    };
    reserve(segment_->doc_count() * sizeof(uint32_t));
    ranks_.assign(segment_->doc_count(), kNoRank);
    texts_.clear();
    std::map<std::string, uint32_t> numbers;  // In the order of their first use.
    for (DocId doc = 0; doc < ranks_.size(); ++doc) {
        if (!segment.is_live(doc)) continue;
        try {
            const auto [entry, is_new] = numbers.emplace(text(doc), numbers.size());
            if (is_new) reserve(kSortedTextBytes + entry->first.size());
            ranks_[doc] = entry->second;
        } catch (const Error& error) {
            if (error.status != 400) throw;
            budget_->work(kFailedSortValueWork);  // It fails the search only if key() asks for this document.
        }
    }
    std::vector<uint32_t> ranks(numbers.size());
    while (!numbers.empty()) {
        auto entry = numbers.extract(numbers.begin());
        ranks[entry.mapped()] = texts_.size();
        texts_.push_back(std::move(entry.key()));
    }
    for (uint32_t& rank : ranks_) rank = rank == kNoRank ? rank : ranks[rank];
}

int64_t ScriptSortValues::key(DocId doc, float score) {
    if (is_string_) return ranks_[doc] == kNoRank ? key_of_text(text(doc)) : 2 * int64_t{ranks_[doc]} + 1;
    const double value = script_.at(doc).evaluate(score).real;
    return sortable_of(std::isnan(value) ? NAN : value);  // Java has one NaN, above all numbers.
}

int64_t ScriptSortValues::key_of_text(const std::string& text) const {
    const auto found = std::ranges::lower_bound(texts_, text);
    return 2 * (found - texts_.begin()) + (found != texts_.end() && *found == text ? 1 : 0);
}

}  // namespace sandstore::search
