// Every operation of S3 that there is here: how it is asked for, which right it takes, and what does it.
#pragma once

#include "services/s3/call.h"

namespace sandstore::s3 {

struct Operation {
    enum Target { kService, kBucket, kObject };
    enum Check {
        kBefore,     // The gateway has seen to the right.
        kOnVersion,  // Likewise, by the tags and the ACL of the version, which is Call::object then.
        kItself,     // It depends on the body, the version or the upload.
    };

    std::string_view name;
    std::string_view method;
    Target target;
    std::string_view subresource;
    std::string_view action;
    Task<> (*run)(Call& call);
    Check check = kBefore;
};

const Operation& operation_of(const Request& request);  // Or NotImplemented, or MethodNotAllowed.
void announce_operations();                             // Adds them to known_operations().

// bucket_operations.cc
Task<> list_buckets(Call& call);
Task<> create_bucket(Call& call);
Task<> head_bucket(Call& call);
Task<> delete_bucket(Call& call);
Task<> get_location(Call& call);
Task<> get_bucket_setting(Call& call);
Task<> put_bucket_setting(Call& call);
Task<> delete_bucket_setting(Call& call);
Task<> get_policy_status(Call& call);
Task<> preflight(Call& call);

// list_operations.cc
Task<> list_objects(Call& call);
Task<> list_versions(Call& call);
Task<> list_uploads(Call& call);

// read_operations.cc
// Nothing: a download reads all parts, and any other request none. Invalid arguments are reported later.
std::optional<pb::PartSelection> parts_to_read(const Request& request);
Task<> get_object(Call& call);
Task<> get_attributes(Call& call);

// write_operations.cc
Task<> put_object(Call& call);
Task<> copy_object(Call& call);
Task<> post_object(Call& call);
Task<> delete_object(Call& call);
Task<> delete_objects(Call& call);

// dialect_operations.cc
Task<> get_dialect(Call& call);
Task<> put_dialect(Call& call);
Task<> get_absent_setting(Call& call);

// public_grants.cc
Task<> list_public_grants(Call& call);

// quota_operations.cc
Task<> get_bucket_quota(Call& call);
Task<> put_bucket_quota(Call& call);

// event_operations.cc
Task<> get_bucket_notification(Call& call);
Task<> put_bucket_notification(Call& call);
Task<> listen_for_events(Call& call);
Task<> administer_feeds(Call& call);
Task<> demand_removable(Call& call);         // The bucket is not the source of a rule that deletes.
Task<> name_replication_places(Call& call);  // A part of ListObjects, with which another cluster detects loops.

// batch_operations.cc
Task<> batch(Call& call);

// attribute_operations.cc
Task<> get_acl(Call& call);
Task<> put_acl(Call& call);
Task<> get_tagging(Call& call);
Task<> change_tagging(Call& call);
Task<> get_retention(Call& call);
Task<> put_retention(Call& call);
Task<> get_legal_hold(Call& call);
Task<> put_legal_hold(Call& call);

// upload_operations.cc
Task<> create_upload(Call& call);
Task<> upload_part(Call& call);
Task<> list_parts(Call& call);
Task<> complete_upload(Call& call);
Task<> abort_upload(Call& call);

}  // namespace sandstore::s3
