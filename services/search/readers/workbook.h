// Reads the cells of an Excel workbook (ECMA-376, part 1, section 18).
#pragma once

#include "services/search/readers/zip_archive.h"

namespace sandstore::search {

// Adds the sheets' names, and a line for each row.
void read_workbook(ZipArchive* zip, Reading* reading);

}  // namespace sandstore::search
