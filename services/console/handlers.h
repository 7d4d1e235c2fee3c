// The handlers of the console's routes. Each one sends a response or fills in Call::result, and throws cluster::Error.
#pragma once

#include "services/console/call.h"

namespace sandstore::console {

// user_calls.cc
Task<> get_me(Call& call);

// policy_check.cc
Task<> check_policy(Call& call);

// bucket_list.cc
Task<> list_buckets(Call& call);
Task<Json::Value> usable_buckets(Call& call, std::string after, size_t limit);

// forwarding.cc
Task<> forward_bucket(Call& call);
Task<> forward_object(Call& call);  // The bucket is Call::name, and the key is in the query.
Task<> forward_feeds(Call& call);
Task<> forward_search(Call& call);
Task<> forward_shared_object(Call& call, uint64_t shared_at_us);

// mount_calls.cc
Task<> list_mounts(Call& call);
Task<> evict_mount(Call& call);

// shares.cc
Task<> create_share(Call& call);
Task<> get_shared(Call& call);

// file_calls.cc
std::string checked_path(const Call& call, const std::string& path);
Json::Value entry_json(std::string_view name, const pb::Attributes& attributes);
Task<> list_files(Call& call);
Task<> stat_file(Call& call);
Task<> make_directory(Call& call);
Task<> make_parents(Call& call, std::string path);
Task<> rename_file(Call& call);
Task<> delete_file(Call& call);
Task<> list_trash(Call& call);
Task<> list_snapshots(Call& call);
Task<> create_snapshot(Call& call);
Task<> delete_snapshot(Call& call);
Task<> restore_file(Call& call);

// file_attributes.cc
Task<> set_file_attributes(Call& call);

// file_content.cc
Task<Message> open_file(Call& call, std::string path,
                        pb::StatusCode tolerated = pb::STATUS_OK);  // Needs read permission.
Task<> download_file(Call& call);
Task<> upload_file(Call& call);

// table_calls.cc
Task<> list_tables(Call& call);
Task<> create_table(Call& call);
Task<> delete_table(Call& call);
Task<> scan_rows(Call& call);
Task<> get_row(Call& call);
Task<> change_row(Call& call);
Task<> watch_rows(Call& call);

}  // namespace sandstore::console
