#include "apps/s3/version_listing.h"

#include <algorithm>
#include <optional>
#include <stdexcept>
#include <utility>

#include "runtime/event_runtime.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/s3/protocol/change_time_header.h"
#include "services/s3/protocol/version_times.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

std::string listed_key(const Element& page, const std::string& text) {
    return page["EncodingType"].text == "url" ? form_decode(text) : text;
}

bool is_listed_version(const Element& entry) {
    return entry.name == "Version" || entry.name == "DeleteMarker";
}

uint64_t listed_time_us(const Element& entry) {
    if (const std::optional<uint64_t> exact_us = whole_number(entry[kChangeTimeElement].text)) return *exact_us;
    const std::optional<uint64_t> time_us = parse_xml_time(entry.needed("LastModified").text);
    if (!time_us)
        throw std::runtime_error("the service lists the invalid time " + one_line(entry["LastModified"].text));
    return *time_us;
}

pb::PairedVersion listed_paired_version(const Element& entry) {
    pb::PairedVersion paired;
    const std::optional<std::string> message = base64url_decode(entry[kPairedElement].text);
    if (!message || !paired.ParseFromString(*message))
        throw std::runtime_error("the service lists an invalid ancestry of a version");
    return paired;
}

}  // namespace

uint64_t time_of_response(const Reply& reply) {
    return parse_http_time(value_in(reply.headers, "date")).value_or(whole_seconds(SystemClock().wall_us()));
}

VersionListing::VersionListing(Place scope, uint64_t to_us) : scope_(std::move(scope)), to_us_(to_us) {
    prefixes_.push_back(scope_.as_directory().path);
    if (scope_.path != prefixes_[0]) prefixes_.push_back(scope_.path);
}

bool VersionListing::advance(const Element& page) {
    const Fields used = std::exchange(markers_, {});
    if (!page["IsTruncated"].is_true()) return false;
    markers_["key-marker"] = listed_key(page, page.needed("NextKeyMarker").text);
    if (const std::string& id = page["NextVersionIdMarker"].text; !id.empty()) markers_["version-id-marker"] = id;
    if (markers_ == used) throw std::runtime_error("the service lists the same versions again and again");
    return true;
}

std::vector<KeyHistory> VersionListing::next() {
    const bool is_single_key = prefixes_.size() > 1;
    const std::string prefix = prefixes_.back();
    Fields query = markers_;
    query.insert({{"versions", ""}, {"encoding-type", "url"}, {"prefix", prefix}});
    const Reply reply = scope_.call_bucket({"GET", query, {{kChangeTimeHeader, "?"}}});
    const Element page = reply.xml("ListVersionsResult");
    listed_at_us_ = time_of_response(reply);
    has_fractions_ |=
        value_in(reply.headers, "server") == "MinIO" || std::ranges::any_of(page.children, [](auto& entry) {
            return is_listed_version(entry) && !entry[kChangeTimeElement] && listed_time_us(entry) % kSecondUs != 0;
        });
    std::map<std::string, std::string> last_keys;  // By the name of the element. These may continue on the next page.
    bool has_left_prefix = false;
    for (const Element& entry : page.children) {
        if (!is_listed_version(entry)) continue;
        const std::string key = listed_key(page, entry.needed("Key").text);
        if (!key.starts_with(prefix)) throw std::runtime_error("the service lists a key outside the requested prefix");
        // The key itself sorts before all others with this prefix.
        has_left_prefix |= is_single_key && key != prefix;
        if (is_single_key && key != prefix) continue;
        const bool is_marker = entry.name == "DeleteMarker";
        const std::string& id = entry["VersionId"].text;
        open_.try_emplace(key, key, to_us_)
            .first->second.add(
                {.id = id.empty() ? kNullVersionId : id,
                 .is_marker = is_marker,
                 .is_latest = entry["IsLatest"].is_true(),
                 .time_us = listed_time_us(entry),
                 .has_whole_seconds = !entry[kChangeTimeElement] && !has_fractions_,
                 .is_in_order = is_from_sandstore(reply.headers),
                 .size = is_marker ? 0 : number_argument("Size", entry.needed("Size").text, 0, INT64_MAX),
                 .etag = entry["ETag"].text,
                 .paired = listed_paired_version(entry)});
        last_keys[entry.name] = key;
    }
    const bool continues = advance(page) && !has_left_prefix;
    if (!continues) {
        markers_.clear();
        prefixes_.pop_back();
    }
    std::vector<KeyHistory> complete;
    for (auto one = open_.begin(); one != open_.end();) {
        const auto is_last = [&one](const auto& last) { return last.second == one->first; };
        const bool may_continue = continues && (last_keys.empty() || std::ranges::any_of(last_keys, is_last));
        if (!may_continue) complete.push_back(std::move(one->second));
        one = may_continue ? std::next(one) : open_.erase(one);
    }
    return complete;
}

}  // namespace sandstore::s3
