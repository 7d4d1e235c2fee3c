#include "apps/fsck/chunk_check.h"

#include <algorithm>
#include <utility>

#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr size_t kFindingsMax = 10'000;  // In a report.

const pb::Status& status_of(const Message& answer) {
    return answer->has_query_result() ? answer->query_result().status() : answer->request_failed().status();
}

bool is_passing(const Message& answer) {
    switch (status_of(answer).code()) {
        case pb::STATUS_UNAVAILABLE:
        case pb::STATUS_NOT_LEADER:
        case pb::STATUS_RESOURCE_EXHAUSTED:
            return true;
        default:
            return false;
    }
}

// The id before: what is asked for comes behind it.
ChunkKey before(ChunkKey key) {
    return {key.term, key.number - 1};  // Numbers count from 1.
}

bool contains(std::span<const ChunkKey> sorted, ChunkKey key) {
    return sorted.empty() || std::ranges::binary_search(sorted, key);
}

}  // namespace

std::string_view name_of(ChunkFault fault) {
    static constexpr std::string_view kNames[kChunkFaults] = {"missing", "damaged", "short", "extra"};
    return kNames[static_cast<size_t>(fault)];
}

bool ChunkReport::any() const {
    return std::ranges::any_of(counts, [](uint64_t count) { return count > 0; });
}

ChunkReport ChunkCheck::run() {
    std::vector<ChunkFinding> found;
    bool read = read_totals();
    if (read) {
        const pb::QueryResult census = read_census();
        read = look_at_all(&found);
        if (read) report_.census = compare_census(census, walked_);
    }
    const uint64_t until_us = cluster_.now_us() + options_.settle_us;
    while (read && !found.empty() && cluster_.now_us() < until_us) {
        cluster_.pause(std::min(kAgainEveryUs, until_us - cluster_.now_us()));
        read = look_again(&found);
    }
    if (!read) found.clear();  // Nobody knows whether it would have stayed so.
    for (ChunkFinding& finding : found) settle(std::move(finding));
    return std::move(report_);
}

void ChunkCheck::settle(ChunkFinding finding) {
    report_.counts[static_cast<size_t>(finding.fault)]++;
    std::ranges::sort(finding.nodes);
    report_.nodes.insert(finding.nodes.begin(), finding.nodes.end());
    if (report_.findings.size() < kFindingsMax) report_.findings.push_back(std::move(finding));
}

// --- Asking

// What fails for a moment is asked again; the others' answers stand.
std::vector<Message> ChunkCheck::ask(std::vector<FsckCluster::Question> questions) {
    std::vector<FsckCluster::Question> asked;
    for (const auto& question : questions) asked.push_back({question.node, question.request.clone()});
    std::vector<Message> answers = cluster_.ask(std::move(asked));
    for (int tries = 1; tries < kTriesMax; ++tries) {
        std::vector<size_t> again;
        for (size_t i = 0; i < answers.size(); ++i) {
            if (is_passing(answers[i])) again.push_back(i);
        }
        if (again.empty()) break;
        cluster_.pause(kTryPauseUs);
        asked.clear();
        for (const size_t i : again) asked.push_back({questions[i].node, questions[i].request.clone()});
        std::vector<Message> newer = cluster_.ask(std::move(asked));
        for (size_t i = 0; i < again.size(); ++i) answers[again[i]] = std::move(newer[i]);
    }
    return answers;
}

// An answer that is none is noted as the problem.
Message ChunkCheck::ask_namespace(pb::Query query) {
    std::vector<FsckCluster::Question> questions;
    questions.push_back({"", message_of(std::move(query))});
    Message answer = std::move(ask(std::move(questions)).front());
    const pb::Status& status = status_of(answer);
    if (!answer->has_query_result() || status.code() != pb::STATUS_OK) {
        report_.problem = str_cat("the namespace cannot be read: ", status.message());
    }
    return answer;
}

bool ChunkCheck::read_totals() {
    pb::Query query;
    query.mutable_stat_file_system();
    const Message answer = ask_namespace(std::move(query));
    copies_ = answer->query_result().copies();
    total_ = answer->query_result().chunk_count();
    return report_.problem.empty();
}

// A failure only prevents the comparison.
pb::QueryResult ChunkCheck::read_census() {
    pb::Query query;
    query.mutable_chunks_of_node()->set_every_node(true);
    query.mutable_chunks_of_node()->mutable_census_after();
    query.mutable_chunks_of_node()->set_limit(1);  // An earlier release responds with chunks.
    std::vector<FsckCluster::Question> questions;
    questions.push_back({"", message_of(std::move(query))});
    return ask(std::move(questions)).front()->query_result();
}

// --- Looking

bool ChunkCheck::look_at_all(std::vector<ChunkFinding>* found) {
    Looked looked;
    do {
        const Range range{looked.last, kPageChunks, {}};
        looked = {};
        if (!look(range, &looked)) return false;
        report_.chunks += looked.chunks;
        if (options_.on_progress) options_.on_progress(report_.chunks, std::max(total_, report_.chunks));
        for (ChunkFinding& finding : looked.findings) {
            if (found->size() < kSuspectsMax) {
                found->push_back(std::move(finding));
            } else {
                together_.erase(finding.chunk);
                settle(std::move(finding));
            }
        }
    } while (!looked.at_end);
    return true;
}

// Only what is still out of order is left.
bool ChunkCheck::look_again(std::vector<ChunkFinding>* found) {
    std::vector<ChunkKey> suspects;
    for (const ChunkFinding& finding : *found) {
        suspects.push_back(finding.chunk);
        const std::vector<ChunkKey>& others = together_[finding.chunk];
        suspects.insert(suspects.end(), others.begin(), others.end());
    }
    together_.clear();
    std::ranges::sort(suspects);
    const auto [first, last] = std::ranges::unique(suspects);
    suspects.erase(first, last);
    std::vector<ChunkFinding> still;
    for (std::span<const ChunkKey> left = suspects; !left.empty();) {
        Looked looked;
        if (!look({before(left.front()), kAgainChunks, left}, &looked)) return false;
        std::ranges::move(looked.findings, std::back_inserter(still));
        const auto next = std::ranges::upper_bound(left, looked.last);
        left = looked.at_end ? std::span<const ChunkKey>() : left.subspan(static_cast<size_t>(next - left.begin()));
    }
    *found = std::move(still);
    return true;
}

bool ChunkCheck::look(const Range& range, Looked* looked) {
    pb::Query query;
    pb::ChunksOfNode& chunks = *query.mutable_chunks_of_node();
    chunks.set_every_node(true);
    *chunks.mutable_after() = id_of(range.after);
    chunks.set_limit(range.limit);
    Message answer = ask_namespace(std::move(query));
    if (!report_.problem.empty()) return false;
    pb::QueryResult& result = *answer->mutable_query_result();
    clock_us_ = result.clock_us();
    looked->at_end = !result.more();
    looked->last = key_of(result.last_chunk());
    if (!looked->at_end && looked->last <= range.after) {
        report_.problem = "the namespace cannot be read: pagination made no progress";
        return false;
    }
    if (range.only.empty()) walked_.add_page(result);
    Page page;
    for (pb::ChunkPlace& place : *result.mutable_chunks()) {
        const ChunkKey key = key_of(place.id());
        looked->chunks++;
        if (contains(range.only, key)) page[key].place = std::move(place);
    }
    ChunkKey until = looked->last;
    if (!range.only.empty() && (looked->at_end || range.only.back() < until)) until = range.only.back();
    read_lists(range, until, looked->at_end && range.only.empty(), &page, looked);
    for (const auto& [key, copies] : page) judge(key, page, looked);
    std::ranges::stable_sort(looked->findings, {}, &ChunkFinding::chunk);
    return true;
}

// Of all nodes at once, each as far as its list goes. One that does not answer is left out from then on.
void ChunkCheck::read_lists(const Range& range, ChunkKey until, bool at_end, Page* page, Looked* looked) {
    std::map<std::string, ChunkKey> open;
    for (const std::string& node : options_.nodes) {
        if (!report_.silent.contains(node)) open[node] = range.after;
    }
    while (!open.empty()) {
        std::vector<FsckCluster::Question> questions;
        for (const auto& [node, after] : open) {
            pb::ChunkList list;
            *list.mutable_after() = id_of(after);
            if (!at_end) *list.mutable_until() = id_of(until);
            list.set_limit(kPageChunks);
            questions.push_back({node, message_of(std::move(list))});
        }
        const std::vector<Message> answers = ask(std::move(questions));
        auto at = open.begin();
        for (const Message& answer : answers) {
            const std::string node = at->first;
            const pb::ChunkListReply& list = answer->chunk_list_reply();
            const ChunkKey last = list.chunks().empty() ? ChunkKey() : key_of(list.chunks().rbegin()->id());
            const bool odd = list.more() && last <= at->second;
            if (!answer->has_chunk_list_reply() || odd) {
                const std::string& why = status_of(answer).message();
                report_.silent[node] = odd || why.empty() ? "invalid response" : why;
                at = open.erase(at);
                continue;
            }
            std::vector<pb::ChunkStatus> strangers;
            take_list(node, list, range, page, &strangers);
            judge_strangers(node, strangers, looked);
            at->second = last;
            at = list.more() ? std::next(at) : open.erase(at);
        }
    }
}

void ChunkCheck::take_list(const std::string& node, const pb::ChunkListReply& list, const Range& range, Page* page,
                           std::vector<pb::ChunkStatus>* strangers) const {
    for (const pb::ChunkStatus& status : list.chunks()) {
        const ChunkKey key = key_of(status.id());
        const auto wanted = page->find(key);
        if (wanted != page->end()) {
            (status.damaged() ? wanted->second.damaged : wanted->second.intact).insert(node);
            if (std::ranges::count(wanted->second.place.replicas(), node) > 0) continue;
        }
        const bool is_old = status.allocated_at_us() < clock_us_ && clock_us_ - status.allocated_at_us() > kUploadUs;
        if (is_old && contains(range.only, key)) strangers->push_back(status);
    }
}

// The leader knows which of them are used elsewhere, and which are being deleted.
void ChunkCheck::judge_strangers(const std::string& node, const std::vector<pb::ChunkStatus>& strangers,
                                 Looked* looked) {
    for (size_t begin = 0; begin < strangers.size(); begin += kCandidatesMax) {
        const std::span some =
            std::span(strangers).subspan(begin).first(std::min<size_t>(kCandidatesMax, strangers.size() - begin));
        pb::Query query;
        query.mutable_chunks_of_node()->set_node_id(node);
        for (const pb::ChunkStatus& status : some) *query.mutable_chunks_of_node()->add_candidates() = status;
        const Message answer = ask_namespace(std::move(query));
        if (static_cast<size_t>(answer->query_result().verdicts_size()) != some.size()) return;
        for (size_t i = 0; i < some.size(); ++i) {
            const pb::ChunkVerdict verdict = answer->query_result().verdicts(static_cast<int>(i));
            if (verdict != pb::CHUNK_UNKNOWN && verdict != pb::CHUNK_ELSEWHERE) continue;
            looked->findings.push_back({key_of(some[i].id()), ChunkFault::kExtra, {node}});
        }
    }
}

// A part of a stripe is not lost while enough others are there. All parts are on one page.
bool ChunkCheck::is_computable(const pb::Stripe& stripe, const Page& page) const {
    uint32_t there = 0;
    ChunkKey key = key_of(stripe.first());
    for (int i = 0; i < stripe.parts_size(); ++i, ++key.number) {
        const auto part = page.find(key);
        if (part == page.end()) continue;
        const auto& nodes = part->second.place.replicas();
        const bool unknown =
            std::ranges::any_of(nodes, [&](const auto& node) { return report_.silent.contains(node); });
        there += !part->second.intact.empty() || unknown;
    }
    return there >= stripe.data();
}

// Of nodes that do not answer nothing is concluded.
void ChunkCheck::judge(ChunkKey key, const Page& page, Looked* looked) {
    const Copies& copies = page.at(key);
    std::vector<std::string> damaged;
    std::vector<std::string> lacking;
    size_t unknown = 0;
    for (const std::string& node : copies.place.replicas()) {
        if (copies.intact.contains(node)) continue;
        if (report_.silent.contains(node)) {
            unknown++;
        } else {
            (copies.damaged.contains(node) ? damaged : lacking).push_back(node);
        }
    }
    const pb::Stripe& stripe = copies.place.stripe();
    const auto find = [&](ChunkFault fault, std::vector<std::string> nodes) {
        looked->findings.push_back({key, fault, std::move(nodes)});
        for (int i = 0; i < stripe.parts_size(); ++i) {  // They are looked at together.
            together_[key].push_back({key.term, stripe.first().number() + static_cast<uint64_t>(i)});
        }
    };
    const bool lost = copies.intact.empty() && unknown == 0;
    if (lost && !(copies.place.has_stripe() && is_computable(stripe, page))) {
        damaged.insert(damaged.end(), lacking.begin(), lacking.end());
        return find(ChunkFault::kMissing, std::move(damaged));
    }
    if (!damaged.empty()) return find(ChunkFault::kDamaged, std::move(damaged));
    const size_t wanted = copies.place.copies() != 0 ? copies.place.copies() : copies_;
    const size_t there = copies.intact.size() + unknown;
    if (!lacking.empty() || there < std::min(wanted, options_.homes)) find(ChunkFault::kShort, std::move(lacking));
}

}  // namespace sandstore
