#include "services/status/index_names.h"
#include "runtime/text/base64.h"

#include <string_view>

namespace sandstore {
namespace {

constexpr std::string_view kBeforeIndexUuid = " of index ";

void add_index_labels(pb::GroupsReport::Finding* finding, std::vector<std::string*>* texts) {
    for (pb::GroupsReport::Range& range : *finding->mutable_examples()) {
        if (mentions_index(range.table())) texts->push_back(range.mutable_table());
    }
}

}  // namespace

bool mentions_index(const std::string& text) {
    return text.find(kBeforeIndexUuid) != std::string::npos;
}

bool name_indices(const IndexNames& names, std::string* text) {
    bool knows_all = true;
    for (size_t at = 0; (at = text->find(kBeforeIndexUuid, at)) != std::string::npos;) {
        at += kBeforeIndexUuid.size();
        const auto name = names.find(text->substr(at, text->find_first_not_of(kBase64UrlAlphabet, at) - at));
        if (name == names.end()) {
            knows_all = false;
        } else {
            text->replace(at, name->first.size(), name->second);
        }
    }
    return knows_all;
}

std::vector<std::string*> texts_with_indices(pb::ClusterStatus* status) {
    std::vector<std::string*> texts;
    for (pb::NodeStatus& node : *status->mutable_nodes()) {
        for (pb::JobHealth& job : *node.mutable_failing_jobs()) {
            if (mentions_index(job.error())) texts.push_back(job.mutable_error());
        }
        if (!mentions_index(node.groups().replicas().not_ready())) continue;
        texts.push_back(node.mutable_groups()->mutable_replicas()->mutable_not_ready());
    }
    if (!status->has_groups()) return texts;
    pb::GroupsReport& report = *status->mutable_groups();
    for (pb::GroupsReport::Finding* finding :
         {report.mutable_unavailable(), report.mutable_refusing_writes(), report.mutable_under_replicated(),
          report.mutable_exposed(), report.mutable_single_copy(), report.mutable_not_on_standby()}) {
        add_index_labels(finding, &texts);
    }
    for (pb::NodeDemand& demand : *report.mutable_demands()) {
        if (mentions_index(demand.table())) texts.push_back(demand.mutable_table());
    }
    for (pb::GroupsReport::Node& node : *report.mutable_nodes()) {
        add_index_labels(node.mutable_needed(), &texts);
        add_index_labels(node.mutable_stuck(), &texts);
    }
    for (pb::GroupsReport::Node& host : *report.mutable_hosts()) add_index_labels(host.mutable_needed(), &texts);
    if (mentions_index(report.margin().weakest_by_drives()))
        texts.push_back(report.mutable_margin()->mutable_weakest_by_drives());
    if (mentions_index(report.margin().weakest_by_hosts()))
        texts.push_back(report.mutable_margin()->mutable_weakest_by_hosts());
    return texts;
}

}  // namespace sandstore
