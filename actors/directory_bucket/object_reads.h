// Reads the files of a directory bucket as objects.
#pragma once

#include "actors/fs/namespace.h"

namespace sandstore {

// A missing object is a refusal in `result`; served_tree.h lists the failures. An object comes with its content if
// that is short and inline.
Outcome read_file_objects(const Namespace& files, const pb::ReadFileObjects& query, pb::ObjectsRead* result);

}  // namespace sandstore
