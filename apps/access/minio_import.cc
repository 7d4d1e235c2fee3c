#include "apps/access/minio_import.h"

#include <json/reader.h>

#include <algorithm>
#include <cstdio>
#include <set>
#include <sstream>
#include <stdexcept>

#include "apps/access/minio_policy.h"
#include "apps/access/zip_reader.h"
#include "apps/operator/access_call.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "services/access/records.h"
#include "services/access/user_ids.h"

namespace sandstore {
namespace {

constexpr size_t kExportBytesMax = 64 << 20;
constexpr size_t kImportBatchBytes = 16 << 10;  // One more record still fits a call.

bool is_built_in_policy(std::string_view name) {
    constexpr std::string_view kNames[] = {"consoleAdmin", "diagnostics", "readonly", "readwrite", "writeonly"};
    return std::ranges::count(kNames, name) > 0;
}

// Returns an object with a member for each file, such as "users", each of which maps names to objects.
Json::Value parse_iam_export(std::string_view archive) {
    constexpr std::string_view kFolder = "iam-assets/", kEnding = ".json";
    Json::Value files(Json::objectValue);
    for (const auto& [name, text] : unzip(archive, kExportBytesMax)) {
        if (!name.starts_with(kFolder) || !name.ends_with(kEnding)) continue;
        Json::Value& file = files[name.substr(kFolder.size(), name.size() - kFolder.size() - kEnding.size())];
        const auto is_object = [](const Json::Value& each) { return each.isObject(); };
        if (!Json::Reader().parse(text, file) || !file.isObject() || !std::all_of(file.begin(), file.end(), is_object))
            throw std::runtime_error(name + " is not a JSON object of records");
    }
    for (const char* name : {"policies", "users", "groups", "user_mappings", "group_mappings"}) {
        if (!files.isMember(name))
            throw std::runtime_error(
                str_cat(kFolder, name, ".json is missing; expected the zip of `mc admin cluster iam export`"));
    }
    return files;
}

Json::Value read_iam_export(const std::string& path) {
    std::string error = "it is too large";
    const std::optional<std::string> archive = read_input_bytes(path, kExportBytesMax + 1, &error);
    if (!archive || archive->size() > kExportBytesMax) throw std::runtime_error(error);
    return parse_iam_export(*archive);
}

// Why one record is left out. Other exceptions end the import.
struct SkippedRecord : std::runtime_error {
    using std::runtime_error::runtime_error;
};

class MinioImport {
 public:
    MinioImport(Json::Value files, const AccessCaller& call, std::string root_user)
        : files_(std::move(files)), call_(call), root_user_(std::move(root_user)) {}

    void plan() {
        send(Json::objectValue, true);  // Fails unless the caller is root.
        for (const char* name : {"consoleAdmin", "readonly", "readwrite", "writeonly"})
            remember("policies", call_("GET", str_cat("policies/", name), {}));
        for (const char* collection : kOrder) {
            for (const Json::Value& record : call_("GET", collection, {})) remember(collection, record);
        }
        plan_each("policies", "policy", &MinioImport::plan_policy);
        plan_each("groups", "group", &MinioImport::plan_group);
        plan_each("users", "user", &MinioImport::plan_user);
        plan_each("svcaccts", "access key", &MinioImport::plan_service_account);
        for (const std::string& file : files_.getMemberNames()) {
            if (!file.ends_with("_mappings")) continue;
            const Json::Value& owners = files_[file.substr(0, file.find('_')) + "s"];
            for (const std::string& name : files_[file].getMemberNames()) {
                if (!owners.isMember(name))
                    skip("the policies of", name,
                         "it is an LDAP or OpenID identity; add a provider with a rule for it");
            }
        }
    }

    // Each record follows those that it names, so an interrupted import grants nothing extra.
    void apply(bool is_dry_run) const {
        std::string counts;
        Json::Value mark;
        mark["ignore_acls"] = true;
        for (const std::string& name : unmarked_users_) {
            if (!is_dry_run) call_("PATCH", "users/" + name, mark);
            print(str_cat("user ", name, is_dry_run ? ": would ignore" : ": now ignores", " ACLs, as in MinIO"));
        }
        for (const char* collection : kOrder) {
            const Json::Value& records = planned_[collection];
            Json::Value batch;
            for (const std::string& name : is_dry_run ? Json::Value::Members() : records.getMemberNames()) {
                batch[str_cat(collection, "/", name)] = records[name];
                if (json_line(batch).size() > kImportBatchBytes) send(std::exchange(batch, {}), false);
            }
            if (!batch.empty()) send(batch, false);
            str_append(&counts, counts.empty() ? "" : ", ", records.size(), " ", collection);
        }
        std::puts(str_cat(is_dry_run ? "would import " : "imported ", counts, "; ", unchanged_, " already present, ",
                          skipped_, " skipped")
                      .c_str());
    }

    MinioImportResult result() const {
        MinioImportResult result{.weakened = weakened_.size()};
        for (const char* collection : kOrder) result.added += planned_[collection].size();
        for (const Json::Value& user : planned_["users"]) result.disabled_users += user.isMember("disabled");
        return result;
    }

 private:
    static constexpr const char* kOrder[] = {"policies", "groups", "users", "keys"};

    static void print(std::string_view line) { std::puts(one_line(line).c_str()); }

    void note_weakened(std::string label) {
        constexpr std::string_view kNoun = "policy ";
        const bool is_built_in = label.starts_with(kNoun) && is_built_in_policy(label.substr(kNoun.size()));
        (is_built_in ? weakened_built_ins_ : weakened_).insert(std::move(label));
    }

    Json::Value translate(std::string_view label, const Json::Value& policy) {
        try {
            const TranslatedPolicy translated = translate_minio_policy(policy);
            for (const std::string& notice : translated.notices) print(str_cat(label, ": ", notice));
            if (!translated.notices.empty()) note_weakened(std::string(label));
            return translated.document;
        } catch (const std::runtime_error& error) {
            throw SkippedRecord(error.what());
        }
    }

    void skip(std::string_view noun, std::string_view name, std::string_view why) {
        ++skipped_;
        note_weakened(str_cat(noun, " ", name));
        print(str_cat("skipped ", noun, " ", name, ": ", why));
    }

    void remember(const char* collection, Json::Value record) {
        Json::Value name;
        record.removeMember("name", &name);
        if (is_automatic_uid(record.get("uid", 0).asUInt())) {  // The cluster has added these.
            record.removeMember("uid");
            record.removeMember("owns_nobody");
        }
        present_[str_cat(collection, "/", name.asString())] = std::move(record);
    }

    void send(const Json::Value& records, bool is_dry_run) const {
        Json::Value body;
        body["records"] = records;
        body["dry_run"] = is_dry_run;
        body["new_users"] = true;
        call_("POST", "import", body);
    }

    void plan_each(const char* file, const char* noun,
                   void (MinioImport::*plan_one)(const std::string&, const Json::Value&)) {
        for (const std::string& name : files_[file].getMemberNames()) {
            try {
                (this->*plan_one)(name, files_[file][name]);
            } catch (const SkippedRecord& why) {
                skip(noun, name, why.what());
            } catch (const Json::LogicError&) {
                skip(noun, name, "a field has the wrong type");
            }
        }
    }

    // Returns whether the cluster has the same record already. Throws SkippedRecord if it cannot be added.
    bool check(const char* collection, const std::string& name, const Json::Value& record) const {
        const RecordKind& kind = *find_record_kind(collection);
        const std::string path = str_cat(collection, "/", name);
        Json::Value fields = record, probe;
        fields.removeMember("secret");
        for (const std::string& problem : {problem_with_name(kind, name), problem_with_record(kind, fields)}) {
            if (!problem.empty()) throw SkippedRecord(problem);
        }
        if (planned_[collection].isMember(name)) throw SkippedRecord("the export has two records of this name");
        if (!present_.isMember(path)) return false;
        try {
            probe[path] = record;
            if (record.isMember("secret")) send(probe, true);  // Only the cluster can compare the secret.
            if (present_[path] == fields) return true;
        } catch (const AccessRefused& refusal) {
            if (refusal.code != AccessRefused::kConflict) throw;
        }
        throw SkippedRecord(str_cat("the cluster has a different ", kind.noun, " named ", name));
    }

    void add(const char* collection, const std::string& name, const Json::Value& record) {
        if (check(collection, name, record)) {
            ++unchanged_;
        } else {
            planned_[collection][name] = record;
        }
        accepted_.insert(str_cat(collection, "/", name));
    }

    // Release 0.5 imported users without ignore_acls.
    void add_user(const std::string& name, Json::Value record) {
        if (present_.get("users/" + name, {}) == record) {
            unmarked_users_.push_back(name);
        } else {
            record["ignore_acls"] = true;
        }
        add("users", name, record);
    }

    void plan_policy(const std::string& name, const Json::Value& policy) {
        Json::Value record;
        record["document"] = translate("policy " + name, policy);
        if (record["document"].isNull()) {
            policy_names_[name] = "";
            throw SkippedRecord("it has no statement that applies to Sandstore");
        }
        const bool is_taken = present_.get("policies/" + name, record) != record;
        const std::string stored = is_taken ? "minio-" + name : name;
        add("policies", stored, record);
        if (is_taken) print(str_cat("policy ", name, ": named ", stored, ", because the cluster has a different one"));
        policy_names_[name] = stored;
    }

    Json::Value with_policies(const Json::Value& mapping) {
        Json::Value record(Json::objectValue);
        std::istringstream list(mapping["policy"].asString());
        for (std::string each; std::getline(list, each, ',');) {
            const std::string name(trim_blanks(each));
            if (!files_["policies"].isMember(name)) continue;  // MinIO ignores it too.
            if (!policy_names_.contains(name)) throw SkippedRecord(str_cat("its policy ", name, " was skipped"));
            if (weakened_built_ins_.contains("policy " + name)) weakened_.insert("policy " + name);
            if (!policy_names_.at(name).empty()) record["policies"].append(policy_names_.at(name));
        }
        return record;
    }

    void plan_group(const std::string& name, const Json::Value& group) {
        for (const Json::Value& member : group["members"]) groups_of_[member.asString()].push_back(name);
        if (group["status"] != "enabled") throw SkippedRecord("it is disabled");
        add("groups", name, with_policies(files_["group_mappings"][name]));
    }

    static Json::Value key_of(const std::string& user, const Json::Value& account) {
        Json::Value key;
        key["user"] = user;
        key["secret"] = json_string(account, "secretKey").value_or("");
        if (key["secret"].asString().empty()) throw SkippedRecord("the export has no secret key for it");
        return key;
    }

    void plan_user(const std::string& name, const Json::Value& user) {
        Json::Value record = with_policies(files_["user_mappings"][name]);
        if (user["status"] != "enabled") record["disabled"] = true;
        for (const std::string& group : groups_of_[name]) {
            if (files_["groups"][group]["status"] != "enabled") {
                record["disabled"] = true;
                print(str_cat("user ", name,
                              ": disabled, because some MinIO releases refuse all members of the disabled group ",
                              group, "; enable it with `sandstore user set ", name, " --no-disabled`"));
            } else if (accepted_.contains("groups/" + group)) {
                record["groups"].append(group);
            } else {
                throw SkippedRecord(str_cat("its group ", group, " was skipped"));
            }
        }
        // Bucket policies may name an existing user, who is somebody else if they have other keys but not this one.
        const auto is_own_key = [&name](const Json::Value& each) { return each["user"] == name; };
        if (!check("keys", name, key_of(name, user)) && std::any_of(present_.begin(), present_.end(), is_own_key))
            throw SkippedRecord("the cluster has a different user named " + name);
        add_user(name, record);
        add("keys", name, key_of(name, user));
    }

    std::string parent_of(const Json::Value& account) {
        std::string parent = account["parent"].asString();
        if (account["claims"].isMember("sub") || account["claims"].isMember("ldapUser"))
            throw SkippedRecord("it belongs to an LDAP or OpenID identity");
        if (files_["users"].isMember(parent)) {
            if (!accepted_.contains("users/" + parent))
                throw SkippedRecord(str_cat("its user ", parent, " was skipped"));
            return parent;
        }
        if (parent.empty() || parent != root_user_)
            throw SkippedRecord(
                str_cat("its parent is not in the export; if that is MinIO's root, use --minio-root-user=", parent));
        Json::Value record;
        record["policies"].append("readwrite");
        if (!has_root_user_) add_user(kMinioRootUser, record);
        has_root_user_ = true;
        return kMinioRootUser;
    }

    void plan_service_account(const std::string& name, const Json::Value& account) {
        if (name == "site-replicator-0") throw SkippedRecord("it is internal to MinIO");
        Json::Value key = key_of(parent_of(account), account);
        if (account["status"] != "on" && account["status"] != "enabled") key["disabled"] = true;
        const std::string expiry = account["expiration"].asString();
        if (!expiry.empty() && expiry != "1970-01-01T00:00:00Z" && !expiry.starts_with("0001-"))
            key["expires"] = expiry;
        const Json::Value& policy = account["sessionPolicy"];
        if (!policy["Statement"].empty() || account["claims"]["sa-policy"] == "embedded-policy") {
            key["policy"] = translate("access key " + name, policy);
            if (key["policy"].isNull()) throw SkippedRecord("its inline policy allows nothing in Sandstore");
        }
        key["policy"] = service_account_policy(key["policy"]);
        add("keys", name, key);
    }

    const Json::Value files_;
    const AccessCaller& call_;
    const std::string root_user_;
    Json::Value present_;                              // The cluster's records, by path.
    Json::Value planned_;                              // By collection and name.
    std::set<std::string> accepted_;                   // The paths of the export's records that are planned or present.
    std::map<std::string, std::string> policy_names_;  // By MinIO's name. Empty: the policy has no effect.
    std::map<std::string, std::vector<std::string>> groups_of_;
    std::vector<std::string> unmarked_users_;
    std::set<std::string> weakened_;            // Such as "policy NAME".
    std::set<std::string> weakened_built_ins_;  // Every MinIO has them, so they count only if they are attached.
    bool has_root_user_ = false;
    size_t unchanged_ = 0;
    size_t skipped_ = 0;
};

}  // namespace

void import_minio_identities(const std::string& path, const AccessCaller& call, const std::string& root_user,
                             bool is_dry_run) {
    Json::Value files;
    try {
        files = read_iam_export(path);
    } catch (const std::exception& error) {
        throw std::runtime_error(str_cat("cannot import ", path, ": ", error.what()));
    }
    MinioImport job(std::move(files), call, root_user);
    job.plan();
    job.apply(is_dry_run);
}

MinioImportResult import_minio_archive(std::string_view archive, const AccessCaller& call, const std::string& root_user,
                                       bool is_dry_run) {
    MinioImport job(parse_iam_export(archive), call, root_user);
    job.plan();
    job.apply(is_dry_run);
    return job.result();
}

bool has_minio_identities(std::string_view archive) {
    Json::Value files = parse_iam_export(archive), policies;
    files.removeMember("policies", &policies);
    return !std::ranges::all_of(policies.getMemberNames(), is_built_in_policy) ||
           std::any_of(files.begin(), files.end(), [](const Json::Value& file) { return !file.empty(); });
}

}  // namespace sandstore
