// One node's copy of the catalog's rows, and the state decoded from them.
//
// A read waits for a linearizable read of the head row that began after it. One such round is in flight and one is
// forming, so concurrent requests share it. If the table has changed, the round fetches the changes from the table's
// history, or all rows if the history is gone or belongs to a table that was recreated or rolled back.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "search/base/error.h"
#include "services/cluster/router.h"
#include "services/search/catalog/catalog.h"
#include "services/search/catalog/catalog_rows.h"

namespace sandstore::search {

class CatalogMirror {
 public:
    // Both arguments must outlive this.
    CatalogMirror(cluster::Router& router, const Catalog::Options& options) : router_(router), options_(options) {}

    // With `may_be_stale`, returns the last known state if the table does not answer in time. Throws Error.
    Task<CatalogPointer> read(bool may_be_stale);
    uint64_t stale_read_us() const { return stale_read_us_; }  // When that last happened.
    // Never older than what read() has returned, also on a node that started without a majority.
    const CatalogPointer& last_known() const { return stale_state_ ? stale_state_ : state_; }

    void unload_idle_mappings();  // Frees the parsed mappings that were not used since the previous call.
    Task<> run_job(std::function<void()> job) const;

 private:
    struct Copy {
        CatalogRows rows;
        uint64_t version = 0;       // Of the table's newest change that is in `rows`.
        uint64_t head_version = 0;  // Of the head row. 0: there is none.
    };
    struct Reader {
        bool may_be_stale = false;
        std::function<void(std::optional<Error>)> resume;  // With an error, the state is not known to be current.
    };

    Task<> keep_refreshing();
    Task<> watch_progress();
    Task<> refresh();
    Task<bool> follow_history(Copy& copy, uint64_t until_version, std::set<std::string>& changed);
    Task<Copy> read_all(cluster::Reading* reading);
    Task<pb::QueryResult> ask(Message query, cluster::Reading* reading = nullptr);
    void replace_copy(Copy fresh);
    Task<> decode_changes();
    Task<CatalogPointer> read_any_replica(Error failure);

    cluster::Router& router_;
    const Catalog::Options& options_;
    Copy copy_;
    std::set<std::string> undecoded_;  // The keys in which `copy_` is ahead of `state_`.
    CatalogPointer state_ = std::make_shared<CatalogState>();
    bool has_loaded_ = false;
    uint64_t stale_read_us_ = 0;
    CatalogPointer stale_state_;  // Until it has loaded: what some replica had, without a majority.

    std::vector<Reader> current_readers_;  // Of the round in flight.
    std::vector<Reader> next_readers_;
    uint64_t progress_us_ = 0;  // When the table last answered, or when this began to wait for it.
    uint64_t failed_us_ = 0;    // When a round last failed; 0 after one that succeeded.
    bool is_decoding_ = false;
    bool is_refreshing_ = false;
    bool is_watching_ = false;
    std::optional<Task<>> refresher_;
    std::optional<Task<>> watchdog_;
};

}  // namespace sandstore::search
