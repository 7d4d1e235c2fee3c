#include "actors/root/cluster_dialect.h"

#include "actors/objects/object_keys.h"
#include "runtime/text.h"

namespace sandstore {

std::string dialect_record(std::string_view dialect) {
    return str_cat(R"({"dialect":")", dialect, R"("})");  // As json_line() writes it.
}

std::string_view dialect_in_record(std::string_view record) {
    return record == dialect_record(kMinioDialect) ? kMinioDialect : kAwsDialect;
}

bool creates_table_of_buckets(const pb::Mutation& mutation) {
    return mutation.make_table().name() == kBucketsTable || mutation.recover_group().adopt().table() == kBucketsTable;
}

void set_default_dialect(const std::string& dialect, pb::Mutation* mutation) {
    if (!creates_table_of_buckets(*mutation) || (dialect.empty() && !mutation->has_first_dialect())) return;
    mutation->mutable_first_dialect()->set_node_default(dialect);
}

Outcome check_first_dialect(const pb::Mutation& mutation) {
    if (!mutation.has_first_dialect()) return {};
    const pb::FirstDialect& first = mutation.first_dialect();
    // Creating that table takes the same permission as choosing a dialect.
    if (!creates_table_of_buckets(mutation) || (first.has_restored() && !mutation.has_make_table()))
        return {pb::STATUS_INVALID_ARGUMENT, "a dialect can be given only when creating the table of buckets"};
    for (const std::string& dialect : {first.restored(), first.node_default()}) {
        if (!dialect.empty() && dialect != kAwsDialect && dialect != kMinioDialect)
            return {pb::STATUS_INVALID_ARGUMENT, "the dialect must be aws or minio"};
    }
    return {};
}

Outcome store_first_dialect(const pb::FirstDialect& first, bool is_table_new, uint64_t index, IdentityTable* identities,
                            pb::MutationResult* result) {
    if (const std::string* stored = identities->records().find(kDialectRecord)) {
        result->set_s3_dialect(std::string(dialect_in_record(*stored)));
        return {};
    }
    const std::string& dialect = first.restored().empty() && is_table_new ? first.node_default() : first.restored();
    if (dialect.empty()) return {};
    pb::ChangeIdentities change;
    change.set_version(identities->version());
    change.add_records()->set_path(kDialectRecord);
    change.mutable_records(0)->set_json(dialect_record(dialect));
    const Outcome outcome = identities->change(change, index);
    if (outcome.ok()) result->set_s3_dialect(dialect);
    return outcome;
}

}  // namespace sandstore
