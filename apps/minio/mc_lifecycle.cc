// `mc ilm rule add`, in terms of PutBucketLifecycle. A rule's ID follows from its content, so a repeat adds nothing.
#include <cstdio>

#include "apps/minio/mc_setup.h"
#include "services/s3/protocol/attributes.h"
#include "services/s3/protocol/checksums.h"

namespace sandstore {
namespace {

constexpr size_t kMcRuleIdDigits = 20;

std::string take_rule_filter(std::vector<std::string>* words) {
    const std::string prefix = take_mc_option(words, "--prefix");
    const s3::NamedValues tags = s3::tags_in(std::string_view(take_mc_option(words, "--tags")));
    s3::XmlWriter xml;
    xml.open("Filter");
    if (tags.size() > (prefix.empty() ? 1 : 0)) xml.open("And");
    if (!prefix.empty() || tags.empty()) xml.add("Prefix", prefix);
    for (const pb::NamedValue& tag : tags) xml.open("Tag").add("Key", tag.name()).add("Value", tag.value()).close();
    return xml.finish();
}

std::string take_rule_actions(std::vector<std::string>* words) {
    const auto element = [](std::string_view name, const std::string& content) {
        return content.empty() ? "" : s3::XmlWriter().open(name).add_raw(content).finish();
    };
    const auto number = [&](std::string_view name, const char* flag) {
        return element(name, s3::XmlWriter().add_text(take_mc_option(words, flag)).finish());
    };
    std::string current = number("Days", "--expire-days");
    if (current.empty()) current = number("Days", "--expiry-days");  // Of `mc ilm add`.
    if (std::erase(*words, "--expire-delete-marker") > 0) current += element("ExpiredObjectDeleteMarker", "true");
    if (std::erase(*words, "--expire-all-object-versions") > 0) current += element("ExpiredObjectAllVersions", "true");
    std::string noncurrent = number("NoncurrentDays", "--noncurrent-expire-days");
    noncurrent += number("NewerNoncurrentVersions", "--noncurrent-expire-newer");
    return element("Expiration", current) + element("NoncurrentVersionExpiration", noncurrent);
}

}  // namespace

void mc_add_lifecycle_rule(std::vector<std::string> words,
                           const std::function<s3::BucketCall(const std::string&)>& open) {
    const std::string filter = take_rule_filter(&words);
    const std::string actions = take_rule_actions(&words);
    if (words.size() != 1 || actions.empty()) {
        throw std::invalid_argument(
            "expected `ilm rule add ALIAS/BUCKET` with only these flags: --expire-days, --expire-delete-marker, "
            "--expire-all-object-versions, --noncurrent-expire-days, --noncurrent-expire-newer, --prefix, --tags");
    }
    const s3::BucketCall bucket = open(words[0]);
    std::string document = "<LifecycleConfiguration></LifecycleConfiguration>";
    try {
        document = bucket({"GET", {{"lifecycle", ""}}}).body;
    } catch (const s3::Refused& refused) {
        if (refused.name != "NoSuchLifecycleConfiguration") throw;
    }
    const std::string id = s3::sha256_hex(filter + actions).substr(0, kMcRuleIdDigits);
    if (document.find(id) == std::string::npos) {
        s3::XmlWriter rule;
        rule.open("Rule").add("ID", id).add("Status", "Enabled").add_raw(filter + actions);
        bucket({"PUT", {{"lifecycle", ""}}, {}, document.insert(document.rfind("</"), rule.finish())});
    }
    std::puts(str_cat("Lifecycle configuration rule added with ID `", id, "` to ", words[0], ".").c_str());
}

}  // namespace sandstore
