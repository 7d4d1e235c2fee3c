// What an import cannot carry over, by kind. The operator accepts each kind with --accept before a switch.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace sandstore::s3_import {

enum class Loss {
    kAcls,
    kEncryption,
    kEtags,
    kExpiry,
    kHidden,
    kKms,
    kNotifications,
    kReplication,
    kSettings,
    kSkippedUsers,
    kCustomerKeys,
    kTiers,
    kUnlisted,
    kUploads,
    kUsers,
    kVeeam,
};
using LossKinds = std::set<Loss>;

std::string_view name_of(Loss kind);
LossKinds parse_loss_kinds(std::string_view list);  // Comma separated. Throws std::invalid_argument.
std::string names_of(const LossKinds& kinds);       // The inverse.

// Not thread safe.
class Losses {
 public:
    // `what` follows the count in the report. `bucket` may be empty. A count of 0 adds nothing.
    void add(Loss kind, const std::string& bucket, uint64_t count, std::string what);
    void add_all(const Losses& others);

    bool has(Loss kind) const;
    LossKinds not_among(const LossKinds& accepted) const;
    void print(const LossKinds& accepted) const;  // One line for each kind and text.

 private:
    struct Tally {
        uint64_t count = 0;
        std::set<std::string> buckets;
    };

    std::map<std::pair<Loss, std::string>, Tally> tallies_;
};

void print_line(std::string_view line);  // To stdout, at once, and without control characters.

}  // namespace sandstore::s3_import
