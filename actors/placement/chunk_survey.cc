#include "actors/placement/chunk_survey.h"

#include <algorithm>
#include <utility>

#include "actors/chunk/chunk_checks.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {

void ChunkSurvey::ask(Question question, const std::string& node, IdRanges::Range ids, Context& context) {
    Search& search = searches_.emplace_back();
    search.finding.question = question;
    search.finding.node = node;
    search.ids = ids;
    search.from = ids.first;
    ask_pages(searches_.size() - 1, context);
}

void ChunkSurvey::ask_pages(size_t search, Context& context) {
    Search& at = searches_.at(search);
    const std::string& node = at.finding.node;
    const bool is_coarse = at.level == DigestLevel::kCoarse;
    // An empty name stands for all chunks.
    const auto ask_namespace = [&](const std::string& name, bool is_of_held) {
        pb::Query query;
        query.set_minimum_index(read_index_);
        pb::ChunksOfNode& chunks = *query.mutable_chunks_of_node();
        chunks.set_every_node(name.empty());
        chunks.set_node_id(name);
        *chunks.mutable_after() = id_of(at.from);
        chunks.set_only_digests(true);
        chunks.set_digests(!is_coarse);
        chunks.set_coarse_digests(is_coarse);
        queries_.emplace_back(Asked{search, is_of_held}, std::move(query));
        if (queries_.size() == 1) send_first_query(context);
    };
    at.wanted.reset();
    at.held.reset();
    ask_namespace(at.finding.question == Question::kLacksPlaces ? "" : node, false);
    if (at.finding.question == Question::kLacksPlaces) return ask_namespace(node, true);
    if (at.finding.question == Question::kHasPlaces) {
        at.held = pb::ChunkDigests();
        return;
    }
    pb::ChunkList list;
    *list.mutable_after() = id_of(at.from);
    list.set_digests(true);
    list.set_coarse(is_coarse);
    const Address chunks(node == own_node_ ? "" : node, pb::ACTOR_CHUNKS);
    asked_[context.ask(chunks, message_of(std::move(list)), kDigestsTimeoutUs)] = {search, true};
}

void ChunkSurvey::send_first_query(Context& context) {
    auto& [asked, query] = queries_.front();
    asked_[context.ask(pb::ACTOR_STATE_MACHINE, message_of(std::move(query)), kDigestsTimeoutUs)] = asked;
}

bool ChunkSurvey::on_answer(const Message& message, Context& context) {
    const auto found = asked_.extract(message->reply_to());
    if (found.empty()) return false;
    Search& search = searches_.at(found.mapped().search);
    const bool is_coarse = search.level == DigestLevel::kCoarse;
    const bool is_of_held = found.mapped().is_of_held;
    if (is_of_held && search.finding.question == Question::kLacksOwn) {
        const pb::ChunkListReply& reply = message->chunk_list_reply();
        search.finding.is_silent = !reply.has_digests() || reply.digests().coarse() != is_coarse;
        if (!search.finding.is_silent) search.held = reply.digests();
        search.finding.held_chunks = reply.total_chunks();
    } else if (const pb::QueryResult& result = message->query_result();
               is_coarse ? result.has_coarse_chunk_digests() : result.has_chunk_digests()) {
        (is_of_held ? search.held : search.wanted) = is_coarse ? result.coarse_chunk_digests() : result.chunk_digests();
        queries_.pop_front();
        if (!queries_.empty()) send_first_query(context);
    } else {
        failure_ = status_of(pb::STATUS_UNAVAILABLE, "the state machine returned no digests");
        asked_.clear();
    }
    if (is_ok(failure_) && search.wanted && search.held && compare(search)) ask_pages(found.mapped().search, context);
    return true;
}

bool ChunkSurvey::compare(Search& search) {
    const DigestComparison comparison(*search.wanted, *search.held);
    IdRanges& differing = search.level == DigestLevel::kCoarse ? search.coarse : search.finding.buckets;
    // A node cannot lack anything in a bucket in which nothing belongs on it.
    for (const pb::ChunkDigest& digest : search.wanted->buckets()) {
        const ChunkKey first = key_of(digest.first());
        if (first > search.ids.last || !comparison.differs(first)) continue;
        if (planted("survey-skips-bucket") && search.level == DigestLevel::kFine && first.number != 0) continue;
        differing.add({first, bucket_end(first, search.level)});
    }
    ChunkKey compared = comparison.until();
    if (search.level == DigestLevel::kCoarse) {
        if (compared < search.ids.last) {
            search.from = {compared.term, compared.number + 1};
            return true;
        }
        search.level = DigestLevel::kFine;
        compared = key_before(search.ids.first);
    }
    const std::optional<IdRanges::Range> next = search.coarse.next_after(compared);
    if (!next || compared >= search.ids.last) return false;
    search.from = std::max(next->first, ChunkKey{compared.term, compared.number + 1});
    return true;
}

std::vector<ChunkSurvey::Finding> ChunkSurvey::take_findings() {
    SANDSTORE_CHECK(is_done(), asked_.size(), " requests of the survey are in flight");
    std::vector<Finding> findings;
    for (Search& search : std::exchange(searches_, {})) findings.push_back(std::move(search.finding));
    return findings;
}

}  // namespace sandstore
