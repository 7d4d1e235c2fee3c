#include "apps/s3_import/comparison.h"

#include <json/reader.h>
#include <json/value.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <stdexcept>
#include <string_view>

#include "apps/copy/external_sorter.h"
#include "apps/copy/interruption.h"
#include "apps/s3_import/hidden_keys.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/attributes.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3_import {
namespace {

constexpr uint64_t kPrintedDifferencesMax = 100;
constexpr size_t kComparedKeysAtOnce = 1000;
constexpr uint64_t kComparedBlockBytes = 4 << 20;
constexpr uint64_t kFirstListedPosition = 1'000'000'000'000'000;  // All have as many digits, so they sort as text.
constexpr std::string_view kComparedHeaders =
    "cache-control content-disposition content-encoding content-language content-length content-type expires "
    "x-amz-website-redirect-location";

struct Listed {
    std::string id;
    bool is_marker = false;
    bool is_latest = false;
    uint64_t time_ms = 0;
};
using Listing = std::vector<Listed>;  // The newest first.

const Listed* find_listed(const Listing& listing, const std::string& id) {
    const auto found = std::ranges::find(listing, id, &Listed::id);
    return found == listing.end() ? nullptr : &*found;
}

// A bucket's listing, sorted by key in bounded memory.
class SortedListing {
 public:
    SortedListing(s3::Endpoint& server, const std::string& bucket) {
        try {
            read(server, bucket, {{"versions", ""}});
        } catch (const s3::Refused& refused) {
            if (refused.code != s3::kNotImplemented.http || position_ != kFirstListedPosition) throw;
            read(server, bucket, {});
        }
    }

    void add_key(const std::string& key) { sorter_.add(key, ""); }  // Without versions.
    void finish() { sorter_.finish(); }
    bool empty() const { return sorter_.empty(); }
    std::string_view key() const { return sorter_.key(); }

    Listing take(const std::string& key) {
        std::vector<std::string> records;
        for (; !sorter_.empty() && sorter_.key() == key; sorter_.pop()) {
            if (!sorter_.value().empty()) records.emplace_back(sorter_.value());
        }
        std::ranges::sort(records);
        Listing listing;
        std::set<std::string_view> ids;  // Paging can repeat a version.
        for (std::string_view record : records) {
            s3::take_until(&record, " ");
            const std::string_view kind = s3::take_until(&record, " "), latest = s3::take_until(&record, " ");
            const uint64_t time_ms = s3::whole_number(s3::take_until(&record, " ")).value_or(0);
            if (ids.insert(record).second)
                listing.push_back({std::string(record), kind == "DeleteMarker", latest == "true", time_ms});
        }
        // Some servers list delete markers apart from versions.
        const auto rank = [](const Listed& listed) { return std::pair(listed.is_latest, listed.time_ms); };
        if (!is_ordered_) std::ranges::stable_sort(listing, std::greater(), rank);
        return listing;
    }

 private:
    void read(s3::Endpoint& server, const std::string& bucket, Fields query) {
        query["encoding-type"] = "url";
        while (true) {
            throw_if_interrupted();
            const s3::Reply reply = server.call(bucket, "", {"GET", query});
            const s3::Element page = reply.xml("");
            is_ordered_ = s3::is_from_sandstore(reply.headers);
            const auto decoded = [&page](const std::string& text) {
                return page["EncodingType"].text == "url" ? s3::form_decode(text) : text;
            };
            std::string key;
            for (const s3::Element& entry : page.children) {
                if (!s3::is_among("Version DeleteMarker Contents", entry.name)) continue;
                key = decoded(entry.needed("Key").text);
                const std::string& id = entry["VersionId"].text;
                const uint64_t time_ms = s3::parse_xml_time(entry["LastModified"].text).value_or(0) / 1000;
                sorter_.add(
                    key, str_cat(position_++, " ", entry.name, " ", entry["IsLatest"].is_true() ? "true" : "false", " ",
                                 time_ms, " ", id.empty() ? "null" : id));
            }
            if (!page["IsTruncated"].is_true()) return;
            const Fields before = query;
            if (page.name == "ListBucketResult") {
                query["marker"] = key;
            } else {
                query["key-marker"] = decoded(page["NextKeyMarker"].text);
                query["version-id-marker"] = page["NextVersionIdMarker"].text;
            }
            if (query == before) throw std::runtime_error(str_cat("the listing of ", bucket, " does not advance"));
        }
    }

    ExternalSorter sorter_;
    uint64_t position_ = kFirstListedPosition;
    bool is_ordered_ = false;
};

// The same for documents that differ only in their layout.
std::string canonical_xml(const s3::Element& element) {
    std::vector<std::string> children;
    for (const s3::Element& child : element.children) {
        const std::string inner = canonical_xml(child);
        if (!inner.empty()) children.push_back(str_cat(child.name, "(", inner, ")"));
    }
    std::ranges::sort(children);
    std::string text = element.children.empty() ? s3::url_encode(element.text) : "";
    for (const std::string& child : children) text += child;
    return text;
}

std::string canonical_document(const std::string& document) {
    const std::string_view text = s3::trimmed(document);
    if (!text.starts_with('<')) {
        Json::Value json;
        return Json::Reader().parse(document, json) ? json_line(json) : std::string(text);
    }
    const s3::Element root = s3::Element::parse(document, "");
    return root.children.empty() || root.name == "ListBucketResult" ? "" : canonical_xml(root);
}

// Returns "" where there is none, and throws if it cannot be read.
std::string read_document(s3::Endpoint& server, const std::string& bucket, const std::string& key, Fields query) {
    try {
        return server.call(bucket, key, {"GET", std::move(query)}).body;
    } catch (const s3::Refused& refused) {
        const bool is_missing =
            refused.code == s3::kNoSuchKey.http && !s3::is_among("NoSuchBucket NoSuchKey NoSuchVersion", refused.name);
        if (is_missing || refused.name == "NoSuchObjectLockConfiguration" || refused.code == s3::kNotImplemented.http ||
            (key.empty() && refused.code == s3::kMethodNotAllowed.http))
            return "";
        throw;
    }
}

// What one server says about one version.
struct Observed {
    int status = 200;  // Of the HEAD. The rest is empty unless it is 200.
    Fields headers;
    Fields tags;
    std::string retention_mode;
    uint64_t retain_until_us = 0;
    bool has_legal_hold = false;
};

class BucketComparison {
 public:
    BucketComparison(const ComparisonTerms& terms, Differences* differences) : terms_(terms), found_(*differences) {}

    void run() {
        compare_settings();
        SortedListing source(terms_.source, terms_.bucket), target(terms_.target, terms_.bucket);
        find_hidden_keys(terms_.drives, terms_.bucket, [&source](const std::string& key) { source.add_key(key); });
        source.finish();
        target.finish();
        while (!source.empty() || !target.empty()) {
            std::vector<Key> keys;
            while (keys.size() < kComparedKeysAtOnce && (!source.empty() || !target.empty())) {
                const bool is_source = target.empty() || (!source.empty() && path_less(source.key(), target.key()));
                const std::string name(is_source ? source.key() : target.key());
                keys.push_back({name, source.take(name), target.take(name)});
            }
            in_parallel(keys.size(), terms_.threads, [&](size_t i) { compare_key(keys[i]); });
        }
    }

 private:
    struct Key {
        std::string name;
        Listing source;
        Listing target;
    };

    // Runs `compare`, and counts it as a difference if that cannot read something.
    template <typename Compare>
    void attempt(const std::string& where, const Compare& compare) {
        try {
            compare();
        } catch (const std::runtime_error& why) {
            const auto* refused = dynamic_cast<const s3::Refused*>(&why);
            if (is_interrupted() || (refused != nullptr && refused->code == 0)) throw;
            found_.add(where, str_cat("cannot be compared: ", why.what()));
        }
    }

    // --- Settings

    void compare_settings() {
        has_versions_ =
            !canonical_document(read_document(terms_.source, terms_.bucket, "", {{"versioning", ""}})).empty();
        has_locks_ = !read_document(terms_.source, terms_.bucket, "", {{"object-lock", ""}}).empty();
        for (const std::string_view name :
             s3::list_in(terms_.is_open ? "versioning object-lock lifecycle tagging encryption cors website policy "
                                          "ownershipControls publicAccessBlock notification replication logging quota"
                                        : "versioning object-lock",
                         " "))
            attempt(terms_.bucket, [&] { name == "quota" ? compare_quota() : compare_setting(std::string(name)); });
    }

    LossKinds weakened(const std::string& setting) const {
        const auto found = terms_.settings.weakened.find(setting);
        return found == terms_.settings.weakened.end() ? LossKinds() : found->second;
    }

    void compare_setting(const std::string& name) {
        const auto read = [&](s3::Endpoint& server) {
            std::string document = read_document(server, terms_.bucket, "", {{name, ""}});
            return name == "notification" ? canonical_rules(document) : canonical_document(document);
        };
        const std::string present = read(terms_.target);
        if (read(terms_.source) == present) return;
        const auto planned = terms_.settings.documents.find(name);
        const std::string expected = planned == terms_.settings.documents.end() ? "" : planned->second;
        const bool is_as_planned =
            present == (name == "notification" ? canonical_rules(expected) : canonical_document(expected));
        found_.add(terms_.bucket, str_cat("the setting ", name, " differs"),
                   is_as_planned ? weakened(name) : LossKinds());
    }

    // A server gives a rule an ID if it has none.
    static std::string canonical_rules(const std::string& document) {
        s3::Element root = document.empty() ? s3::Element() : s3::Element::parse(document, "");
        for (s3::Element& rule : root.children)
            std::erase_if(rule.children, [](const s3::Element& child) { return child.name == "Id"; });
        return root.children.empty() || root.name == "ListBucketResult" ? "" : canonical_xml(root);
    }

    void compare_quota() {
        if (!weakened("quota").empty()) return found_.add(terms_.bucket, "the quota may differ", weakened("quota"));
        const auto read = [this](s3::Endpoint& server) {
            return server.call(terms_.bucket, "", {"GET", {{"quota", ""}}}).xml("")["MaxBytes"].text;
        };
        std::string wanted = "0";
        if (terms_.is_minio) {
            Json::Value quota;
            const s3::Ask ask{"GET", {{"bucket", terms_.bucket}}};
            Json::Reader().parse(terms_.source.call("minio", "admin/v3/get-bucket-quota", ask).body, quota);
            wanted = str_cat(quota["size"].asUInt64() != 0 ? quota["size"].asUInt64() : quota["quota"].asUInt64());
        } else if (s3::is_from_sandstore(terms_.source.call(terms_.bucket, "", {"HEAD"}).headers)) {
            wanted = read(terms_.source);
        }
        if (wanted != read(terms_.target)) found_.add(terms_.bucket, "the quota differs");
    }

    // --- Versions

    Fields query_for(const std::string& id, const char* subresource = nullptr) const {
        Fields query;
        if (!id.empty() && (id != "null" || has_versions_)) query["versionId"] = id;
        if (subresource != nullptr) query[subresource] = "";
        return query;
    }

    // An empty `id` is the current version.
    Observed observe(s3::Endpoint& server, const std::string& key, const std::string& id) const {
        Observed seen;
        try {
            const s3::Ask ask{"HEAD", query_for(id), {{"x-amz-checksum-mode", "ENABLED"}}};
            seen.headers = server.call(terms_.bucket, key, ask).headers;
        } catch (const s3::Refused& refused) {
            if (refused.code != s3::kNoSuchKey.http && refused.code != s3::kMethodNotAllowed.http &&
                refused.code != s3::kInvalidRequest.http)
                throw;
            seen.status = refused.code;
            return seen;
        }
        const auto read = [&](const char* subresource) {
            const std::string document = read_document(server, terms_.bucket, key, query_for(id, subresource));
            return document.empty() ? s3::Element() : s3::Element::parse(document, "");
        };
        const s3::Element tagging = read("tagging");
        for (const s3::Element* tag : tagging["TagSet"].all("Tag"))
            seen.tags[(*tag)["Key"].text] = (*tag)["Value"].text;
        if (!has_locks_) return seen;
        const s3::Element retention = read("retention");
        seen.retention_mode = retention["Mode"].text;
        if (!seen.retention_mode.empty())
            seen.retain_until_us = s3::parse_xml_time(retention["RetainUntilDate"].text).value_or(0) / 1000 * 1000;
        seen.has_legal_hold = read("legal-hold")["Status"].text == "ON";
        return seen;
    }

    std::string place_of(const std::string& key, const std::string& id = "") const {
        return str_cat(terms_.bucket, "/", key, id.empty() || !has_versions_ ? "" : ", version " + id);
    }

    bool is_written_by_client(const Key& key) const {
        if (key.target.empty() || key.target.front().time_ms < terms_.opened_us / 1000) return false;
        const Listed* same = find_listed(key.source, key.target.front().id);
        return same == nullptr ? observe(terms_.source, key.name, key.target.front().id).status != 200
                               : same->time_ms < key.target.front().time_ms;
    }

    void compare_key(const Key& key) {
        attempt(place_of(key.name), [&] {
            if (is_written_by_client(key)) return found_.add_client_change();
            key.source.empty() ? compare_unlisted(key) : compare_listed(key);
        });
        found_.add_compared(std::max(key.source.size(), key.target.size()));
    }

    // MinIO may hide the key from its listings.
    void compare_unlisted(const Key& key) {
        for (const Listed& copy : key.target) {
            const Observed wanted = observe(terms_.source, key.name, copy.id);
            if (wanted.status == s3::kNoSuchKey.http || (wanted.status == 200) == copy.is_marker) {
                found_.add(place_of(key.name, copy.id), "is only at the destination");
            } else if (!copy.is_marker) {
                compare_version(key.name, copy.id, wanted);
            }
        }
        const Observed current = observe(terms_.source, key.name, "");
        const bool is_visible = !key.target.empty() && !key.target.front().is_marker;
        const std::string_view id = value_in(current.headers, "x-amz-version-id");
        if (current.status == s3::kInvalidRequest.http) {
            found_.add(place_of(key.name), "has a customer-provided key", {Loss::kCustomerKeys});
        } else if (current.status == 200 && (!is_visible || key.target.front().id != (id.empty() ? "null" : id))) {
            found_.add(place_of(key.name),
                       "is hidden from listings, and its current version is missing at the destination");
        } else if (current.status != 200 && is_visible && has_versions_) {
            found_.add(place_of(key.name), "is deleted at the source, but not at the destination");
        }
    }

    void compare_listed(const Key& key) {
        std::map<std::string_view, const Listed*> copies;
        for (const Listed& copy : key.target) copies[copy.id] = &copy;
        std::vector<std::string_view> order;  // Of the versions that both have.
        bool has_expired = false, have_all_expired = false;
        for (size_t i = 0; i < key.source.size(); ++i) {
            const Listed& version = key.source[i];
            const std::string where = place_of(key.name, version.id);
            const auto match = copies.extract(version.id);
            const Listed* copy = match.empty() ? nullptr : match.mapped();
            if (copy != nullptr) order.push_back(version.id);
            const Observed wanted = version.is_marker ? Observed() : observe(terms_.source, key.name, version.id);
            bool is_due = false;
            if (terms_.is_open && (i == 0 || copy == nullptr) && !terms_.settings.parsed.lifecycle().empty()) {
                const pb::ObjectVersion object = lifecycle_view(key, i, wanted);
                if (i == 0) have_all_expired = terms_.settings.expires_all_versions(key.name, object);
                is_due = have_all_expired || terms_.settings.expires(key.name, object, i == 0 ? 0 : i - 1);
            }
            has_expired = has_expired || (is_due && i == 0);
            if (wanted.status == s3::kInvalidRequest.http && (copy == nullptr || copy->is_marker)) {
                found_.add(where, "has a customer-provided key", {Loss::kCustomerKeys});
            } else if (copy == nullptr) {
                found_.add(where, "is missing at the destination", is_due ? LossKinds{Loss::kExpiry} : LossKinds());
            } else if (copy->is_marker != version.is_marker) {
                found_.add(where, "is a delete marker on one side only");
            } else if (copy->time_ms != version.time_ms) {
                found_.add(where, str_cat("has the time ", s3::xml_time(copy->time_ms * 1000), " instead of ",
                                          s3::xml_time(version.time_ms * 1000)));
            } else if (!version.is_marker) {
                compare_version(key.name, version.id, wanted);
            }
        }
        for (const auto& [id, copy] : copies) {
            found_.add(place_of(key.name, copy->id), "is only at the destination",
                       has_expired && copy->is_marker ? LossKinds{Loss::kExpiry} : LossKinds());
        }
        std::vector<std::string_view> copied_order;
        for (const Listed& copy : key.target) {
            if (!copies.contains(copy.id)) copied_order.push_back(copy.id);
        }
        if (order != copied_order) found_.add(place_of(key.name), "has its versions in another order");
    }

    // What lifecycle rules look at.
    static pb::ObjectVersion lifecycle_view(const Key& key, size_t position, const Observed& seen) {
        pb::ObjectVersion object;
        object.set_marker(key.source[position].is_marker);
        object.set_modified_us(key.source[position].time_ms * 1000);
        if (position != 0) object.set_replaced_us(key.source[position - 1].time_ms * 1000);
        object.set_size(s3::whole_number(value_in(seen.headers, "content-length")).value_or(0));
        object.set_legal_hold(seen.has_legal_hold);
        object.mutable_retention()->set_until_us(seen.retain_until_us);
        for (const auto& [name, value] : seen.tags) *object.add_tags() = s3::named_value(name, value);
        return object;
    }

    void compare_version(const std::string& key, const std::string& id, const Observed& wanted) {
        const std::string where = place_of(key, id);
        const Observed present = observe(terms_.target, key, id);
        if (wanted.status != 200 || present.status != 200)
            return found_.add(where, str_cat("HEAD gives ", present.status, ", and at the source ", wanted.status));
        if (wanted.tags != present.tags) found_.add(where, "has other tags");
        if (wanted.retention_mode != present.retention_mode || wanted.retain_until_us != present.retain_until_us)
            found_.add(where, "has another retention");
        if (wanted.has_legal_hold != present.has_legal_hold) found_.add(where, "has another legal hold");
        const bool has_same_etag = value_in(wanted.headers, "etag") == value_in(present.headers, "etag");
        compare_headers(where, wanted.headers, present.headers, has_same_etag);
        if (has_same_etag && !terms_.reads_back) return;
        if (!have_same_bytes(key, id, wanted.headers, present.headers)) return found_.add(where, "has other content");
        if (!has_same_etag) found_.add(where, "has the same content, but another ETag", {Loss::kEtags});
    }

    void compare_headers(const std::string& where, const Fields& wanted, const Fields& present, bool has_same_etag) {
        Fields names = wanted;
        names.insert(present.begin(), present.end());
        for (const auto& [name, any_value] : names) {
            const std::string_view before = value_in(wanted, name), after = value_in(present, name);
            if (before == after &&
                (wanted.contains(name) == present.contains(name) || !name.starts_with("x-amz-meta-")))
                continue;
            const std::string what = str_cat("has ", name, " '", after, "' instead of '", before, "'");
            if (name == "x-amz-server-side-encryption" && !before.empty()) {
                found_.add(where, what, {after.empty() ? Loss::kEncryption : Loss::kKms});
            } else if (name == "x-amz-storage-class" && before != "STANDARD") {
                // A tier's name is not a storage class here.
                const bool is_tier = after.empty() && before != "REDUCED_REDUNDANCY";
                found_.add(where, what, is_tier ? LossKinds{Loss::kTiers} : LossKinds());
            } else if (name.starts_with("x-amz-checksum-") && name != "x-amz-checksum-type" && !before.empty()) {
                // Some servers omit the number of parts.
                if (before != after.substr(0, after.find('-')))
                    found_.add(where, what, has_same_etag ? LossKinds() : LossKinds{Loss::kEtags});
            } else if (name.starts_with("x-amz-meta-") || s3::is_among(kComparedHeaders, name)) {
                // Sandstore has a default type, and does not store the framing of the upload as an encoding.
                const bool is_default = name == "content-type" && before.empty();
                const bool is_framing = name == "content-encoding" && before.find("aws-chunked") != before.npos;
                if (!is_default && !is_framing) found_.add(where, what);
            }
        }
    }

    bool have_same_bytes(const std::string& key, const std::string& id, const Fields& wanted, const Fields& present) {
        if (value_in(wanted, "content-length") != value_in(present, "content-length")) return false;
        const uint64_t size = s3::number_argument("Content-Length", value_in(wanted, "content-length"), 0, INT64_MAX);
        for (uint64_t offset = 0; offset < size; offset += kComparedBlockBytes) {
            throw_if_interrupted();
            const uint64_t end = std::min(size, offset + kComparedBlockBytes);
            const s3::Ask ask{"GET", query_for(id), {{"range", str_cat("bytes=", offset, "-", end - 1)}}};
            const std::string bytes = terms_.source.call(terms_.bucket, key, ask).body;
            if (bytes.size() != end - offset || bytes != terms_.target.call(terms_.bucket, key, ask).body) return false;
        }
        return true;
    }

    const ComparisonTerms& terms_;
    Differences& found_;
    bool has_versions_ = false;
    bool has_locks_ = false;
};

}  // namespace

void Differences::add(const std::string& where, const std::string& what, const LossKinds& kinds) {
    const MutexLock lock(mutex_);
    if (!kinds.empty() && std::ranges::includes(accepted_, kinds)) {
        ++accepted_count_;
    } else if (++unaccepted_ <= kPrintedDifferencesMax) {
        print_line(
            str_cat("difference: ", where, ": ", what, kinds.empty() ? "" : " (--accept=" + names_of(kinds) + ")"));
    }
}

void Differences::add_compared(uint64_t versions) {
    const MutexLock lock(mutex_);
    compared_ += versions;
}

void Differences::add_client_change() {
    const MutexLock lock(mutex_);
    ++client_changes_;
}

uint64_t Differences::unaccepted() const {
    const MutexLock lock(mutex_);
    return unaccepted_;
}

std::string Differences::summary() const {
    const MutexLock lock(mutex_);
    std::string text = str_cat("Compared ", compared_, " versions and delete markers: ", unaccepted_, " differences");
    if (unaccepted_ > kPrintedDifferencesMax) str_append(&text, ", of which ", kPrintedDifferencesMax, " are shown");
    if (accepted_count_ != 0) str_append(&text, ", and ", accepted_count_, " accepted ones");
    if (client_changes_ != 0)
        str_append(&text, "; ", client_changes_, " keys were written here since the switch, and were not compared");
    return text + ".";
}

void compare_bucket(const ComparisonTerms& terms, Differences* differences) {
    BucketComparison(terms, differences).run();
}

}  // namespace sandstore::s3_import
