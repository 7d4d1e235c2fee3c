// The row that marks a table while `sandstore backup restore` fills it.
#pragma once

#include <string_view>

namespace sandstore {

// Its value identifies the backup. Backups leave the row out.
inline constexpr std::string_view kRestoreMark{"\0sandstore-restore", 18};

}  // namespace sandstore
