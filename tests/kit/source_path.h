// Finds data files in the source tree. Link the target sandstore_source_path.
#pragma once

namespace sandstore {

// The absolute path of the source tree. Only one small object knows it, so all clones can share the other objects.
const char* source_directory();

}  // namespace sandstore
