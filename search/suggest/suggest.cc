// Runs the suggesters on a shard, and merges the shards' answers.
#include "search/suggest/suggest.h"

#include <algorithm>
#include <map>

#include "search/analysis/unicode.h"
#include "search/base/error.h"
#include "search/mapping/mapping.h"
#include "search/suggest/suggesters.h"

namespace sandstore::search {
namespace {

std::vector<SuggestEntry> run_suggester(const Suggester& suggester, const ShardReader& reader,
                                        const QueryContext& context) {
    const Field* field = context.mapping->find(suggester.field);
    if (field == nullptr) illegal_argument("no mapping found for field [", suggester.field, "]");
    const Analyzer* analyzer = field->search_analyzer;
    if (analyzer == nullptr) analyzer = AnalyzerSet::built_in()->find("keyword");
    if (!suggester.analyzer.empty()) analyzer = context.mapping->analyzers().find(suggester.analyzer);
    if (analyzer == nullptr) illegal_argument("analyzer [", suggester.analyzer, "] doesn't exists");
    if (field->nested_scope != nullptr)
        unsupported("suggestions from the field [", field->path, "] of a nested object");
    const bool has_completions = field->type == FieldType::kCompletion;
    if (!suggester.is_completion) {
        if (has_completions) unsupported("the term suggester on the completion field [", field->path, "]");
        return suggest_terms(suggester, *field, *analyzer, reader, context.budget);
    }
    if (!has_completions) illegal_argument("Field [", suggester.field, "] is not a completion suggest field");
    if (suggester.is_regexp && suggester.text.size() > context.regexp_length_max) {
        illegal_argument("[regex] is longer than [index.max_regex_length], which is [", context.regexp_length_max, "]");
    }
    return {{suggester.text, 0, utf16_length(suggester.text),
             suggest_completions(suggester, *field, *analyzer, reader, context.budget)}};
}

// Adds one shard's entries to those of the shards before it.
void read_suggest_entries(const Suggester& suggester, bool is_first, ByteReader* in,
                          std::vector<SuggestEntry>* entries) {
    const size_t count = in->count();
    if (is_first) entries->resize(count);
    bool differs = count != entries->size();
    for (size_t i = 0; i < count && !differs; ++i) {
        SuggestEntry& entry = (*entries)[i];
        const std::string_view text = in->string();
        differs = !is_first && text != entry.text;
        entry.text = text;
        entry.offset = in->varint();
        entry.length = in->varint();
        for (size_t left = in->count(); left > 0; --left) {
            SuggestOption& option = entry.options.emplace_back();
            option.text = in->string();
            option.score = in->fixed<float>();
            option.frequency = in->varint();
            option.hit = in->string();
        }
    }
    if (differs) illegal_argument("suggestion [", suggester.name, "] is analyzed differently in the searched indices");
}

// Leaves one option per text: the best, with the sum of the frequencies.
void join_equal_options(std::vector<SuggestOption>* options) {
    std::map<std::string, size_t> places;
    for (SuggestOption& option : std::exchange(*options, {})) {
        const auto [place, is_new] = places.emplace(option.text, options->size());
        if (is_new) {
            options->push_back(std::move(option));
            continue;
        }
        SuggestOption& kept = (*options)[place->second];
        option.frequency = kept.frequency += option.frequency;
        if (option.score > kept.score) kept = std::move(option);
    }
}

Json render_suggest_option(const SuggestOption& option) {
    if (option.hit.empty())
        return Json::object({{"text", option.text}, {"score", option.score}, {"freq", option.frequency}});
    return Json::raw(str_cat("{\"text\":", Json(option.text).dump(), ",", std::string_view(option.hit).substr(1)));
}

}  // namespace

void keep_best_options(const Suggester& suggester, size_t size, std::vector<SuggestOption>* options) {
    std::stable_sort(options->begin(), options->end(), [&](const SuggestOption& a, const SuggestOption& b) {
        if (a.frequency != b.frequency && (suggester.sorts_by_frequency || a.score == b.score)) {
            return a.frequency > b.frequency;
        }
        return a.score != b.score ? a.score > b.score : a.text < b.text;
    });
    options->resize(std::min(options->size(), size));
}

std::string suggest_on_shard(std::span<const Suggester> suggesters, const ShardReader& reader,
                             const QueryContext& context, const std::function<std::string(DocId, float)>& render) {
    std::string bytes;
    ByteWriter out(&bytes);
    for (const Suggester& suggester : suggesters) {
        const std::vector<SuggestEntry> entries = run_suggester(suggester, reader, context);
        out.varint(entries.size());
        for (const SuggestEntry& entry : entries) {
            out.string(entry.text);
            out.varint(entry.offset);
            out.varint(entry.length);
            out.varint(entry.options.size());
            for (const SuggestOption& option : entry.options) {
                out.string(option.text);
                out.fixed(option.score);
                out.varint(option.frequency);
                out.string(suggester.is_completion ? render(option.document, option.score) : "");
            }
        }
    }
    return bytes;
}

Json merge_suggestions(std::span<const Suggester> suggesters, std::span<const std::string_view> answers,
                       bool has_typed_keys) {
    std::vector<ByteReader> readers(answers.begin(), answers.end());
    Json merged = Json::object();
    for (const Suggester& suggester : suggesters) {
        std::vector<SuggestEntry> entries;
        for (ByteReader& in : readers) read_suggest_entries(suggester, &in == readers.data(), &in, &entries);
        const std::string_view type = suggester.is_completion ? "completion#" : "term#";
        Json& list = merged.add(str_cat(has_typed_keys ? type : "", suggester.name), Json::array());
        for (SuggestEntry& entry : entries) {
            if (!suggester.is_completion || suggester.skips_duplicates) join_equal_options(&entry.options);
            keep_best_options(suggester, suggester.size, &entry.options);
            Json& item =
                list.push(Json::object({{"text", entry.text}, {"offset", entry.offset}, {"length", entry.length}}));
            Json& options = item.add("options", Json::array());
            for (const SuggestOption& option : entry.options) options.push(render_suggest_option(option));
        }
    }
    return merged;
}

}  // namespace sandstore::search
