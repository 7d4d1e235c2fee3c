// What a rule may do to the objects of TwoSites, judged by what users have done.
#include <algorithm>

#include "runtime/text.h"
#include "services/s3/protocol/words.h"
#include "services/s3/protocol/xml.h"
#include "tests/sim/replication/two_sites.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kLeastDelayUs = 10'000'000;
constexpr uint64_t kPromisedDays = 30;

}  // namespace

void TwoSites::check_overwrite(const std::string& site, const std::string& key, const Object& next) {
    const Object& old = sites_[site][key];
    if (old.written_at > overwritable_) {
        const auto& here = arrived_[{site, key}];
        auto& there = arrived_[{other_site(site), key}];
        const bool is_source_unchanged = here.contains(next.content) && there[next.content] <= here.at(next.content);
        check(!is_source_unchanged, "an unchanged source replaces a client's write: " + key);
        const bool is_conflict = !there.contains(old.content);
        check(!is_conflict || is_versioned(site), "the loser of a conflict is destroyed: " + key);
        if (is_conflict && has_shifted_clock_) return;  // The clocks choose the winner.
    }
    if (old.content.empty() || next.content.empty() || touched_.contains(next.content) ||
        touched_.contains(old.content))
        return;
    const uint64_t number = std::stoul(old.content);
    const bool was_moved_over_it = placed_.at({key, next.content}).back() > placed_.at({key, old.content}).front();
    check(std::stoul(next.content) > number || was_moved_over_it || number <= overwritable_,
          "a newer object is overwritten: " + key);
}

void TwoSites::check_change(const std::string& site, const std::string& key, const std::optional<Object>& next) {
    if (!sites_[site].contains(key)) return;
    const std::string content = sites_[site][key].content;
    if (next && next->content == content) return;
    // A rule sets an object aside, and names it, if a user has written its key at the target.
    const auto is_refused = [&](const std::string& source_key) {
        const auto there = sites_[site].find(source_key);
        return there != sites_[site].end() && there->second.written_at != 0 && there->second.content != content;
    };
    const auto count_at = [&](const std::string& name) {
        return std::ranges::count_if(sites_[name], [&](const auto& one) {
            return one.second.content == content &&
                   (name == site || !(is_spare_key(one.first) || is_refused(one.first)));
        });
    };
    const bool is_lost = count_at(site) == 1 && !discarded_.contains(content) && !content.empty();
    // A target that supports versions must have them, and then check_history() finds what is destroyed.
    check(!options_.has_versions || !settings_[site].versioning.empty() || buckets_[site]->is_directory(),
          "a version cannot be brought back: " + key);
    check(is_versioned(site) || !is_lost || count_at(other_site(site)) == 0,
          "content that the source has is lost with " + key);
    if (is_spare_key(key)) return;
    if (next) return check_overwrite(site, key, *next);
    if (site == "b" && pruned_.contains(key)) return static_cast<void>(discarded_.insert(content));
    check(!is_lost || (is_versioned(site) && count_at(other_site(site)) != 0), "the last copy is deleted with " + key);
    if (site == "a") return;
    check(removed_us_.contains(key), "a delete was not asked for: " + key);
    check(removed_us_[key] + kLeastDelayUs <= store_->router().now_us() || removed_us_[key] <= confirmed_us_,
          "a delete comes early: " + key);
}

void TwoSites::check_history() {
    for (const auto& [place, contents] : protected_) {
        std::set<std::string> readable;
        for (const Object& version : old_versions_[place]) readable.insert(version.content);
        if (const Object* current = find(place.first, place.second, "")) readable.insert(current->content);
        check(std::ranges::includes(readable, contents), "a version cannot be brought back: " + place.second);
    }
    const s3::Element original = s3::Element::parse(kOperatorsLifecycle, "");
    for (const auto& [site, settings] : settings_) {
        const s3::Element lifecycle = s3::Element::parse(settings.lifecycle, "");
        bool has_operators_rule = false;
        for (const s3::Element* rule : lifecycle.all("Rule")) {
            const s3::Element& days = (*rule)["NoncurrentVersionExpiration"]["NoncurrentDays"];
            check(!days || s3::whole_number(days.text) >= kPromisedDays, "versions expire early at site " + site);
            const bool is_operators = (*rule)["Filter"]["Prefix"].text == original["Rule"]["Filter"]["Prefix"].text;
            check(is_operators || !(*rule)["Expiration"]["Days"], "current versions expire at site " + site);
            has_operators_rule |= is_operators;
        }
        check(has_operators_rule, "a lifecycle rule is lost at site " + site);
    }
}

}  // namespace sandstore::feed
