// Excel's number formats (ECMA-376, part 1, section 18.8.31), as an English locale shows them.
#pragma once

#include <string>
#include <string_view>

namespace sandstore::search {

// Applies the first section of `code` whose condition holds: its decimals, leading zeros, grouping, scaling, percent
// sign and literal text. A date is in ISO 8601 whatever the code, and a fraction or an exponent is a plain number.
std::string formatted_number(double number, std::string_view code, bool counts_days_from_1904);
// A date or time as `code` shows it, such as "15.03.2026" or "March 2026". Empty for other codes.
std::string displayed_date(double number, std::string_view code, bool counts_days_from_1904);
// Such as "1.23E+07" or "2 3/4". Empty for other codes.
std::string displayed_exponent_or_fraction(double number, std::string_view code);

}  // namespace sandstore::search
