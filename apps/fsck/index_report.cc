#include "apps/fsck/index_report.h"

#include <algorithm>
#include <cstdio>

#include "actors/table/search_tables.h"
#include "client/table.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

IndexReport look_at_indices(const ClientOptions& options, bool drops_orphans) {
    IndexReport report;
    Client client(options);
    const Result<std::vector<pb::Group>> groups = Table::list(client);
    if (groups.code() == pb::STATUS_INVALID_ARGUMENT) return report;  // A release without tables.
    const auto is_of_search = [](const pb::Group& group) { return is_search_table(group.name()); };
    if (groups.code() == pb::STATUS_EACCES) {
        report.is_denied = true;
    } else if (!groups.ok()) {
        report.unchecked.push_back(str_cat("search indices were not checked: ", groups.text()));
    } else if (std::ranges::any_of(*groups, is_of_search)) {
        if (search_tools() != nullptr) return search_tools()->check_indices(options, drops_orphans);
        report.unchecked.push_back(str_cat("search indices were not checked: ", kBuiltWithoutSearch));
    }
    return report;
}

void print_indices(const IndexReport& report, size_t findings_max) {
    const size_t total = report.findings.size();
    for (size_t i = 0; i < std::min(total, findings_max); ++i) {
        const IndexFinding& finding = report.findings[i];
        std::puts(str_cat("shard ", finding.shard, " of index ", one_line(finding.index), ": ", finding.fault, " (",
                          one_line(finding.detail), "). ", finding.remedy, ".")
                      .c_str());
    }
    if (total > findings_max) std::puts(str_cat("and ", total - findings_max, " more; --json lists all").c_str());
    if (report.dropped_shards > 0) std::puts(str_cat(report.dropped_shards, " orphaned shards deleted").c_str());
    if (report.indices > 0 || total > 0) {
        std::puts(str_cat(report.shards, report.shards == 1 ? " shard of " : " shards of ", report.indices,
                          report.indices == 1 ? " index, " : " indices, ", total == 0 ? "no" : str_cat(total),
                          total == 1 ? " problem found" : " problems found",
                          report.unchecked.empty() ? "" : " in what was checked")
                      .c_str());
    }
    for (const std::string& why : report.unchecked) std::fprintf(stderr, "sandstore fsck: %s\n", one_line(why).c_str());
    if (report.is_denied) {
        std::fputs("sandstore fsck: search indices were not checked: permission denied; it takes cluster:Backup\n",
                   stderr);
    }
}

Json::Value json_of_indices(const IndexReport& report) {
    Json::Value json(Json::objectValue);
    json["checked"] = !report.is_denied;
    json["indices"] = Json::UInt64{report.indices};
    json["shards"] = Json::UInt64{report.shards};
    json["dropped_shards"] = Json::UInt64{report.dropped_shards};
    json["findings"] = Json::Value(Json::arrayValue);
    for (const IndexFinding& finding : report.findings) {
        Json::Value& line = json["findings"].append(Json::Value(Json::objectValue));
        line["fault"] = finding.fault;
        line["index"] = finding.index;
        line["shard"] = finding.shard;
        line["nodes"] = Json::Value(Json::arrayValue);
        for (const std::string& node : finding.nodes) line["nodes"].append(node);
        line["detail"] = finding.detail;
        line["remedy"] = finding.remedy;
    }
    json["unchecked"] = Json::Value(Json::arrayValue);
    for (const std::string& why : report.unchecked) json["unchecked"].append(why);
    return json;
}

}  // namespace sandstore
