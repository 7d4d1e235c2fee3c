#include "apps/demo/demo_search.h"

#include <gflags/gflags.h>

#include <algorithm>

#include "apps/common/modules.h"
#include "apps/demo/demo_ports.h"
#include "runtime/flags.h"
#include "runtime/text.h"
#include "runtime/text/percent.h"

DEFINE_uint32(
    search_port, 9200,
    "search API port of the first node; the others use the following ports; if not set, busy ports are skipped");

namespace sandstore {
namespace {

const FlagRule kSearchPortRule("search_port", number_between(1, 65'535 - 9));

}  // namespace

std::string DemoSearch::choose_ports(size_t nodes, const std::vector<uint32_t>& taken) {
    if (search_module().open_search == nullptr) {
        return flag_source("search_port") == "command line" ? "--search-port needs SEARCH=on; this build has off" : "";
    }
    const auto is_taken = [&taken](uint32_t port) {
        return std::ranges::count(taken, port) > 0 || !port_is_free(port);
    };
    for (uint32_t port = FLAGS_search_port; ports_.size() < nodes; ++port) {
        if (!is_taken(port)) {
            ports_.push_back(port);
        } else if (flag_source("search_port") != "default") {
            return str_cat("port ", port, " for the search API of node-", ports_.size() + 1,
                           " is in use; choose other ports with --search-port");
        }
    }
    return "";
}

std::vector<std::string> DemoSearch::flags_of(size_t node) const {
    if (ports_.empty()) return {};
    return {str_cat("--search-listen=127.0.0.1:", ports_[node])};
}

std::string DemoSearch::settings(const DemoUser* user) const {
    if (ports_.empty()) return "";
    const std::string start = user == nullptr ? "http://"
                                              : str_cat("https://", percent_encode(user->access_key, "-_"), ":",
                                                        percent_encode(user->secret, "-_"), "@");
    return str_cat("export OPENSEARCH_URL='", start, "127.0.0.1:", ports_[0], "'\n");
}

std::string DemoSearch::about(bool is_secure) const {
    if (ports_.empty()) return "";
    const std::string url = str_cat(is_secure ? "https" : "http", "://127.0.0.1:", ports_[0]);
    std::string text = str_cat("\nSearch (OpenSearch API) at ", url, ", on port");
    for (const uint32_t port : ports_) str_append(&text, " ", port);
    const std::string curl = is_secure ? R"(  curl --cacert "$SANDSTORE_TLS_CA" "$OPENSEARCH_URL)" : "  curl \"" + url;
    return str_cat(text, ":\n", curl,
                   R"(/books/_doc/1?refresh" -H 'Content-Type: application/json' -d '{"title": "Dune"}')", "\n", curl,
                   "/books/_search?q=dune\"\n");
}

}  // namespace sandstore
