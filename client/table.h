// A table for programs: keys with values, in the order of their bytes, changed all or nothing and watched for changes.
// What etcd is used for: settings, who is there, who does what.
//
// A row has a version, which rises with each change: "put it only if it is still as I read it" is how clients that do
// not know each other agree (pb::ChangeRows.Condition). Rows may hang on a lease, and go when nobody prolongs it.
// Every call is carried out once, however often it had to be sent; DEADLINE_EXCEEDED and UNAVAILABLE of a change
// mean: perhaps.
//
// A large table is in several groups, each with a range of the keys: they are split as they grow, and merged when
// little is left. Calls find their way by themselves, and wait while rows are on theirs. What is changed together must
// be in one range, or is refused: EXDEV. Versions count within a range.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/client.h"
#include "messages/fs.pb.h"

namespace sandstore {

class Table {
 public:
    // The client must outlive it. Whether there is such a table, the first call finds out: ENOENT.
    Table(Client& client, std::string name) : client_(client), name_(std::move(name)) {}

    ClientStatus make();  // EEXIST: it is there already.
    ClientStatus remove();
    static Result<std::vector<pb::Group>> list(Client& client);

    using NodeAddresses = std::map<std::string, std::string>;  // host:port by node ID.
    // Also sets `*addresses` to those of the groups' nodes. Nodes of earlier releases report none.
    static Result<std::vector<pb::Group>> list(Client& client, NodeAddresses* addresses);
    // Returns the options for a Client of `group`: those of `client`, with the group's nodes as further servers.
    static ClientOptions options_for(const Client& client, const pb::Group& group, const NodeAddresses& addresses);

    Result<std::optional<pb::TableRow>> get(std::string_view key);
    // Of the keys from `from` up to, but without, `to`, or to the end when that is empty. Over several ranges it is not
    // the state of one moment, and the version is that of the last one.
    Result<pb::RowsRead> read(const pb::KeyRange& range, uint32_t limit = 0, bool keys_only = false);
    Result<pb::RowsChanged> change(pb::ChangeRows changes);
    Result<pb::RowsChanged> put(std::string_view key, std::string_view value, uint64_t lease_id = 0);
    // 0: a new lease; its number is the result. Every range of the table is told.
    Result<uint64_t> lease(uint64_t lease_id, uint64_t lifetime_us);
    // As much of a range as is in one group, from its beginning on.
    Result<pb::KeyRange> first_part(const pb::KeyRange& range);

    static pb::KeyRange all();
    static pb::KeyRange only(std::string_view key);
    static pb::KeyRange with_prefix(std::string_view prefix);

 private:
    friend class TableWatch;

    ClientStatus learn(uint64_t timeout_us = 0);  // Which groups have keys by now. 0: the client's timeout.
    // The group that has the key; null: *why says why nobody is known to.
    const pb::Group* group_of(std::string_view key, ClientStatus* why);
    Client& client_of(const pb::Group& group);
    // Asks the group that has the key, and once more when it has moved to another one.
    template <typename Answer, typename Call>
    Result<Answer> ask(std::string_view key, const Call& call);
    ClientStatus lease_in(const pb::Group& group, pb::LeaseRows lease, uint64_t* id);

    Client& client_;
    const std::string name_;
    std::vector<pb::Group> groups_;  // In the order of their keys. Empty: not known.
    NodeAddresses addresses_;
    std::map<uint32_t, std::unique_ptr<Client>> clients_;
};

// The changes of a range, each once and in the order of its group, wherever the rows move meanwhile.
class TableWatch {
 public:
    // After this version; 0: from now on. The table must outlive it.
    TableWatch(Table& table, pb::KeyRange range, uint64_t after_version = 0)
        : table_(table), range_(std::move(range)), after_version_(after_version) {}

    // Waits up to `wait_us` for the next changes; an empty result is not an error. The first call can take the client's
    // timeout, and any call a few seconds more while servers do not respond.
    //
    // If `lost` is set, changes were missed: the range's history was too short, ranges were merged, or the table was
    // recreated, restored or recovered. Read the rows again, then continue. Fails with ENOENT if the table does not
    // exist, with UNAVAILABLE if a range has not responded for the client's timeout, and with EINVAL if `after_version`
    // is set and the keys span several ranges. After an error the next call resumes the watch.
    Result<pb::RowChanges> next(uint64_t wait_us);

 private:
    struct Place {  // The watched keys of one group.
        pb::KeyRange range;
        pb::Group group;
        uint64_t version = 0;      // Changes up to this one were returned.
        uint64_t heard_at_us = 0;  // The group's last response, by the monotonic clock; 0 after a failure.
        uint64_t failing_us = 0;   // Time spent on failed requests since then.
    };

    ClientStatus begin();
    std::vector<Place> places_of(const pb::KeyRange& range) const;
    ClientStatus follow_ranges();
    Result<uint64_t> newest_version(const Place& place, uint64_t timeout_us);
    Result<pb::RowChanges> poll(Place* place, uint64_t wait_us);
    Result<pb::RowChanges> note_failure(Place* place, const ClientStatus& status);
    void add_failing_time(uint64_t failed_us);

    Table& table_;
    const pb::KeyRange range_;
    uint64_t after_version_;
    std::vector<Place> places_;  // Empty: the watch has to begin, or to begin again.
    bool is_lost_ = false;       // The caller has yet to be told.
    uint64_t followed_at_us_ = 0;
    size_t turn_ = 0;
};

}  // namespace sandstore
