#include "services/search/indexer/file_analysis.h"

#include <algorithm>
#include <string>

#include "runtime/text.h"

namespace sandstore::search {
namespace {

struct FileAnalyzer {
    std::string_view name;
    std::string_view tokenizer;
    std::string_view earlier_settings;  // Below "index.analysis.".
};

// The standard analyzer would keep "annual_report.txt", "example.com" and "10234,4711" as one word each.
constexpr FileAnalyzer kFileAnalyzers[] = {
    {"default", "file_words", "{}"},
    {"file_name", "file_word_parts",
     R"({"analyzer.file_name.type": "pattern", "analyzer.file_name.pattern": "[^\\p{L}\\p{M}\\p{N}]+"})"},
    {"word_parts", "file_word_parts",
     R"({"analyzer.word_parts.tokenizer": "word_parts", "analyzer.word_parts.filter": ["lowercase"],
         "tokenizer.word_parts.type": "char_group",
         "tokenizer.word_parts.tokenize_on_chars": ["whitespace", "punctuation", "symbol"]})"},
};

// A space is inserted between the two groups of each.
constexpr std::string_view kNameBreaks[] = {R"((\p{Ll})(\p{Lu}))", R"((\p{Lu})(\p{Lu}\p{Ll}))", R"((\p{L})(\p{Nd}))",
                                            R"((\p{Nd})(\p{L}))"};

}  // namespace

void add_path_parts(Json* body) {
    Json& settings = (*body)["settings"];
    Json filters;
    for (const std::string_view pattern : kNameBreaks) {
        const std::string name = str_cat("name_break_", filters.items().size());
        const std::string prefix = "index.analysis.char_filter." + name;
        settings[prefix + ".type"] = "pattern_replace";
        settings[prefix + ".pattern"] = pattern;
        settings[prefix + ".replacement"] = "$1 $2";
        filters.push(name);
    }
    settings["index.analysis.analyzer.path_parts.char_filter"] = std::move(filters);
    settings["index.analysis.analyzer.path_parts.tokenizer"] = "file_word_parts";
    settings["index.analysis.analyzer.path_parts.filter"] = Json::array({"lowercase", "file_folding"});
    (*body)["mappings"]["properties"]["path"]["fields"]["parts"] =
        Json::object({{"type", "text"}, {"analyzer", "path_parts"}});
}

void add_file_analyzers(AnalysisVersion version, Json* settings) {
    for (const FileAnalyzer& analyzer : kFileAnalyzers) {
        const std::string prefix = str_cat("index.analysis.analyzer.", analyzer.name);
        // "default_search" counts as a part of "default", whose terms it must produce.
        const bool is_customized = std::ranges::any_of(settings->members(), [&](const Json::Member& setting) {
            return setting.key.starts_with(prefix) ||
                   setting.key.starts_with(str_cat("index.analysis.tokenizer.", analyzer.name, "."));
        });
        if (version >= AnalysisVersion::kFoldedAccents && !is_customized) {
            settings->add(prefix + ".tokenizer", analyzer.tokenizer);
            settings->add(prefix + ".filter", Json::array({"lowercase", "file_folding"}));
            continue;
        }
        const Json earlier = Json::parse(analyzer.earlier_settings);
        for (const auto& [key, value] : earlier.members()) {
            std::string name = "index.analysis." + key;
            if (settings->find(name) == nullptr) settings->add(std::move(name), value);
        }
    }
}

}  // namespace sandstore::search
