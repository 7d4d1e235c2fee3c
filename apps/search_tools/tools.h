// The members of SearchTools. apps/common/search_tools.h has their contracts.
#pragma once

#include "apps/common/search_tools.h"

namespace sandstore::search {

std::unique_ptr<IndexExport> make_index_export(const ClientOptions& options);
std::unique_ptr<IndexRestore> make_index_restore(const ClientOptions& options, std::string backup_id);
IndexReport check_indices(const ClientOptions& options, bool drops_orphans);
SegmentReport check_segments(const std::string& data_directory, const std::string& replica);
std::map<std::string, std::string> read_index_names(const ClientOptions& options);
ClientStatus recover_shards(const ClientOptions& options, const std::vector<pb::Group>& shards, bool is_forced,
                            std::vector<ShardRecovery>* found);

}  // namespace sandstore::search
