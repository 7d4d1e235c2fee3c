// sandstore index: attaches search indices to directories and bucket prefixes.
#include <gflags/gflags.h>

#include <chrono>
#include <cstdio>
#include <stdexcept>
#include <thread>

#include <algorithm>
#include "apps/common/client_flags.h"
#include "apps/common/subcommands.h"
#include "apps/search_command/commands.h"
#include "apps/search_command/search_endpoint.h"
#include "apps/terminal/table.h"
#include "apps/terminal/units.h"
#include "runtime/input_text.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "runtime/text/utf8.h"
#include "search/base/values.h"
#include "services/search/core/url.h"

DEFINE_uint32(index_shards, 1, "number of shards of the new index");
DEFINE_bool(index_semantic, false,
            "also find files by their meaning; their text is sent to the nodes' embeddings server");
DEFINE_string(index_exclude, "", "do not index these names or paths, comma separated: 'node_modules,*.log,/drafts'");
DEFINE_bool(index_send_secrets, false,
            "also send version-control folders and files such as .env to the embeddings and Tika servers");
DEFINE_bool(index_wait, false, "wait until every earlier change of the source is searchable");

namespace sandstore {
namespace {

const FlagRule kIndexShardsRule("index_shards", number_between(1, 1024));
constexpr auto kIndexPollPause = std::chrono::milliseconds(100);

std::string sources_path(const std::string& index) {
    return "/_sources/" + search::percent_encode(index);
}

// "/My Files/2026" becomes "my-files-2026".
std::string index_name_for(std::string_view source) {
    std::string name;
    for (const char letter : source.substr(source.starts_with("s3://") ? 5 : 0)) {
        const char lower = letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter - 'A' + 'a') : letter;
        if ((lower >= 'a' && lower <= 'z') || (lower >= '0' && lower <= '9')) {
            name += lower;
        } else if (!name.empty() && name.back() != '-') {
            name += '-';
        }
    }
    if (name.ends_with('-')) name.pop_back();
    return name.empty() ? "files" : name;
}

// Why the index does not catch up, as the rest of a sentence. Empty: it does.
std::string obstacle_of(const search::Json& source) {
    if (source.get("state") == "paused") return " is paused";
    if (source.get("state") == "failing") return " is failing: " + source.get("error").text();
    const std::string& error = source.get("semantic").get("error").text();
    return error.empty() ? "" : " cannot embed passages: " + error;
}

std::string semantic_status_of(const std::string& index, const search::Json& semantic) {
    std::string text = str_cat(index, ": semantic, model ", one_line(semantic.get("model").text()), " with ",
                               semantic.get("dimension").text(), " dimensions");
    for (const auto& [field, label] : {std::pair{"pending", "waiting for vectors"},
                                       {"truncated", "embedded only in their beginning"},
                                       {"partial", "with refused passages"}}) {
        if (semantic.get(field) != 0) str_append(&text, "; files ", label, ": ", semantic.get(field).text());
    }
    if (semantic.find("error") != nullptr) str_append(&text, "\n", index, ": ", one_line(semantic.get("error").text()));
    return text + "\n";
}

// Returns the list of sources. With --wait, that is the first one in which none lags behind the call.
search::Json await_sources(SearchEndpoint& endpoint, const std::string& indices) {
    const auto start = std::chrono::steady_clock::now();
    const auto patience = std::chrono::microseconds(client_options_from_flags().timeout_us);
    for (auto progressed = start;; std::this_thread::sleep_for(kIndexPollPause)) {
        const auto now = std::chrono::steady_clock::now();
        search::Json listed = endpoint.call("GET", sources_path(indices));
        bool is_behind = false;
        bool is_stuck = false;
        for (const search::Json& source : listed.get("sources").items()) {
            const search::Json& semantic = source.get("semantic");
            const search::Json& lag = (semantic.is_null() ? source : semantic).get("lag_ms");
            if (!lag.is_null() && std::chrono::milliseconds(lag.as_int64("lag_ms")) < now - start) continue;
            is_behind = true;
            const std::string obstacle = obstacle_of(source);
            if (obstacle.empty()) continue;
            is_stuck = true;
            if (now < progressed + patience) continue;
            throw std::runtime_error(one_line(str_cat("index ", source.get("index").text(), obstacle)));
        }
        if (!is_behind || !FLAGS_index_wait) return listed;
        if (!is_stuck) progressed = now;
    }
}

void print_sources(const search::Json& listed) {
    if (FLAGS_json) {
        std::fputs(listed.dump(true).c_str(), stdout);
        return;
    }
    std::vector<std::vector<std::string>> rows = {{"INDEX", "SOURCE", "STATE", "LAG", "DOCUMENTS", "UNREAD", "NODE"}};
    std::string errors;
    for (const search::Json& source : listed.get("sources").items()) {
        std::vector<std::string>& row = rows.emplace_back();
        for (const char* field : {"index", "source", "state", "lag_ms", "documents", "unread", "node"})
            row.push_back(source.get(field).is_null() ? "-" : one_line(source.get(field).text()));
        if (row[3] != "-") row[3] = format_duration(source.get("lag_ms").as_int64("lag_ms") * 1000);
        if (source.find("error") != nullptr)
            str_append(&errors, row[0], ": ", one_line(source.get("error").text()), "\n");
        if (const search::Json* patterns = source.find("exclude"))
            str_append(&errors, row[0], ": excludes ", one_line(patterns->dump()), "\n");
        if (const search::Json* semantic = source.find("semantic")) errors += semantic_status_of(row[0], *semantic);
    }
    print_table(rows, {"LAG", "DOCUMENTS", "UNREAD"});
    std::fputs(errors.c_str(), stdout);
}

int index_attach(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "index attach",
        .summary = "Create a search index that follows a directory or a bucket prefix.",
        .usage = "sandstore index attach /DIRECTORY|s3://BUCKET[/PREFIX] [INDEX] [flags]",
        .groups = {{"Index",
                    {"shards=index_shards", "semantic=index_semantic", "exclude=index_exclude",
                     "send_secrets=index_send_secrets", "wait=index_wait", "json"}},
                   search_endpoint_flags()},
        .positionals_min = 1,
        .positionals_max = 2,
        .positionals_name = "SOURCE",
        .notes = "Without INDEX, the index is named after the source. Repeating the command changes nothing.",
        .command_line_only = {"shards", "semantic", "exclude", "send_secrets", "wait"},
    };
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::string& source = parsed.positionals[0];
    const std::string index = parsed.positionals.size() > 1 ? parsed.positionals[1] : index_name_for(source);
    if (!source.starts_with('/') && !source.starts_with("s3://"))
        return usage_error(spec, "the first argument must be an absolute path or s3://BUCKET[/PREFIX]");
    if (!is_utf8(source)) return usage_error(spec, "the source must be UTF-8");
    if (index.empty()) return usage_error(spec, "INDEX is empty");
    if (std::count_if(argv, argv + argc, [](std::string_view word) { return word.starts_with("--exclude"); }) > 1)
        return usage_error(spec, "give --exclude once, with commas between its patterns");
    search::Json body;
    for (const std::string& pattern : search::split_list(FLAGS_index_exclude))
        body["exclude"].push(trim_blanks(pattern));
    if (FLAGS_index_send_secrets) body.add("send_secrets", true);
    if (source.starts_with('/')) {
        body.add("directory", source);
    } else {
        const size_t slash = std::min(source.find('/', 5), source.size());
        body.add("bucket", source.substr(5, slash - 5));
        body.add("prefix", source.substr(std::min(slash + 1, source.size())));
    }
    if (FLAGS_index_semantic) body.add("semantic", true);
    body["settings"].add("number_of_shards", FLAGS_index_shards);
    SearchEndpoint endpoint;
    const search::Json response = endpoint.call("PUT", sources_path(index), body);
    if (!FLAGS_json) {
        std::printf("index %s %s attached to %s\n", index.c_str(),
                    response.get("created") == true ? "is now" : "is already",
                    one_line(response.get("source").text()).c_str());
        std::fflush(stdout);
    }
    if (FLAGS_index_semantic && response.find("withheld") != nullptr) {
        std::fputs(
            "Version-control folders and the usual files of secrets, such as .env and *.pem, are not sent to the "
            "embeddings server, and are found only by their words. --send-secrets sends them too.\n",
            stderr);
    }
    if (FLAGS_index_wait || FLAGS_json) print_sources(await_sources(endpoint, index));
    return 0;
}

int index_status(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "index status",
        .summary = "Show the state and the lag of the attached indices that you may read.",
        .usage = "sandstore index status [INDEX] [flags]",
        .groups = {{"Output", {"wait=index_wait", "json"}}, search_endpoint_flags()},
        .positionals_max = 1,
        .positionals_name = "INDEX",
        .notes =
            "Every change that is older than the lag is searchable.\n"
            "UNREAD counts the files that were not fully read; `sandstore search --unread` lists them.",
        .command_line_only = {"wait"},
    };
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    SearchEndpoint endpoint;
    const std::string index = parsed.positionals.empty() ? "" : parsed.positionals[0];
    const search::Json listed = await_sources(endpoint, index);
    if (!index.empty() && listed.get("sources").items().empty())
        throw std::runtime_error(str_cat(one_line(index), " is not attached to a directory or bucket"));
    print_sources(listed);
    return 0;
}

int index_detach(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "index detach",
        .summary = "Delete an attached index. Its files or objects are not changed.",
        .usage = "sandstore index detach INDEX [flags]",
        .groups = {search_endpoint_flags()},
        .positionals_min = 1,
        .positionals_max = 1,
        .positionals_name = "INDEX",
    };
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    SearchEndpoint().call("DELETE", sources_path(parsed.positionals[0]));
    return 0;
}

constexpr Command kIndexCommands[] = {
    {"attach", index_attach, "create an index that follows a directory or bucket prefix", "attach SOURCE [INDEX]"},
    {"status", index_status, "show the state and the lag of attached indices", "status [INDEX]"},
    {"detach", index_detach, "delete an attached index", "detach INDEX"},
};

}  // namespace

int index_command(int argc, char** argv) {
    constexpr CommandFamily kFamily = {"index", "make files and objects searchable.", "[flags]",
                                       "`sandstore search WORDS` searches the attached indices. Run\n"
                                       "`sandstore index COMMAND --help` for details."};
    return run_subcommand(kFamily, kIndexCommands, argc, argv);
}

}  // namespace sandstore
