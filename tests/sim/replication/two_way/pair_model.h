// The clients of PairedSites, and what they may expect. The model knows causality only from the listings that clients
// see, and shares no code with the rules or the state machine.
//
// Every object has its own content, by which the model knows it. It knows a delete marker by its version ID.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/replication/two_way/paired_sites.h"

namespace sandstore::feed {

class PairModel {
 public:
    using Writes = std::set<std::string>;
    // What the model knows about one site. It is part of a backup.
    struct Memory {
        Writes held;    // Whatever the site has ever listed.
        Writes purged;  // Deleted there for good.
        Writes expired_markers;
        std::map<std::string, std::string> current;  // By key, as last listed.
    };
    struct Backup {
        PairedSites::Backup data;
        Memory memory;
    };

    explicit PairModel(PairedSites& sites) : sites_(sites) {}

    void put(int site, const std::string& key);
    void put_at_both(const std::string& key);  // The same content, before the sites are paired.
    void remove(int site, const std::string& key);
    void tag(int site, const std::string& key);     // Some version.
    void purge(int site, const std::string& key);   // Deletes some version for good.
    void expire(int site, const std::string& key);  // As a lifecycle rule, if the key is deleted: all of its versions.
    Backup back_up(int site);
    void replace(int site, const Backup* backup);

    // Lists the site, and checks that no older write has displaced a newer one, and nothing has come back.
    PairedSites::Listing observe(int site);
    void check_converged();  // Call it when both rules are in sync.
    void check(bool holds, const std::string& otherwise);

    std::string violation;  // The first.

 private:
    struct Write {
        std::string key;
        bool is_marker = false;
        Writes follows;     // For certain.
        Writes may_follow;  // It is concurrent with all other earlier writes.
    };

    static std::string name_of(const PairedSites::Version& version);
    static Writes names_in(const std::vector<PairedSites::Version>& versions);
    void write(int site, const std::string& key, const std::string& content);  // Empty: a delete.
    void delete_version(int site, const std::string& key, const PairedSites::Version& version);
    std::string tags_of(int site, const std::string& key, const std::string& id);
    void check_versions(const std::string& key, std::array<std::vector<PairedSites::Version>, 2> versions);
    void check_current(const std::string& key, const std::string& current, const Writes& present);

    PairedSites& sites_;
    std::map<std::string, Write> writes_;
    std::array<Memory, 2> memories_;
    Writes twins_;
    std::set<std::string> purged_keys_;  // Their current versions may differ.
    std::set<std::string> expired_keys_;
    std::set<std::string> listed_conflicts_;
    uint64_t contents_ = 0;
};

}  // namespace sandstore::feed
