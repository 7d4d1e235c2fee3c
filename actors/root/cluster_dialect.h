// The identity record that holds the cluster's S3 dialect (services/s3/dialect.h). Earlier releases ignore it.
//
// A cluster that has a table of buckets and no such record follows AWS. So the entry that creates that table also
// stores the dialect, whichever client has asked for the table (pb::FirstDialect).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "actors/root/identity_table.h"
#include "actors/state/outcome.h"
#include "messages/fs.pb.h"

namespace sandstore {

inline constexpr const char* kDialectRecord = "settings/s3";
inline constexpr std::string_view kAwsDialect = "aws";
inline constexpr std::string_view kMinioDialect = "minio";

std::string dialect_record(std::string_view dialect);         // The record's JSON.
std::string_view dialect_in_record(std::string_view record);  // An unknown record means AWS.

// Whether the mutation creates the table of buckets if there is none.
bool creates_table_of_buckets(const pb::Mutation& mutation);

// On the leader: replaces whatever default the client has named. `dialect` may be empty.
void set_default_dialect(const std::string& dialect, pb::Mutation* mutation);

Outcome check_first_dialect(const pb::Mutation& mutation);

// Call after the mutation has been applied. Fails with ENOSPC if the identity records are at their limit.
Outcome store_first_dialect(const pb::FirstDialect& first, bool is_table_new, uint64_t index, IdentityTable* identities,
                            pb::MutationResult* result);

}  // namespace sandstore
