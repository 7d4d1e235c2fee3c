#include "apps/s3_import/history_copier.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "apps/copy/interruption.h"
#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3_import {
namespace {

// Whether a version that was looked up is the one that was copied earlier, when a listing gave its exact time.
bool is_copied_as(const Version& found, const Version& copy) {
    if (found.id != copy.id || found.is_marker != copy.is_marker) return false;
    if (found.is_marker || found.is_same_write(copy)) return true;
    // An earlier lookup would have given a whole second, and a fingerprint that can be compared.
    const uint64_t second_us = s3::whole_seconds(copy.time_us);
    return copy.time_us != second_us && found.time_us == second_us && found.size == copy.size &&
           (found.id != kNullId || found.etag == copy.etag);
}

}  // namespace

void HistoryCopier::count(uint64_t HistoryCounts::*counter, const std::string& example, uint64_t bytes) {
    const MutexLock lock(mutex_);
    ++(counts_.*counter);
    counts_.copied_bytes += bytes;
    if (counts_.example.empty() || counter == &HistoryCounts::unsettled) counts_.example = example;
}

void HistoryCopier::compare_etags(const Version& wanted, const std::string& etag) {
    if (wanted.etag == etag) return;
    const MutexLock lock(mutex_);
    ++counts_.changed_etags;
}

HistoryCounts HistoryCopier::counts() const {
    const MutexLock lock(mutex_);
    return counts_;
}

bool HistoryCopier::accept_if_equal(const History& wanted, const History& present) {
    const auto is_equal = [](const Version& one, const Version& other) {
        return one.is_same_write(other) && one.annotations == other.annotations;
    };
    if (wanted.empty() || !std::ranges::equal(wanted, present, is_equal)) return false;
    for (size_t i = 0; i < wanted.size(); ++i) compare_etags(wanted[i], present[i].etag);
    return true;
}

// The key was deleted, or MinIO hides it. What can be found is the versions that are known here, and the current one.
History HistoryCopier::find_unlisted(const std::string& key, const History& present) const {
    const auto look_up = [&](const std::string& id) {
        std::optional<Version> found = source_.look_up(key, id);
        if (found && found->encryption == Encryption::kCustomerKey && (id.empty() || !source_.has_versions()))
            found.reset();
        return found;
    };
    History history;
    for (const Version& copy : present) {
        std::optional<Version> found = look_up(copy.id);
        if (!found) continue;
        if (is_copied_as(*found, copy)) {
            found->time_us = copy.time_us;
            found->fingerprint = copy.fingerprint;
        }
        history.push_back(std::move(*found));
    }
    std::optional<Version> current = look_up("");
    if (!current || (history.empty() ? current->is_marker : history.back().id == current->id)) return history;
    std::erase_if(history, [&current](const Version& other) { return other.id == current->id; });
    history.push_back(std::move(*current));
    return history;
}

void HistoryCopier::remove_lost(const std::string& key, const History& wanted, bool is_listed, History* present) {
    std::set<std::string_view> ids;
    for (const Version& version : wanted) ids.insert(version.id);
    const auto is_lost = [&ids](const Version& copy) { return !ids.contains(copy.id); };
    if (is_listed && std::ranges::none_of(*present, is_lost)) return;
    for (const Version& copy : *present) {
        // find_unlisted() has asked already.
        if (is_listed && is_lost(copy) && source_.look_up(key, copy.id))
            throw SourceChanged(str_cat("the source has the version ", copy.id, ", but did not list it"));
    }
    if (!present->empty()) source_.check_identity();
    for (const Version& copy : *present) {
        if (!is_lost(copy)) continue;
        target_.remove(key, copy.id);
        count(&HistoryCounts::removed, key + " has lost a version");
    }
    std::erase_if(*present, is_lost);
}

void HistoryCopier::converge(const std::string& key, const History& wanted, const History& present,
                             const TransferTerms& terms) {
    size_t kept = 0;
    for (; kept < std::min(wanted.size(), present.size()) && wanted[kept].is_same_write(present[kept]); ++kept) {
        const Version &version = wanted[kept], &copy = present[kept];
        compare_etags(version, copy.etag);
        terms.progress(version.size);
        if (version.annotations == copy.annotations) continue;
        target_.amend(key, copy.id, copy.annotations, version.annotations);
        count(&HistoryCounts::amended, key + " has other tags or locks");
    }
    for (size_t i = present.size(); i-- > kept;) target_.remove(key, present[i].id);
    for (size_t i = kept; i < wanted.size(); ++i) {
        throw_if_interrupted();
        const Version& version = wanted[i];
        const std::string after = i == 0 ? "" : wanted[i - 1].id;
        if (version.is_marker) {
            target_.append_marker(key, version, after);
        } else {
            compare_etags(version, transfer_version(source_, target_, key, version, after, terms));
        }
        count(&HistoryCounts::copied, key + " has a new version", version.size);
    }
}

void HistoryCopier::copy(const std::string& key, const History& wanted, History present, const TransferTerms& terms) {
    try {
        const History unlisted = wanted.empty() ? find_unlisted(key, present) : History();
        const History& history = wanted.empty() ? unlisted : wanted;
        remove_lost(key, history, !wanted.empty(), &present);
        converge(key, history, present, terms);
    } catch (const SourceChanged& why) {
        count(&HistoryCounts::unsettled, str_cat(key, ": ", why.what()));
    } catch (const s3::Refused& refused) {
        // A request was repeated after its response was lost, and the first attempt had arrived.
        if (refused.code != s3::kPreconditionFailed.http) throw;
        count(&HistoryCounts::unsettled, key + ": a request was repeated");
    }
}

}  // namespace sandstore::s3_import
