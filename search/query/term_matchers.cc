// Matchers for one posting list, for a bitmap of documents, and for all documents.
#include <algorithm>
#include <bit>
#include <numeric>

#include "search/query/impact_bounds.h"
#include "search/query/matcher.h"
#include "search/query/term_set.h"

namespace sandstore::search::queries {
namespace {

constexpr uint64_t kIdLookupWork = 16;

class TermMatcher final : public Matcher {
 public:
    TermMatcher(const TermInfo& term, const Bm25* similarity, Workspace* workspace)
        : postings_(workspace->segment.postings(term)), similarity_(similarity), budget_(workspace->budget) {
        cost = term.doc_frequency;
        crosses_windows = true;
    }

    DocId first(DocId from) override { return postings_.advance(from); }

    DocId reach(DocId from, uint32_t hits_max) override {
        postings_.advance(from);
        return postings_.reach(hits_max);
    }

    void collect(DocId from, DocId to, float min_score, WindowHits* out) override {
        out->size = 0;
        for (from = std::max(from, postings_.doc()); from < to;) {
            if (min_score > 0 && similarity_ != nullptr &&
                bounds_.of_block(from, &postings_, *similarity_) < min_score) {
                from = bounds_.block_end();
                continue;
            }
            if (postings_.advance(from) >= to) break;
            const std::span<const DocId> block = postings_.block_docs();
            const size_t count =
                block.back() < to ? block.size() : std::lower_bound(block.begin(), block.end(), to) - block.begin();
            std::copy_n(block.begin(), count, &out->docs[out->size]);
            if (similarity_ != nullptr) score_block(count, &out->scores[out->size]);
            out->size += count;
            if (count < block.size()) break;
            // When pruning, the next block is decoded only if its bound is high enough.
            from = min_score > 0 ? block.back() + 1 : postings_.next_block();
        }
        budget_->work(1 + out->size);
        out->drop_below(min_score);
    }

    void select(std::span<const DocId> docs, WindowHits* out) override {
        budget_->work(docs.size());
        uint32_t size = 0;
        Postings::Matches found;
        for (; !docs.empty() && postings_.advance(docs[0]) != kNoMoreDocs; docs = docs.subspan(found.taken)) {
            postings_.find_in_block(docs, &found);
            if (found.count == 0) continue;
            for (uint32_t i = 0; i < found.count; ++i) out->docs[size + i] = docs[found.rows[i]];
            if (similarity_ != nullptr) score_found(found, &out->scores[size]);
            size += found.count;
        }
        out->size = size;
    }

    float max_score(DocId from, DocId to) override { return bounds_.of_range(from, to, &postings_, *similarity_); }
    Occurrence occurrence() override { return {static_cast<float>(postings_.frequency()), postings_.norm()}; }

 private:
    void score_block(size_t count, float* __restrict scores) {
        const uint32_t* frequencies = postings_.block_frequencies();
        const uint8_t* norms = postings_.block_norms();
        const Bm25& similarity = *similarity_;
        for (size_t i = 0; i < count; ++i) scores[i] = similarity.score(static_cast<float>(frequencies[i]), norms[i]);
    }

    void score_found(const Postings::Matches& found, float* __restrict scores) {
        const uint32_t* frequencies = postings_.block_frequencies();
        const uint8_t* norms = postings_.block_norms();
        const Bm25& similarity = *similarity_;
        for (uint32_t i = 0; i < found.count; ++i) {
            scores[i] = similarity.score(static_cast<float>(frequencies[found.offsets[i]]), norms[found.offsets[i]]);
        }
    }

    Postings postings_;
    const Bm25* similarity_;
    Budget* budget_;
    ImpactBounds bounds_;
};

class BitmapMatcher final : public Matcher {
 public:
    explicit BitmapMatcher(Workspace* workspace) : budget_(workspace->budget) {
        const size_t words = (size_t{workspace->segment.doc_count()} + 63) / 64;
        workspace->reserve(words * sizeof(uint64_t));
        words_.resize(words);
        cost = words;
        crosses_windows = true;
    }

    void set(std::span<const DocId> docs) {
        for (const DocId doc : docs) words_[doc / 64] |= uint64_t{1} << (doc % 64);
        cost += docs.size();
        budget_->work(docs.size());
    }
    void set_all(Postings* postings) {
        for (DocId doc = postings->doc(); doc != kNoMoreDocs; doc = postings->next_block()) set(postings->block_docs());
    }

    DocId first(DocId from) override {
        if (from <= next_) return next_;
        size_t word = from / 64;
        while (word < words_.size() && words_[word] == 0) ++word;
        return next_ = word >= words_.size() ? kNoMoreDocs : std::max(from, static_cast<DocId>(word * 64));
    }

    void collect(DocId from, DocId to, float /*min_score*/, WindowHits* out) override {
        uint32_t size = 0;
        for (DocId base = from / 64 * 64; base < to; base += 64) {
            uint64_t bits = words_[base / 64];
            if (base < from) bits &= ~uint64_t{0} << (from - base);
            if (to - base < 64) bits &= (uint64_t{1} << (to - base)) - 1;
            for (; bits != 0; bits &= bits - 1) out->docs[size++] = base + std::countr_zero(bits);
        }
        out->size = size;
        budget_->work(1 + size);
    }

    void select(std::span<const DocId> docs, WindowHits* out) override {
        uint32_t size = 0;
        for (const DocId doc : docs) {
            out->docs[size] = doc;
            size += words_[doc / 64] >> (doc % 64) & 1;
        }
        out->size = size;
        budget_->work(docs.size());
    }

 private:
    std::vector<uint64_t> words_;
    Budget* budget_;
    DocId next_ = 0;  // What first() returned last, so that a gap is scanned once.
};

class EverythingMatcher final : public Matcher {
 public:
    explicit EverythingMatcher(Workspace* workspace) : budget_(workspace->budget) {
        cost = workspace->segment.doc_count();
        matches_all = true;
        crosses_windows = true;
    }

    DocId first(DocId from) override { return from; }
    void collect(DocId from, DocId to, float /*min_score*/, WindowHits* out) override {
        out->size = to - from;
        std::iota(out->docs.begin(), out->docs.begin() + out->size, from);
        budget_->work(out->size);
    }
    void select(std::span<const DocId> docs, WindowHits* out) override {
        out->size = static_cast<uint32_t>(docs.size());
        std::copy(docs.begin(), docs.end(), out->docs.begin());
        budget_->work(out->size);
    }

 private:
    Budget* budget_;
};

}  // namespace

MatcherPtr match_term(const TermInfo& term, const Bm25* similarity, Workspace* workspace) {
    if (term.doc_frequency == 0) return nullptr;
    workspace->reserve(sizeof(TermMatcher));
    return std::make_unique<TermMatcher>(term, similarity, workspace);
}

MatcherPtr match_term_set(const Query& query, Workspace* workspace) {
    const TermSet& set = *query.term_set;
    TermCursor cursor = workspace->segment.terms(query.field);
    if (!set.first(&cursor, workspace->budget)) return nullptr;
    const TermInfo first = cursor.info();
    if (!set.next(&cursor, workspace->budget)) return match_term(first, nullptr, workspace);
    auto bitmap = std::make_unique<BitmapMatcher>(workspace);
    Postings postings = workspace->segment.postings(first);
    bitmap->set_all(&postings);
    do {
        postings.reset(cursor.info());
        bitmap->set_all(&postings);
    } while (set.next(&cursor, workspace->budget));
    return bitmap;
}

MatcherPtr match_ids(const Query& query, Workspace* workspace) {
    std::unique_ptr<BitmapMatcher> bitmap;
    for (const std::string& id : query.terms) {
        workspace->budget->work(kIdLookupWork);
        const std::optional<DocId> doc = workspace->segment.find_id(id);
        if (!doc) continue;
        if (bitmap == nullptr) bitmap = std::make_unique<BitmapMatcher>(workspace);
        bitmap->set({&*doc, 1});
    }
    return bitmap;
}

MatcherPtr match_everything(Workspace* workspace) {
    return std::make_unique<EverythingMatcher>(workspace);
}

}  // namespace sandstore::search::queries
