// Tells a scan that has a caption or a stamp from a text that has pictures.
#pragma once

#include <cstddef>
#include <string_view>

namespace sandstore::search {

// Courts and signing services add several lines to a scan. A typed page has 2,000 letters.
inline constexpr size_t kStampLettersMax = 500;

// Whether an image has enough pixels to show a page of text, unlike a logo. True also if its size is unknown, as
// for formats other than PNG, JPEG and GIF.
bool may_show_a_page(std::string_view image);

}  // namespace sandstore::search
