// sandstore search: finds files and objects in the attached indices.
#include <gflags/gflags.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <set>
#include <span>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "apps/common/client_flags.h"
#include "apps/search_command/commands.h"
#include "apps/search_command/search_endpoint.h"
#include "apps/terminal/terminal.h"
#include "apps/terminal/units.h"
#include "runtime/input_text.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "search/analysis/unicode.h"
#include "search/base/values.h"
#include "services/search/core/url.h"
#include "services/search/indexer/plain_text.h"

DEFINE_string(search_index, "",
              "indices to search, separated by commas; empty: all attached indices that you may read");
DEFINE_uint32(search_limit, 10, "maximum number of hits to print");
DEFINE_string(search_path, "", "search only this file, or below this directory or s3://BUCKET[/PREFIX]");
DEFINE_string(search_type, "", "search only files with these extensions, comma separated: pdf,docx");
DEFINE_string(search_since, "",
              "search only files modified at or after this time (UTC): 2026-03-01, yesterday or now-7d");
DEFINE_string(search_before, "", "search only files modified before this time");
DEFINE_bool(search_words, false, "find only exact matches: no other forms of the words, and nothing by meaning");
DEFINE_bool(search_unread, false, "list the files that were not fully read, in place of a search");
DEFINE_bool(search_paths_only, false, "print only the path of each hit");

namespace sandstore {
namespace {

const FlagRule kSearchLimitRule("search_limit", number_between(1, 1000));

constexpr int64_t kNotableLagMs = 10'000;
// Unicode reserves these two for a program's own use, so that no text has them.
constexpr std::string_view kMatchStart = "\uFDD0";
constexpr std::string_view kMatchEnd = "\uFDD1";

using ExplainedStatus = std::pair<std::string_view, std::string_view>;
constexpr ExplainedStatus kUnreadReasons[] = {
    {"binary",
     "binary (on the nodes, PDF needs poppler-utils, scans need tesseract-ocr, and .doc, .xls and .ppt need "
     "--search-tika-url)"},
    {"truncated", "too long, so only the beginning is indexed"},
    {"undecodable", "in an undeclared or unsupported encoding, or with invalid bytes; convert to UTF-8"},
    {"pending", "waiting for text extraction"},
    {"unparsable", "damaged or password-protected"},
    {"partial", "with an attachment, a scanned page or another part that is damaged or has no reader"},
    {"scan", "an image, or with scanned pages; install tesseract-ocr on the nodes and restart them"},
    {"ocr_pending", "waiting for text recognition (OCR)"},
    {"illegible", "an image, or with a scanned page, in which OCR has found no text"},
    {"damaged_page", "with a damaged page"},
    {"attached_pdf", "with an attached PDF; install poppler-utils on the nodes and restart them"},
    {"limit", "too large for a reader's time or memory; it is read again when --memory-limit changes"},
    {"too_large", "too large for text extraction: over 32 MiB, or beyond a reader's time or memory"},
    {"no_text", "without extractable text"},
    {"encrypted", "encrypted with a customer's key"},
    {"unreadable", "unreadable for now"},
    {"rejected", "rejected by the index's analyzer"},
    {"withheld", "withheld from the Tika server as possible secrets"},
};
constexpr ExplainedStatus kUnembeddedReasons[] = {
    {"pending", "waiting for the embeddings server"},
    {"truncated", "too long, so only the beginning is embedded"},
    {"partial", "the embeddings server refuses some passages"},
    {"withheld", "withheld from the embeddings server as possible secrets"},
};

void print_search_notice(const std::string& text) {
    std::fprintf(stderr, "sandstore search: %s\n", one_line(text).c_str());
}

std::string_view reason_for(std::string_view status, std::span<const ExplainedStatus> reasons) {
    const auto found = std::ranges::find(reasons, status, &ExplainedStatus::first);
    return found == reasons.end() ? status : found->second;
}

// Says how many files may be missing from the hits, and why.
void report_unsearched_files(const search::Json& response) {
    const char* bound = response.get("counts_relation") == "gte" ? "at least " : "";
    for (const auto& [status, count] : response.get("unembedded").members()) {
        print_search_notice(str_cat(bound, count.text(), count == 1 ? " file is" : " files are",
                                    " not fully searchable by meaning: ", reason_for(status, kUnembeddedReasons)));
    }
    const char* reasons =
        response.find("unread_reasons") != nullptr ? "unread_reasons" : "unread";  // Release 0.6 has only the second.
    for (const auto& [status, count] : response.get(reasons).members()) {
        print_search_notice(str_cat(bound, count.text(), count == 1 ? " file was" : " files were",
                                    " not fully read: ", reason_for(status, kUnreadReasons)));
    }
    if (!response.get("unread").members().empty() && !FLAGS_search_unread)
        print_search_notice("`sandstore search --unread` lists the files that were not fully read");
    if (response.get("incomplete") == true)
        print_search_notice(
            "too many permissions had to be checked, so hits may be missing; narrow the search with --path");
}

// Null if there are none.
search::Json filters_from_flags() {
    search::Json filters;
    if (!FLAGS_search_path.empty()) filters.add("path", FLAGS_search_path);
    for (const std::string& type : search::split_list(FLAGS_search_type)) filters["types"].push(trim_blanks(type));
    if (!FLAGS_search_since.empty()) filters.add("since", FLAGS_search_since);
    if (!FLAGS_search_before.empty()) filters.add("before", FLAGS_search_before);
    return filters;
}

// Keeps one hit of each mailbox, and asks for further pages, so that its messages displace no files from the list.
void keep_distinct_paths(SearchEndpoint& endpoint, const std::string& route, search::Json body, search::Json* hits) {
    constexpr size_t kPathPageHits = 1000;
    constexpr size_t kPathHitsMax = 10'000;  // The server's limit on `from` plus `size`.
    std::set<std::pair<std::string, std::string>> seen;
    search::Json kept = search::Json::array();
    size_t from = 0;
    for (size_t size = FLAGS_search_limit;; size = std::min(kPathPageHits, kPathHitsMax - from)) {
        if (from != 0) {
            body["from"] = from;
            body["size"] = size;
            *hits = endpoint.call("POST", route, body).get("hits");
        }
        const std::vector<search::Json>& page = hits->get("hits").items();
        for (size_t at = 0; at < page.size() && kept.items().size() < FLAGS_search_limit; ++at, ++from) {
            const search::Json& source = page[at].get("_source");
            const bool is_new = seen.emplace(source.get("bucket").text(), source.get("path").text()).second;
            if (is_new || page[at].find("message") == nullptr) kept.push(page[at]);
        }
        if (page.size() < size || kept.items().size() == FLAGS_search_limit || from == kPathHitsMax) break;
    }
    search::Json& total = (*hits)["total"]["value"];
    total = total.as_int64("total") - static_cast<int64_t>(from - kept.items().size());
    (*hits)["hits"] = std::move(kept);
}

// The response has only `sources` if the node is of an earlier release.
search::Json search_attached_files(SearchEndpoint& endpoint, const std::string& words) {
    search::Json body = filters_from_flags();
    body.add(FLAGS_search_unread ? "unread" : "query", FLAGS_search_unread ? search::Json(true) : search::Json(words));
    body.add("size", FLAGS_search_limit);
    body.add("words_only", FLAGS_search_words);
    body.add("snippets", !FLAGS_search_paths_only);
    if (!FLAGS_json) body.add("marks", search::Json::array({kMatchStart, kMatchEnd}));
    const std::string indices = search::percent_encode(FLAGS_search_index);
    try {
        const std::string route = str_cat(indices.empty() ? "" : "/", indices, "/_file_search");
        search::Json response = endpoint.call("POST", route, body);
        if (FLAGS_search_paths_only && !FLAGS_json && response.find("hits") != nullptr)
            keep_distinct_paths(endpoint, route, std::move(body), &response["hits"]);
        return response;
    } catch (const UnknownRoute&) {
        print_search_notice("searched by words only: the node runs an earlier release");
        return endpoint.call("GET", "/_sources/" + indices);
    }
}

// Returns the `hits` of an ordinary search, which any index and any release can answer.
search::Json search_documents(SearchEndpoint& endpoint, const std::string& words,
                              const std::vector<std::string>& attached) {
    if (!filters_from_flags().is_null() || FLAGS_search_unread)
        throw std::runtime_error(
            "--unread, --path, --type, --since and --before need attached indices on upgraded nodes");
    search::Json body = search::Json::parse(R"({"track_total_hits": true,
        "_source": ["type", "bucket", "path", "path_encoded", "size", "modified"],
        "query": {"simple_query_string": {"default_operator": "and", "lenient": true}},
        "highlight": {"fragment_size": 120, "number_of_fragments": 3, "order": "score", "fields": {"*": {}}}})");
    body.add("size", FLAGS_search_limit);
    body["query"]["simple_query_string"].add("query", words);
    search::Json& highlight = body["highlight"];
    highlight.add("pre_tags", search::Json::array({FLAGS_json ? "<em>" : kMatchStart}));
    highlight.add("post_tags", search::Json::array({FLAGS_json ? "</em>" : kMatchEnd}));
    if (FLAGS_json) highlight.add("encoder", "html");
    if (FLAGS_search_paths_only) body.erase("highlight");
    std::string indices = FLAGS_search_index;  // As it is, so that the filters of its aliases apply.
    if (indices.empty()) {
        for (const std::string& name : attached) str_append(&indices, indices.empty() ? "" : ",", name);
    }
    const std::string path =
        str_cat("/", search::percent_encode(indices),
                "/_search?allow_partial_search_results=false&ignore_unavailable=", attached.empty() ? "false" : "true");
    return endpoint.call("POST", path, body).get("hits");
}

std::string location_of_hit(const search::Json& hit, bool is_attached) {
    const search::Json& source = hit.get("_source");
    if (!is_attached) return str_cat(hit.get("_index").text(), "/", hit.get("_id").text());
    if (source.get("type") == "file") return source.get("path").text();
    return str_cat("s3://", source.get("bucket").text(), "/", source.get("path").text());
}

// One line, in which no file's content can control the terminal.
std::string snippet_line(std::string_view fragment, bool has_colors) {
    std::string line;
    std::string plain;
    const auto flush = [&](std::string_view mark) { str_append(&line, one_line(std::exchange(plain, "")), mark); };
    for (bool is_after_space = true; !fragment.empty();) {
        // Each character of a word in a script without spaces is a match of its own.
        if (fragment.starts_with(kMatchEnd) && fragment.substr(kMatchEnd.size()).starts_with(kMatchStart)) {
            fragment.remove_prefix(kMatchEnd.size() + kMatchStart.size());
            continue;
        }
        const bool starts = fragment.starts_with(kMatchStart);
        if (starts || fragment.starts_with(kMatchEnd)) {
            flush(!has_colors ? "**" : starts ? "\033[1;31m" : "\033[0m");
            fragment.remove_prefix(kMatchStart.size());
            continue;
        }
        const bool is_space = fragment[0] == ' ' || (fragment[0] >= '\t' && fragment[0] <= '\r');
        if (!std::exchange(is_after_space, is_space) || !is_space) plain += is_space ? ' ' : fragment[0];
        fragment.remove_prefix(1);
    }
    if (plain.ends_with(' ')) plain.pop_back();
    flush("");
    return line;
}

void print_hit(const search::Json& hit, bool is_attached) {
    const bool has_colors = isatty(STDOUT_FILENO) == 1 && terminal_has_colors() && !FLAGS_search_paths_only;
    std::string text = one_line(location_of_hit(hit, is_attached));
    if (has_colors) text = str_cat("\033[1m", text, "\033[0m");
    if (is_attached && !FLAGS_search_paths_only) {
        const search::Json& source = hit.get("_source");
        str_append(&text, "  (", format_bytes(source.get("size").as_int64("size")), ", ",
                   source.get("modified").text().substr(0, 10), hit.get("match") == "similar" ? ", similar)" : ")");
        if (const search::Json* message = hit.find("message")) {
            str_append(&text, "\n    ",
                       one_line(str_cat("message \"", message->get("subject").text(), "\" from ",
                                        message->get("from").text(), ", ", message->get("date").text())));
        }
        if (const search::Json* status = FLAGS_search_unread ? source.find("content_status") : nullptr) {
            const search::Json* listed = hit.find("unread_reasons");
            for (const std::string& reason : (listed != nullptr ? listed : status)->as_strings("reasons"))
                str_append(&text, "\n    ", one_line(reason_for(reason, kUnreadReasons)));
        }
    }
    if (const search::Json* passage = FLAGS_search_paths_only ? nullptr : hit.find("passage"))
        str_append(&text, "\n    passage: ", snippet_line(passage->get("text").text(), has_colors));
    for (const auto& [field, fragments] : hit.get("highlight").members()) {
        if (is_attached && field == "content.parts" && hit.get("highlight").find("content") != nullptr) continue;
        std::string label = one_line(field) + ": ";
        if (is_attached && field.starts_with("content")) label.clear();
        if (is_attached && field == "tags.text") label = "tag: ";
        for (const search::Json& fragment : fragments.items())
            str_append(&text, "\n    ", label, snippet_line(fragment.text(), has_colors));
    }
    std::puts(text.c_str());
}

// Returns the names of the listed sources' indices, and warns of each that is not up to date. Appends to `outdated` a
// notice for each that has an earlier analysis.
std::vector<std::string> attached_indices(const search::Json& listed, std::string* outdated) {
    std::vector<std::string> names;
    for (const search::Json& source : listed.get("sources").items()) {
        const std::string& name = source.get("index").text();
        const std::string& state = source.get("state").text();
        const search::Json& lag = source.get("lag_ms");
        if (state != "following") {
            std::fprintf(stderr, "sandstore search: index %s is in the state \"%s\", so hits may be missing\n",
                         name.c_str(), state.c_str());
        } else if (lag.is_number() && lag.as_int64("lag_ms") > kNotableLagMs) {
            std::fprintf(stderr, "sandstore search: index %s lags by %s, so hits may be missing\n", name.c_str(),
                         format_duration(lag.as_int64("lag_ms") * 1000).c_str());
        }
        if (source.get("analysis_version") == 1 || source.get("analysis_version") == 2) {
            str_append(outdated, "sandstore search: index ", name, " predates feature level 14, so it needs exact ",
                       "accents and misses words in Asian scripts; at that level, detach it and attach it again\n");
        }
        names.push_back(name);
    }
    return names;
}

}  // namespace

int search_command(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "search",
        .summary = "Find files and objects by their content, names and tags.",
        .usage = "sandstore search WORDS... [flags]",
        .groups = {{"Search",
                    {"index=search_index", "limit=search_limit", "paths_only=search_paths_only", "words=search_words",
                     "unread=search_unread", "json"}},
                   {"Filters", {"path=search_path", "type=search_type", "since=search_since", "before=search_before"}},
                   search_endpoint_flags()},
        .positionals_min = 0,
        .positionals_max = SIZE_MAX,
        .positionals_name = "WORDS",
        .letters = {{'l', "paths_only"}, {'n', "limit"}},
        .notes =
            "A hit has all the words. Also: '\"a phrase\"', 'this OR that', 'this -that', 'prefix*', '*part*', "
            "'fuzzy~1'.\n"
            "Files with other forms of the words, such as plurals, follow the exact matches.\n"
            "In a semantic index, a query without these operators also finds similar files, after the exact matches.\n"
            "`sandstore index attach` makes a directory or bucket searchable.\n"
            "Exit status: 0 there are hits, 1 there are none or the search failed, 2 usage error.",
        .command_line_only = {"index", "limit", "paths_only", "words", "unread", "path", "type", "since", "before"},
    };
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    std::string words;
    for (const std::string& word : parsed.positionals) str_append(&words, words.empty() ? "" : " ", word);
    words = search::extract_text(words, false).value_or("");  // In the form in which files are indexed.
    if (FLAGS_search_unread && !parsed.positionals.empty()) return usage_error(spec, "--unread takes no WORDS");
    if (!FLAGS_search_unread && words.find_first_not_of(" \t\r\n") == words.npos)
        return usage_error(spec, parsed.positionals.empty() ? "WORDS is missing" : "WORDS is empty");
    SearchEndpoint endpoint;
    std::string outdated;
    const search::Json response = search_attached_files(endpoint, words);
    const std::vector<std::string> attached = attached_indices(response, &outdated);
    if (attached.empty() && FLAGS_search_index.empty()) {
        throw std::runtime_error(str_cat("there is no attached index ",
                                         FLAGS_search_path.empty() ? "" : "for this --path ",
                                         "that you may read; see `sandstore index attach --help`"));
    }
    if (const search::Json* error = response.find("meaning_error"))
        print_search_notice("searched by words only: " + error->text());
    const bool has_all_hits = response.find("hits") != nullptr && response.find("not_attached") == nullptr;
    const search::Json found = has_all_hits ? response.get("hits") : search_documents(endpoint, words, attached);
    const auto& hits = found.get("hits").items();
    const int64_t total = found.get("total").get("value").as_int64("total");
    if (FLAGS_json) {
        std::fputs(found.dump(true).c_str(), stdout);
    } else {
        for (const search::Json& hit : hits) print_hit(hit, std::ranges::count(attached, hit.get("_index").text()) > 0);
        std::fflush(stdout);
        if (hits.empty()) std::fputs("sandstore search: no hits\n", stderr);
        if (!hits.empty() && hits[0].get("match") == "similar")
            print_search_notice("no exact match; these files are only similar");
        if (total > std::ssize(hits) && !hits.empty() && hits.back().get("match") != "similar") {
            const char* bound = found.get("total").get("relation") == "gte" ? "at least " : "";
            std::fputs(str_cat(hits.size(), " of ", bound, total, " hits; --limit prints more\n").c_str(), stderr);
        }
    }
    if (hits.empty() || !search::is_all_ascii(words)) std::fputs(outdated.c_str(), stderr);
    report_unsearched_files(response);
    return hits.empty() ? 1 : 0;
}

}  // namespace sandstore
