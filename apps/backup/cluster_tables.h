// All tables of a cluster, for one backup.
//
// Rows of buckets name files. Those are whole before a row names them, and stay for a while after it has ceased to
// (--s3-reclaim-delay): so these tables are read before the namespace, and wait in memory as that does. The others
// depend on nothing, and are read when their turn comes.
#pragma once

#include <map>

#include "actors/root/file_state.h"
#include "apps/backup/table_export.h"

namespace sandstore {

class ClusterTables {
 public:
    using Between = std::function<ClientStatus()>;  // As TableExport::run() has it.

    ClientStatus begin(Client& client, const Between& between);
    ClientStatus check_content(const FileState& files) const;  // The namespace has all that objects name.

    const std::vector<std::string>& names() const { return names_; }  // In order.
    ClientStatus give(Client& client, const std::string& name, const TableExport::Sink& sink,
                      const TableExport::Rewind& rewind, const Between& between) const;

 private:
    using Pieces = std::vector<std::pair<std::string, uint64_t>>;  // As a sink gets them.

    ClientStatus keep(Client& client, const std::string& name, const Between& between);

    std::vector<std::string> names_;
    std::map<std::string, Pieces> kept_;
};

}  // namespace sandstore
