// Lists the objects of a directory bucket in key order. The cost of a page does not depend on the number of files.
//
// Directory entries are sorted by name, but a directory's keys begin with "name/": so "a.txt" comes before everything
// in the directory "a". The walk therefore defers a directory until the names that sort before its keys have passed.
#pragma once

#include "actors/directory_bucket/served_tree.h"

namespace sandstore {

// Answers `query.list()` as a key range does (actors/objects/object_rows.h). Fails with EACCES if the caller may not
// list the prefix's directory. Leaves out what is in other such directories, and files whose paths cannot be keys.
Outcome list_keys(ServedTree& tree, const pb::ReadObjects& query, pb::ObjectsRead* result);

}  // namespace sandstore
