#include "apps/etcd_import/missed_changes.h"

#include "apps/etcd_import/target.h"
#include "runtime/text.h"

namespace sandstore::etcd_import {
namespace {

// Names the first changes, and counts the others.
class ChangeList {
 public:
    void add(std::string_view change) {
        if (++count_ <= kNamedMax) text_ += str_cat(text_.empty() ? "" : ", ", change);
    }
    std::string text() const {
        return count_ <= kNamedMax ? text_ : str_cat(text_, " and ", count_ - kNamedMax, " more");
    }

 private:
    static constexpr size_t kNamedMax = 20;

    std::string text_;
    size_t count_ = 0;
};

}  // namespace

std::string missed_key_changes(Source& source, int64_t copied_revision) {
    ChangeList changes;
    const int64_t newest = source.revision();
    int64_t revision = copied_revision;
    try {
        while (revision < newest) {
            for (const Etcd::Event& event : source.events_after(revision)) {
                revision = event.kv().mod_revision();
                changes.add(str_cat(event.type() == Etcd::Event::PUT ? "the put of " : "the delete of ",
                                    printable_key(event.kv().key()), " at revision ", revision));
            }
        }
    } catch (const HistoryLost&) {
        changes.add(str_cat("revisions ", revision + 1, " to ", newest, ", whose history is lost"));
    }
    return changes.text();
}

std::string missed_changes(Source& source, int64_t copied_revision, const std::set<int64_t>& copied_leases) {
    const std::string keys = missed_key_changes(source, copied_revision);
    const std::set<int64_t> leases = source.leases();
    ChangeList changes;
    for (const int64_t id : copied_leases) {
        if (!leases.contains(id)) changes.add(str_cat("the end of lease ", id));
    }
    for (const int64_t id : leases) {
        if (!copied_leases.contains(id)) changes.add(str_cat("the grant of lease ", id));
    }
    return str_cat(keys, keys.empty() || changes.text().empty() ? "" : ", ", changes.text());
}

}  // namespace sandstore::etcd_import
