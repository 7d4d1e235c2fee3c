// Names what etcd has committed and a copy lacks. The functions throw std::runtime_error if etcd does not respond.
#pragma once

#include "apps/etcd_import/source.h"

namespace sandstore::etcd_import {

// Returns a phrase such as "the delete of /a at revision 7", or nothing if etcd is still at `copied_revision`.
std::string missed_key_changes(Source& source, int64_t copied_revision);
// Also compares the leases, because a grant, or the end of a lease without keys, makes no revision.
std::string missed_changes(Source& source, int64_t copied_revision, const std::set<int64_t>& copied_leases);

}  // namespace sandstore::etcd_import
