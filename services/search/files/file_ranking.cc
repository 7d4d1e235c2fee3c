#include "services/search/files/file_ranking.h"

#include <algorithm>
#include <array>

#include "services/search/files/query_words.h"
#include "services/search/search_runner.h"

namespace sandstore::search {
namespace {

enum Criterion : uint8_t { kAllWords, kIdentifiers, kWordForms, kNames, kAnyWord, kMeaning, kCriteria };

// Some words count little, since most of a question's are common. The files that have its names share their weight.
constexpr double kMeaningWeight = 0.49;
constexpr double kAnyWordWeight = 0.15;
constexpr double kNamesWeight = 0.36;
// A file gets only the highest of these, which exceeds any lower one and all of the above together.
constexpr double kWordFormsWeight = 1;
constexpr double kIdentifiersWeight = 2;
constexpr double kAllWordsWeight = 4;

using Findings = std::map<const IndexView*, std::array<FoundFiles, kCriteria>>;  // Never iterated.

struct FileCandidate {
    RankedFile file;
    std::array<std::optional<double>, kCriteria> scores;
};

// Keeps the order of the views and of their hits, which decides between equal scores on every page alike.
std::vector<FileCandidate> merge_findings(std::list<IndexView>* views, Findings findings) {
    std::vector<FileCandidate> candidates;
    std::map<std::string, size_t> positions;
    for (IndexView& view : *views) {
        for (size_t criterion = 0; criterion < kCriteria; ++criterion) {
            for (const FoundFile& found : findings[&view][criterion].best) {
                const auto [known, is_new] = positions.try_emplace(view.place_of(found.key), candidates.size());
                FileCandidate& candidate = is_new ? candidates.emplace_back() : candidates[known->second];
                if (is_new || criterion == kMeaning) candidate.file = {&view, found.key};
                candidate.scores[criterion] = std::max(candidate.scores[criterion].value_or(0), found.score);
            }
        }
    }
    return candidates;
}

struct ScoreSpread {
    ScoreSpread(const std::vector<FileCandidate>& candidates, Criterion criterion) {
        for (const FileCandidate& candidate : candidates) {
            const std::optional<double>& score = candidate.scores[criterion];
            if (!score) continue;
            least = files++ == 0 ? *score : std::min(least, *score);
            most = std::max(most, *score);
        }
    }

    size_t files = 0;
    double least = 0;
    double most = 0;
};

std::vector<RankedFile> fuse_criteria(std::vector<FileCandidate> candidates) {
    const ScoreSpread meaning(candidates, kMeaning);
    const ScoreSpread words(candidates, kAnyWord);
    const ScoreSpread names(candidates, kNames);
    std::vector<RankedFile> files;
    for (auto& [file, scores] : candidates) {
        if (const std::optional<double>& score = scores[kMeaning])
            file.score =
                kMeaningWeight *
                (meaning.most == meaning.least ? 1 : (*score - meaning.least) / (meaning.most - meaning.least));
        if (words.most > 0) file.score += kAnyWordWeight * scores[kAnyWord].value_or(0) / words.most;
        if (scores[kNames]) file.score += kNamesWeight / static_cast<double>(names.files);
        file.is_exact = scores[kAllWords] || scores[kIdentifiers];
        file.snippet_query = scores[kMeaning] ? kMeaning : kAnyWord;
        if (file.is_exact) {
            file.score += scores[kAllWords] ? kAllWordsWeight : kIdentifiersWeight;
            file.snippet_query = scores[kAllWords] ? kAllWords : kIdentifiers;
        } else if (scores[kWordForms]) {
            file.score += kWordFormsWeight;
            file.snippet_query = kWordForms;
        }
        if (file.score > 0) files.push_back(std::move(file));
    }
    return files;
}

void keep_best_files(size_t count, std::vector<RankedFile>* files) {
    std::ranges::stable_sort(*files, std::greater(), &RankedFile::score);
    files->resize(std::min(files->size(), count));
}

}  // namespace

Task<> for_each_view(std::list<IndexView>* views, const std::function<Task<>(IndexView&)>& step) {
    std::vector<Task<>> steps;
    for (IndexView& view : *views) steps.push_back(step(view));
    return when_all(std::move(steps));
}

Task<Ranking> rank_by_query(Call& call, std::list<IndexView>* views, Json query, Json wider, size_t count) {
    Ranking ranking;
    std::vector<Json>& queries = ranking.snippet_queries;
    queries.resize(kCriteria);
    if (!wider.is_null()) {
        queries[kWordForms] = field_query("bool", "must", std::move(wider));
        queries[kWordForms]["bool"].add("must_not", query);
    }
    queries[kAllWords] = std::move(query);
    Findings findings;
    const std::function<Task<>(IndexView&)> find = [&](IndexView& view) -> Task<> {
        // One more shows whether another page follows.
        size_t wanted = std::clamp(count + 1, kRankedFilesMin, kFileHitsWindow);
        for (const Criterion criterion : {kAllWords, kWordForms}) {
            if (queries[criterion].is_null() || (wanted == 0 && view.is_restricted())) continue;
            FoundFiles found = co_await view.find(queries[criterion], wanted);
            wanted -= found.best.size();
            ranking.total += found.total - found.best.size();
            if (!found.is_total_exact) ranking.is_total_exact = false;
            findings[&view][criterion] = std::move(found);
        }
    };
    co_await for_each_view(views, find);
    const std::function<void()> merge = [&] {
        std::vector<FileCandidate> candidates = merge_findings(views, std::move(findings));
        const ScoreSpread exact(candidates, kAllWords);
        const ScoreSpread forms(candidates, kWordForms);
        const double forms_factor = exact.files > 0 && forms.most > 0 ? exact.least / forms.most / 2 : 1;
        for (auto& [file, scores] : candidates) {
            file.is_exact = scores[kAllWords].has_value();
            file.score = scores[kAllWords].value_or(forms_factor * scores[kWordForms].value_or(0));
            file.snippet_query = file.is_exact ? kAllWords : kWordForms;
            ranking.files.push_back(std::move(file));
        }
        ranking.total += ranking.files.size();
        keep_best_files(count, &ranking.files);
    };
    co_await run_search_work(call, true, merge);
    co_return ranking;
}

Task<Ranking> rank_by_meaning(Call& call, std::list<IndexView>* views, std::string text, size_t count) {
    const size_t depth = std::max(count, kRankedFilesMin);
    const QueryWords words(text);
    Ranking ranking;
    std::vector<Json>& queries = ranking.snippet_queries;
    queries.resize(kCriteria);
    queries[kAllWords] = all_words_query(words.all);
    queries[kAnyWord] = any_word_query(words.all);
    queries[kWordForms] = word_forms_query(words.all);
    if (!words.identifiers.empty()) queries[kIdentifiers] = all_words_query(words.identifiers);
    if (!words.names.empty()) queries[kNames] = all_words_query(words.names);
    Findings findings;
    const std::function<Task<>(IndexView&)> find = [&](IndexView& view) -> Task<> {
        std::array<FoundFiles, kCriteria>& found = findings[&view];
        for (size_t criterion = 0; criterion < kCriteria; ++criterion) {
            if (!queries[criterion].is_null()) found[criterion] = co_await view.find(queries[criterion], depth);
        }
        if (!view.vector.is_null()) found[kMeaning] = co_await view.find_nearest(depth);
    };
    co_await for_each_view(views, find);
    const std::function<void()> merge = [&] {
        ranking.files = fuse_criteria(merge_findings(views, std::move(findings)));
        keep_best_files(depth, &ranking.files);
    };
    co_await run_search_work(call, true, merge);
    ranking.total = ranking.files.size();
    ranking.is_total_exact = false;
    co_return ranking;
}

}  // namespace sandstore::search
