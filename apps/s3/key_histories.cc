#include "apps/s3/key_histories.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <set>
#include <utility>

#include "apps/copy/interruption.h"
#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr std::string_view kMinioOwnerId = "<ID>02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4</ID>";

// MinIO makes element names of metadata names, even of those that XML does not allow.
void repair_metadata_names(std::string* document) {
    constexpr std::string_view kBegin = "<UserMetadata>", kEnd = "</UserMetadata>";
    for (size_t at = document->find(kBegin); at != std::string::npos; at = document->find(kBegin, at)) {
        const size_t end = std::min(document->find(kEnd, at), document->size());
        for (bool is_in_tag = false; at < end; ++at) {
            char& letter = (*document)[at];
            if (letter == '<' || letter == '>') {
                is_in_tag = letter == '<';
            } else if (is_in_tag && std::isalnum(static_cast<unsigned char>(letter)) == 0 && letter != '/') {
                letter = '-';
            }
        }
    }
}

std::string decoded_in(const Element& page, const std::string& text) {
    return page["EncodingType"].text == "url" ? form_decode(text) : text;
}

// Joins the pages of a listing.
class HistoryCollector {
 public:
    // Returns the keys that are complete. `is_ordered`: the page has all of a key's elements in their order.
    std::vector<ListedKey> add(Element page, bool is_ordered, bool is_last) {
        std::string last;
        for (Element& element : page.children) {
            if (!is_among("Version DeleteMarker Contents", element.name)) continue;
            last = decoded_in(page, element.needed("Key").text);
            Pending& pending = pending_[last];
            // MinIO starts the key again if the version that the marker names is gone, and may have a newer one by now.
            if (is_ordered && element["IsLatest"].is_true()) pending = {};
            if (pending.ids.insert(listed_version_id(element)).second)
                pending.versions.push_back(std::exchange(element, {}));
        }
        std::vector<ListedKey> complete;
        for (auto at = pending_.begin(); at != pending_.end();) {
            if (!is_last && (at->first == last || std::next(at) == pending_.end())) {
                ++at;
                continue;
            }
            if (!is_ordered) std::ranges::stable_sort(at->second.versions, std::greater(), age_rank);
            complete.push_back({at->first, std::move(at->second.versions)});
            at = pending_.erase(at);
        }
        return complete;
    }

 private:
    struct Pending {
        std::vector<Element> versions;
        std::set<std::string> ids;
    };

    static std::pair<bool, uint64_t> age_rank(const Element& version) {
        return {version["IsLatest"].is_true(), parse_xml_time(version["LastModified"].text).value_or(0)};
    }

    std::map<std::string, Pending> pending_;
};

void list_current_objects(const Place& prefix, const std::function<void(std::vector<ListedKey>&)>& visit) {
    Ask ask{"GET", {{"list-type", "2"}, {"encoding-type", "url"}, {"prefix", prefix.path}}};
    HistoryCollector collector;
    for (bool has_more = true; has_more;) {
        throw_if_interrupted();
        Element page = prefix.call_bucket(ask).xml("ListBucketResult");
        has_more = page["IsTruncated"].is_true();
        if (has_more) ask.query["continuation-token"] = page.needed("NextContinuationToken").text;
        std::vector<ListedKey> keys = collector.add(std::move(page), true, !has_more);
        visit(keys);
    }
}

}  // namespace

bool is_from_minio(const Reply& reply) {
    return value_in(reply.headers, "server").starts_with("MinIO") ||
           reply.body.find(kMinioOwnerId) != std::string::npos;
}

std::string listed_version_id(const Element& version) {
    const std::string& id = version["VersionId"].text;
    return id.empty() ? "null" : id;
}

void list_key_histories(const Place& prefix, Ask extras, const std::function<void(std::vector<ListedKey>&)>& visit) {
    extras.query.merge(Fields{{"versions", ""}, {"encoding-type", "url"}, {"prefix", prefix.path}});
    HistoryCollector collector;
    std::set<std::string> markers;  // Those that were followed since the last complete key.
    for (bool is_first = true, has_more = true; has_more; is_first = false) {
        throw_if_interrupted();
        Reply reply;
        try {
            reply = prefix.call_bucket(extras);
        } catch (const Refused& refused) {
            if (!is_first || refused.code != kNotImplemented.http) throw;
            return list_current_objects(prefix, visit);
        }
        repair_metadata_names(&reply.body);
        Element page = reply.xml("");
        if (is_first && page.name == "ListBucketResult") return list_current_objects(prefix, visit);
        if (page.name != "ListVersionsResult") throw std::runtime_error("the response is not a listing of versions");
        has_more = page["IsTruncated"].is_true();
        if (has_more) {
            extras.query["key-marker"] = decoded_in(page, page.needed("NextKeyMarker").text);
            extras.query["version-id-marker"] = page["NextVersionIdMarker"].text;
            if (page["NextVersionIdMarker"].text.empty()) extras.query.erase("version-id-marker");
            if (!markers.insert(str_cat(page["NextKeyMarker"].text, " ", page["NextVersionIdMarker"].text)).second)
                throw std::runtime_error("the listing of versions does not advance beyond " +
                                         extras.query["key-marker"]);
        }
        const bool is_ordered = is_from_sandstore(reply.headers) || is_from_minio(reply);
        std::vector<ListedKey> keys = collector.add(std::move(page), is_ordered, !has_more);
        if (!keys.empty()) markers.clear();
        visit(keys);
    }
}

uint64_t count_uploads(const Place& prefix) {
    // MinIO takes a prefix for a whole key.
    Ask ask{"GET", {{"uploads", ""}, {"encoding-type", "url"}}};
    for (uint64_t count = 0;;) {
        throw_if_interrupted();
        const Element page = prefix.call_bucket(ask).xml("ListMultipartUploadsResult");
        for (const Element* upload : page.all("Upload"))
            count += decoded_in(page, (*upload)["Key"].text).starts_with(prefix.path);
        const Fields before = ask.query;
        ask.query["key-marker"] = decoded_in(page, page["NextKeyMarker"].text);
        ask.query["upload-id-marker"] = page["NextUploadIdMarker"].text;
        if (!page["IsTruncated"].is_true() || ask.query == before) return count;
    }
}

}  // namespace sandstore::s3
