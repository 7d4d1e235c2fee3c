#include "apps/s3_import/survey.h"

#include <optional>
#include <utility>

#include "apps/copy/external_sorter.h"
#include "apps/s3/key_histories.h"
#include "apps/s3/verify.h"
#include "apps/s3_import/hidden_keys.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/attributes.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3_import {
namespace {

class Surveyor {
 public:
    explicit Surveyor(const SurveyTerms& terms) : terms_(terms) { survey_.losses = terms.settings.losses; }

    Survey run(const SourceBucket::Visitor& visit) {
        source_.list(terms_.threads, [&](const std::string& key, History history) {
            count_key(key, history);
            // A marker takes the place of an SSE-C version, so that an older version does not become the current one.
            if (!source_.has_versions() && history.back().encryption == Encryption::kCustomerKey) return;
            visit(key, std::move(history));
        });
        visit_hidden_keys(visit);
        count_uploads();
        source_.check_identity();  // All of the listing has come from the server that the target was created for.
        return std::move(survey_);
    }

 private:
    void lose(Loss kind, uint64_t count, const char* what) {
        if (count != 0) survey_.losses.add(kind, source_.name(), count, what);
    }

    void count_key(const std::string& key, const History& history) {
        ++survey_.keys;
        lose(Loss::kVeeam, key.starts_with("Veeam/"),
             "keys belong to Veeam, which gets no capacity report here (MinIO's virtual system.xml and capacity.xml)");
        for (const Version& version : history) count_version(version);
        if (!terms_.settings.parsed.lifecycle().empty()) count_expiring(key, history);
    }

    void count_version(const Version& version) {
        if (version.encryption == Encryption::kCustomerKey) {
            return lose(Loss::kCustomerKeys, 1,
                        "versions need their client's key (SSE-C), and are not copied; in a versioned bucket a delete "
                        "marker takes the place of each");
        }
        ++(version.is_marker ? survey_.markers : survey_.versions);
        if (version.is_marker) return;
        survey_.bytes += version.size;
        survey_.locked += version.annotations.has_legal_hold || !version.annotations.retention_mode.empty();
        lose(Loss::kAcls, version.has_acl, "versions lose their ACL, and become private");
        lose(Loss::kTiers, version.is_tiered, "versions leave their tier, and are stored in the cluster");
        if (!terms_.cluster.encrypts_disks) {
            lose(Loss::kEncryption, version.encryption != Encryption::kNone,
                 "encrypted versions would be stored unencrypted: the cluster has no encryption at rest");
        } else {
            lose(Loss::kKms, version.encryption == Encryption::kKms,
                 "versions are protected by the cluster's encryption at rest instead of their KMS key");
        }
        lose(Loss::kEtags, version.encryption == Encryption::kKms || !s3::HashEtag::parse(version.etag),
             "versions have an ETag that is no MD5, and get a new one");
    }

    void count_expiring(const std::string& key, const History& history) {
        bool expires_all = false;
        for (size_t i = history.size(); i-- > 0;) {
            const Version& version = history[i];
            const bool is_current = i + 1 == history.size();
            if (is_current && version.is_marker && i != 0) continue;  // It stays while it hides a version.
            pb::ObjectVersion object;
            object.set_marker(version.is_marker);
            object.set_size(version.size);
            object.set_modified_us(version.time_us);
            if (!is_current) object.set_replaced_us(history[i + 1].time_us);
            object.set_legal_hold(version.annotations.has_legal_hold);
            object.mutable_retention()->set_until_us(s3::parse_xml_time(version.annotations.retain_until).value_or(0));
            for (const auto& [name, value] : tags_of_text(version.annotations.tags))
                *object.add_tags() = s3::named_value(name, value);
            if (is_current) expires_all = terms_.settings.expires_all_versions(key, object);
            lose(Loss::kExpiry,
                 expires_all || terms_.settings.expires(key, object, is_current ? 0 : history.size() - i - 2),
                 "versions are due under the lifecycle rules, and expire when their bucket opens");
        }
    }

    void visit_hidden_keys(const SourceBucket::Visitor& visit) {
        lose(Loss::kUnlisted, source_.is_minio() && terms_.drives.empty(),
             "buckets may have a key p/q beside an object p, which MinIO does not list; such keys were not sought, "
             "and are copied only with --from-drive");
        ExternalSorter keys;
        find_hidden_keys(terms_.drives, source_.name(), [&keys](const std::string& key) { keys.add(key, ""); });
        keys.finish();
        for (std::string key; !keys.empty(); keys.pop()) {
            if (std::exchange(key, keys.key()) == keys.key()) continue;
            const std::optional<Version> current = source_.look_up(key, "");
            if (!current) continue;
            ++survey_.hidden_keys;
            count_key(key, {*current});
            lose(Loss::kHidden, source_.has_versions(),
                 "keys are hidden from MinIO's listings, so only their current version is found");
            visit(key, {});
        }
    }

    void count_uploads() {
        try {
            lose(Loss::kUploads, s3::count_uploads(source_.place()), "unfinished multipart uploads are not copied");
        } catch (const s3::Refused& refused) {
            if (refused.code != s3::kNotImplemented.http && refused.code != s3::kAccessDenied.http) throw;
            lose(Loss::kUploads, 1, "buckets may have unfinished multipart uploads, which cannot be listed");
        }
    }

    const SurveyTerms& terms_;
    const SourceBucket& source_ = terms_.source;
    Survey survey_;
};

}  // namespace

Survey survey_bucket(const SurveyTerms& terms, const SourceBucket::Visitor& visit) {
    return Surveyor(terms).run(visit);
}

}  // namespace sandstore::s3_import
