// The problems that parts of this node have reported, until they end or their reports expire.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "messages/cluster.pb.h"

namespace sandstore {

class ReportedProblems {
 public:
    void note(const pb::ReportedProblem& problem, uint64_t now_us) {
        const std::pair key(problem.kind(), problem.subject());
        std::erase_if(reports_,
                      [&](const auto& entry) { return entry.first == key || entry.second.until_us <= now_us; });
        if (problem.lifetime_us() != 0 && reports_.size() < kReportsMax)
            reports_[key] = {problem, now_us + problem.lifetime_us()};
    }

    void add_to(pb::NodeStatus* line, uint64_t now_us) const {
        for (const auto& [key, report] : reports_) {
            if (now_us < report.until_us) *line->add_problems() = report.problem;
        }
    }

 private:
    static constexpr size_t kReportsMax = 16;
    struct Report {
        pb::ReportedProblem problem;
        uint64_t until_us = 0;
    };

    std::map<std::pair<pb::ReportedProblem::Kind, std::string>, Report> reports_;
};

}  // namespace sandstore
