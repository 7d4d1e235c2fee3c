// Moves the buckets of a server with their history, settings and identities (docs/design/server-migration.md). The
// closed buckets at the destination are its only state, so every method can be repeated after any interruption. All
// print to stdout, and throw std::runtime_error unless they have done all that they promise.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "apps/s3_import/identities.h"
#include "apps/s3_import/pass.h"

namespace sandstore::s3_import {

struct MigrationOptions {
    std::vector<std::string> buckets;  // Empty: all.
    std::vector<std::string> drives;   // For find_hidden_keys().
    LossKinds accepted;
    size_t threads = 1;
    bool reads_back = false;
    std::string source_access_key;
    std::string target_access_key;
    AccessCaller cluster;
};

class Migration {
 public:
    // Changes nothing.
    Migration(s3::Endpoint& source, s3::Endpoint& target, MigrationOptions options);

    void plan();         // Changes nothing.
    void copy();         // Plans, and repeats passes until little is left. The buckets stay closed.
    void switch_over();  // Needs a pass without changes. Then it opens the buckets, and compares them.
    void compare();

 private:
    struct Bucket {
        Bucket(s3::Endpoint& from, s3::Endpoint& to, const std::string& name, const ServerListing& server);

        SourceBucket source;
        TargetBucket target;
        SettingsPlan settings;
        PassResult last;  // After plan(), only its survey.
        uint64_t opened_us = UINT64_MAX;
    };
    struct Totals {
        uint64_t changes = 0;
        uint64_t took_us = 0;
    };

    std::vector<Bucket*> unopened();
    void read_settings(Bucket* bucket) const;
    SurveyTerms survey_terms(const Bucket& bucket) const;
    IdentityCopy read_identities() const;
    Losses bucket_losses();
    bool print_space();
    void print_notes();
    void print_next_step(const Losses& losses) const;
    Totals run_passes(int number, const std::vector<Bucket*>& buckets);
    void converge();

    s3::Endpoint& source_;
    s3::Endpoint& target_;
    const MigrationOptions options_;
    const TargetCluster cluster_;
    const ServerListing server_;
    std::deque<Bucket> buckets_;
    Losses identity_losses_;
    bool fits_ = true;
};

}  // namespace sandstore::s3_import
