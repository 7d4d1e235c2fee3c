#include "apps/s3/key_rewinder.h"

#include <optional>

#include "apps/s3/object_version.h"
#include "apps/s3/verify.h"
#include "runtime/check.h"
#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr int kConflictStatus = 409;

// A HEAD response has no error code, but only a missing customer key makes it a bad request.
bool needs_customer_key(const Refused& refused) {
    return refused.code == kInvalidRequest.http;
}

ObjectVersion open_wanted_version(const Place& object, const std::string& id) {
    try {
        return {object, id};
    } catch (const Refused& refused) {
        const char* why = needs_customer_key(refused)
                              ? "is encrypted with a customer's key (SSE-C); copy it with a client that has the key"
                          : refused.code == kNoSuchKey.http ? "has just expired or been deleted"
                                                            : "cannot be read";
        throw Refused(refused.code, refused.name, str_cat("version ", id, " ", why, " (", refused.what(), ")"));
    }
}

bool is_copy_of(ObjectVersion& wanted, const Place& object, const ListedVersion& version) {
    if (version.is_marker || version.size != wanted.size()) return false;
    try {
        ObjectVersion other(object, version.id);
        return wanted.has_copy_in(other);
    } catch (const Refused& refused) {
        if (refused.code / 100 != 4) throw;
        return false;  // It has a customer's key, or is gone. One copy too many does no harm.
    }
}

}  // namespace

ListedVersion KeyRewinder::read_latest() const {
    ListedVersion latest;
    try {
        Fields headers = object_.call({"HEAD"}).headers;
        latest.id = headers["x-amz-version-id"].empty() ? kNullVersionId : headers["x-amz-version-id"];
        latest.size = whole_number(headers["content-length"]).value_or(0);
    } catch (const Refused& refused) {
        if (refused.code / 100 != 4) throw;
        if (refused.code != kNoSuchKey.http) return list_latest();
        latest.is_marker = true;
    }
    return latest;
}

// A listing costs more than a HEAD request, but it also names a version with a customer's key.
ListedVersion KeyRewinder::list_latest() const {
    const Fields query = {{"versions", ""}, {"encoding-type", "url"}, {"max-keys", "1"}, {"prefix", object_.path}};
    const Element page = object_.call_bucket({"GET", query}).xml("ListVersionsResult");
    for (const Element& entry : page.children) {
        if (!entry["IsLatest"].is_true()) continue;
        const std::string& key = entry["Key"].text;
        if ((page["EncodingType"].text == "url" ? form_decode(key) : key) != object_.path) continue;
        ListedVersion latest;
        latest.id = entry["VersionId"].text.empty() ? kNullVersionId : entry["VersionId"].text;
        latest.is_marker = entry.name == "DeleteMarker";
        latest.size = whole_number(entry["Size"].text).value_or(0);
        return latest;
    }
    return {};
}

// Some services ignore the conditions, and an ETag does not tell two versions with the same data apart. So the version
// is checked as well. A write that slips between that check and the request stays as a noncurrent version.
bool KeyRewinder::write_unless_changed(const std::function<std::string(const Fields&)>& write) const {
    SANDSTORE_CHECK(!is_dry_run_, "a dry run writes ", object_.text());
    const ListedVersion& listed = history_.latest();
    Fields conditions;
    if (listed.is_marker) conditions["if-none-match"] = "*";
    if (!listed.is_marker && is_strong_etag(listed.etag)) conditions["if-match"] = listed.etag;
    const auto is_as_listed = [&listed](const ListedVersion& latest) {
        return listed.is_marker ? latest.is_marker : latest.id == listed.id;
    };
    for (; is_as_listed(read_latest()); conditions.clear()) {
        try {
            // A response that began early may lack the header, so its absence proves nothing.
            const std::string id = write(conditions);
            if (id == kNullVersionId || (id.empty() && read_latest().id == kNullVersionId))
                throw VersioningEnded("the bucket's versioning was suspended during the rewind");
            return true;
        } catch (const Refused& refused) {
            // If the key turns out to be unchanged, the service does not support the condition.
            const bool may_be_condition = refused.code == kPreconditionFailed.http || refused.code == kNoSuchKey.http ||
                                          refused.code == kConflictStatus || refused.code == kNotImplemented.http;
            if (conditions.empty() || !may_be_condition) throw;
        }
    }
    return false;
}

KeyOutcome KeyRewinder::restore(size_t threads) const {
    SANDSTORE_CHECK(history_.wanted() && !history_.wanted()->is_marker, object_.text(), " has no version to restore");
    ObjectVersion wanted = open_wanted_version(object_, history_.wanted()->id);
    if (is_copy_of(wanted, object_, history_.latest())) return KeyOutcome::kUnchanged;
    const auto copy = [&](const Fields& conditions) { return wanted.copy(conditions, threads); };
    // The other writer may be this very request, repeated after its response was lost.
    if (!is_dry_run_ && !write_unless_changed(copy)) {
        const ListedVersion latest = read_latest();
        if (latest.id.empty() || !is_copy_of(wanted, object_, latest)) return KeyOutcome::kWrittenMeanwhile;
    }
    return wanted.is_locked() ? KeyOutcome::kRestoredWithoutLock : KeyOutcome::kRestored;
}

KeyOutcome KeyRewinder::add_delete_marker() const {
    if (history_.latest().is_marker) return KeyOutcome::kUnchanged;
    // With a version ID, the request would destroy that version.
    const auto hide = [this](const Fields& conditions) {
        return std::string(value_in(object_.call({"DELETE", {}, conditions}).headers, "x-amz-version-id"));
    };
    if (is_dry_run_ || write_unless_changed(hide) || read_latest().is_marker) return KeyOutcome::kDeleted;
    return KeyOutcome::kWrittenMeanwhile;
}

}  // namespace sandstore::s3
