#include "services/feed/jobs/target_versioning.h"

#include <algorithm>
#include <utility>

#include "runtime/crc32c.h"
#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::feed {
namespace {

using VersioningStatus = TargetVersioning::Status;

constexpr std::string_view kExpiryRuleId = "sandstore-old-versions";
constexpr const char* kTransitionMinimum = "x-amz-transition-default-minimum-object-size";

// A setting of the target's bucket, or the reason why it cannot be read.
struct BucketSetting {
    s3::Element document = {};  // Empty also if the bucket has no such setting.
    std::string refusal = {};
    std::string transition_minimum = {};  // AWS resets it with every PutBucketLifecycleConfiguration.
};

Task<BucketSetting> get_setting(RemoteBucket& target, std::string name, std::string root) {
    const RemoteRequest request{"GET", std::nullopt, {{name, ""}}};
    BucketSetting setting;
    try {
        const ServiceResponse response = co_await target.call(request);
        if (!response.body.empty()) setting.document = s3::Element::parse(response.body, root);
        setting.transition_minimum = value_in(response.headers, kTransitionMinimum);
    } catch (const RemoteRefusal& refusal) {
        if (refusal.is_transient()) throw;
        if (refusal.code != s3::kNoSuchKey.http) setting.refusal = refusal.what();
    } catch (const cluster::Error&) {  // A service that does not know the subresource may list the bucket.
        setting.refusal = str_cat("the target responds without a ", root);
    }
    co_return setting;
}

// Returns the refusal, or an empty string.
Task<std::string> put_setting(RemoteBucket& target, std::string name, std::string document, Fields headers) {
    headers["content-type"] = "application/xml";
    const RemoteRequest request{"PUT", std::nullopt, {{name, ""}}, std::move(headers), std::move(document)};
    try {
        co_await target.call(request);
    } catch (const RemoteRefusal& refusal) {
        if (refusal.is_transient()) throw;
        co_return refusal.what();
    }
    co_return "";
}

// --- Lifecycle rules

std::string prefix_of_rule(const s3::Element& rule) {
    const s3::Element& filter = rule["Filter"];
    return rule["Prefix"].text + filter["Prefix"].text + filter["And"]["Prefix"].text;
}

bool filters_only_by_prefix(const s3::Element& rule) {
    return std::ranges::all_of(rule["Filter"].children, [](const s3::Element& term) { return term.name == "Prefix"; });
}

// After how many days the rule may remove a version that is no longer current. The last two kinds are MinIO's.
std::optional<uint64_t> noncurrent_days_of(const s3::Element& rule) {
    if (s3::trimmed(rule["Status"].text) != "Enabled") return std::nullopt;
    std::optional<uint64_t> shortest;
    const auto consider = [&shortest](const s3::Element& days) {
        shortest = std::min(shortest.value_or(UINT64_MAX), s3::whole_number(s3::trimmed(days.text)).value_or(0));
    };
    if (const s3::Element& expiry = rule["NoncurrentVersionExpiration"]; !expiry.children.empty())
        consider(expiry["NoncurrentDays"]);
    if (rule["Expiration"]["ExpiredObjectAllVersions"].text == "true") consider(rule["Expiration"]["Days"]);
    if (rule["DelMarkerExpiration"]["Days"]) consider(rule["DelMarkerExpiration"]["Days"]);
    return shortest;
}

void write_element(const s3::Element& element, s3::XmlWriter* xml) {
    xml->open(element.name);
    if (element.children.empty()) xml->add_text(element.text);
    for (const s3::Element& child : element.children) write_element(child, xml);
    xml->close();
}

struct ExpiryRule {
    std::string id{kExpiryRuleId};
    std::string prefix = {};
    uint64_t days = 0;
};

// The configuration with `expiry` in the place of the rule that has its ID.
std::string lifecycle_with(const s3::Element& configuration, const ExpiryRule& expiry) {
    s3::XmlWriter xml("LifecycleConfiguration");
    bool has_old_form = false;  // AWS refuses a Filter beside rules that have a Prefix of their own.
    for (const s3::Element* rule : configuration.all("Rule")) {
        has_old_form |= (*rule)["Prefix"] && !(*rule)["Filter"];
        if ((*rule)["ID"].text != expiry.id && !planted("expiry-replaces-lifecycle")) write_element(*rule, &xml);
    }
    xml.open("Rule").add("ID", expiry.id).add("Status", "Enabled");
    has_old_form ? xml.add("Prefix", expiry.prefix) : xml.open("Filter").add("Prefix", expiry.prefix).close();
    xml.open("Expiration").add("ExpiredObjectDeleteMarker", "true").close();
    xml.open("NoncurrentVersionExpiration").add("NoncurrentDays", expiry.days);
    return xml.finish();
}

// Of two expiries the shorter one applies, so a default must not undercut another rule. Returns nothing if one of
// these expires all old versions already.
std::optional<ExpiryRule> default_expiry(const s3::Element& configuration, uint64_t days) {
    for (const s3::Element* rule : configuration.all("Rule")) {
        const std::optional<uint64_t> other = noncurrent_days_of(*rule);
        if (other && prefix_of_rule(*rule).empty() && filters_only_by_prefix(*rule)) return std::nullopt;
        days = std::max(days, other.value_or(0));
    }
    return ExpiryRule{.days = days};
}

// It changes the expiry that an earlier command has set for the whole bucket, if there is one.
ExpiryRule requested_expiry(const s3::Element& configuration, const std::string& prefix, uint64_t days) {
    const auto is_own = [](const s3::Element* rule) { return (*rule)["ID"].text == kExpiryRuleId; };
    if (prefix.empty() || std::ranges::any_of(configuration.all("Rule"), is_own)) return {.days = days};
    return {str_cat(kExpiryRuleId, str_format("-%08x", crc32c(prefix))), prefix, days};
}

// Returns a sentence on the result, or an empty string if the bucket needs no further rule.
Task<std::string> add_expiry(RemoteBucket& target, std::string prefix, uint64_t days, bool is_requested) {
    const BucketSetting lifecycle = co_await get_setting(target, "lifecycle", "LifecycleConfiguration");
    std::string refusal = lifecycle.refusal;  // Writing rules that cannot be read would delete them.
    const std::optional<ExpiryRule> expiry =
        is_requested ? requested_expiry(lifecycle.document, prefix, days) : default_expiry(lifecycle.document, days);
    if (!expiry) co_return "";
    if (refusal.empty()) {
        Fields headers;
        if (!lifecycle.transition_minimum.empty()) headers[kTransitionMinimum] = lifecycle.transition_minimum;
        const std::string document = lifecycle_with(lifecycle.document, *expiry);
        refusal = co_await put_setting(target, "lifecycle", document, headers);
    }
    if (!refusal.empty())
        co_return str_cat("cannot set an expiry for old versions, so add a lifecycle rule yourself: ", refusal);
    co_return str_cat("set the lifecycle rule ", expiry->id, ", which deletes old versions ",
                      expiry->prefix.empty() ? "in the whole bucket" : "below " + expiry->prefix, " after ",
                      expiry->days, " days");
}

std::string retention_sentence(const TargetVersioning& versioning) {
    const std::string start = "the target keeps overwritten and deleted objects as versions";
    if (!versioning.knows_expiry) return start + ", but its lifecycle rules cannot be read";
    if (versioning.expiry_days) return str_cat(start, " for ", *versioning.expiry_days, " days");
    return start +
           ", without an expiry; --keep-versions=30d sets one, which also deletes the older versions that it has";
}

}  // namespace

std::string TargetVersioning::notice(const std::string& rule_name, uint64_t wanted_days) const {
    if (!keeps_versions()) {
        return str_cat(obstacle,
                       ", so a mistake that overwrites objects at the source destroys their replicas at once. Run "
                       "`sandstore s3 replicate set ",
                       rule_name, " --keep-versions=30d` if the target supports versioning, or else keep backups");
    }
    if (expiry_days.value_or(UINT64_MAX) >= wanted_days) return "";
    return str_cat("a lifecycle rule of the target deletes old versions after ", *expiry_days,
                   " days, so versioning can undo a mistake at the source only for that long");
}

Task<TargetVersioning> read_versioning(RemoteBucket& target, std::string prefix) {
    const BucketSetting setting = co_await get_setting(target, "versioning", "VersioningConfiguration");
    TargetVersioning found;
    if (!setting.refusal.empty()) {
        found.obstacle = str_cat("the target's versioning cannot be read (", setting.refusal, ") and may be off");
        co_return found;
    }
    const std::string_view status = s3::trimmed(setting.document["Status"].text);
    found.status = status == "Enabled"     ? VersioningStatus::kEnabled
                   : status == "Suspended" ? VersioningStatus::kSuspended
                                           : VersioningStatus::kNever;
    if (found.status != VersioningStatus::kEnabled) {
        found.obstacle = found.status == VersioningStatus::kNever ? "the target has no versioning"
                                                                  : "the target's versioning is suspended";
        co_return found;
    }
    for (const s3::Element* excluded : setting.document.all("ExcludedPrefixes")) {  // MinIO's, with wildcards.
        const std::string& pattern = (*excluded)["Prefix"].text;
        const std::string start = pattern.substr(0, pattern.find_first_of("*?"));
        if (start.starts_with(prefix) || prefix.starts_with(start))
            found.obstacle = str_cat("the target's versioning excludes ", pattern);
    }
    const BucketSetting lifecycle = co_await get_setting(target, "lifecycle", "LifecycleConfiguration");
    found.knows_expiry = lifecycle.refusal.empty();
    for (const s3::Element* rule : lifecycle.document.all("Rule")) {
        const std::optional<uint64_t> days = noncurrent_days_of(*rule);
        const std::string filtered = prefix_of_rule(*rule);
        if (days && (filtered.starts_with(prefix) || prefix.starts_with(filtered)))
            found.expiry_days = std::min(found.expiry_days.value_or(UINT64_MAX), *days);
    }
    if (found.expiry_days == 0U)
        found.obstacle = "a lifecycle rule of the target undoes its versioning without a delay";
    co_return found;
}

Task<std::vector<std::string>> keep_versions(RemoteBucket& target, std::string prefix, uint64_t days,
                                             bool is_requested) {
    const TargetVersioning before = co_await read_versioning(target, prefix);
    std::vector<std::string> sentences;
    if (before.status == VersioningStatus::kUnknown || planted("target-stays-unversioned")) co_return sentences;
    if (before.status != VersioningStatus::kEnabled) {
        const std::string document = s3::XmlWriter("VersioningConfiguration").add("Status", "Enabled").finish();
        const std::string refusal = co_await put_setting(target, "versioning", document, Fields());
        sentences.push_back(refusal.empty() ? "enabled versioning on the target's bucket"
                                            : "cannot enable versioning: " + refusal);
        if (!refusal.empty()) co_return sentences;
    }
    const bool has_no_old_versions = before.status == VersioningStatus::kNever;
    if (has_no_old_versions || is_requested) {
        // Versioning is for the whole bucket, so without an expiry its other prefixes would begin to grow.
        const std::string scope = has_no_old_versions ? "" : prefix;
        const std::string sentence = co_await add_expiry(target, scope, days, is_requested);
        if (!sentence.empty()) sentences.push_back(sentence);
    }
    const TargetVersioning after = co_await read_versioning(target, prefix);
    if (after.keeps_versions()) sentences.push_back(retention_sentence(after));
    co_return sentences;
}

}  // namespace sandstore::feed
