// The gateway's side of an import (protocol/imports.h, services/objects/bucket_import.h). Everything throws Error.
#pragma once

#include "services/s3/call.h"

namespace sandstore::s3 {

// The subresource kImportParameter.
Task<> get_import_support(Call& call);  // Of the cluster: what the plan of an import must know.
Task<> get_import(Call& call);
Task<> advance_import(Call& call);  // Begins a run, or opens the bucket.
Task<> delete_import(Call& call);

// Gives 503 if the bucket is closed and the caller is no administrator.
void demand_admitted(Call& call, const Bucket& bucket);
// Refuses kImportHeader from others than administrators, and on operations that would ignore it.
void check_import_header(Call& call);
// Versioning and object lock cannot be undone, so only the current run may set them on a closed bucket. Call it inside
// the compare-and-swap on the bucket's row.
void check_imported_setting(const Call& call, const pb::Bucket& bucket);

// These do nothing unless the request has kImportHeader.
Task<> describe_import(Call& call, pb::Bucket* created);
void add_import(const Call& call, pb::ChangeObject* step);  // After the step has its kind.
// Adds what the importer compares to an entry of a listing.
void add_listed_import(const Call& call, const pb::ObjectVersion& object, XmlWriter* xml);

bool is_import(const Call& call);
// The time that a new retention must lie beyond. An import also takes one that has expired.
uint64_t retention_start_us(const Call& call);
// Takes user metadata as it is, where an ordinary upload encodes what is not ASCII, as AWS does.
void keep_imported_metadata(const Call& call, pb::ObjectVersion* object);

}  // namespace sandstore::s3
