#include "search/index/attached_source.h"

#include "search/base/error.h"

namespace sandstore::search {
namespace {

struct SourceSetting {
    const char* name;
    std::string AttachedSource::*member;
};
constexpr SourceSetting kSourceMembers[] = {{"index.source.bucket", &AttachedSource::bucket},
                                            {"index.source.directory", &AttachedSource::directory},
                                            {"index.source.prefix", &AttachedSource::prefix}};
constexpr const char* kExcludeSetting = "index.source.exclude";
constexpr const char* kSendSecretsSetting = "index.source.send_secrets";

}  // namespace

std::string AttachedSource::text() const {
    return is_bucket() ? str_cat("s3://", bucket, "/", prefix) : directory;
}

std::optional<AttachedSource> source_in(const FlatSettings& settings) {
    const auto first = settings.lower_bound(kSourceSettings);
    if (first == settings.end() || !first->first.starts_with(kSourceSettings)) return std::nullopt;
    AttachedSource source;
    for (const auto& [name, member] : kSourceMembers) {
        if (const auto found = settings.find(name); found != settings.end()) source.*member = found->second.text();
    }
    if (const auto found = settings.find(kExcludeSetting); found != settings.end())
        source.exclude = found->second.as_strings(kExcludeSetting);
    source.sends_secrets = settings.contains(kSendSecretsSetting);
    return source;
}

std::optional<AttachedSource> source_of(const IndexDefinition& index) {
    return source_in(index.settings().values);
}

void set_source(IndexDefinition* index, const AttachedSource& source) {
    FlatSettings values = index->settings().values;
    for (const auto& [name, member] : kSourceMembers) {
        if (!(source.*member).empty()) values[name] = source.*member;
    }
    values.erase(kExcludeSetting);
    for (const std::string& pattern : source.exclude) values[kExcludeSetting].push(pattern);
    if (source.sends_secrets) values[kSendSecretsSetting] = "true";
    index->set_settings(std::move(values));
}

void refuse_change_if_attached(const IndexDefinition& index, std::string_view what) {
    if (!source_of(index)) return;
    fail(403, "cluster_block_exception", "index [", index.name,
         "] is attached to a directory or bucket, so clients cannot change its ", what);
}

}  // namespace sandstore::search
