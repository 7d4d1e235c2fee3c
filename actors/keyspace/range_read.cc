#include "actors/keyspace/range_read.h"

#include <algorithm>
#include <compare>
#include <map>
#include <vector>

#include "actors/keyspace/keyspace_table.h"

namespace sandstore::keyspace {
namespace {

using Range = Etcd::RangeRequest;

constexpr size_t kPairOverheadBytes = 64;
constexpr size_t kValueLookupReads = 4;      // A lookup costs as much as a few steps of a cursor,
constexpr size_t kValueBytesPerRead = 1024;  // and comparing a long value costs more.
constexpr size_t kPageReadsMax = 10 * kPageItemsMax;

struct Version {
    std::string_view key;
    Entry entry;
    std::string_view value;  // Set only for sorting by value.
};

// The keys of a span at one revision, in ascending order: the current keys, corrected by the history since then.
class VersionCursor {
 public:
    VersionCursor(const StoreView& store, KeySpan span, int64_t revision, Usage* usage)
        : store_(store), current_(store.keys_in(span)), count_(current_.size()) {
        if (revision > 0) undo_after(span, revision, usage);
        undone_at_ = undone_.begin();
        if (current_.size() > 0) row_ = store.rows().nth(current_.begin);
    }

    uint64_t count() const { return count_; }

    // Skips to the last `keys` keys, if that is possible without visiting the others.
    void keep_last(uint64_t keys) {
        if (!undone_.empty() || current_.size() <= keys) return;
        current_.begin = current_.end - keys;
        row_ = store_.rows().nth(current_.begin);
    }

    bool next(Version* out) {
        while (current_.size() > 0 || undone_at_ != undone_.end()) {
            const bool has_row = current_.size() > 0;
            const std::string_view key = has_row ? row_.key().view().substr(1) : std::string_view();
            if (undone_at_ != undone_.end() && (!has_row || undone_at_->first <= key)) {
                *out = {undone_at_->first, undone_at_->second, {}};
                ++undone_at_;
            } else {
                *out = {key, decode_entry(row_.value().unpack().value), {}};
            }
            if (has_row && key == out->key) {
                ++current_.begin;
                row_.next();
            }
            if (out->entry.exists()) return true;
        }
        return false;
    }

 private:
    void undo_after(KeySpan span, int64_t revision, Usage* usage) {
        auto at = store_.rows().lower_bound(event_row_key(RowKind::kHistory, revision + 1, 0));
        for (; at.valid() && is_kind(at.key(), RowKind::kHistory) && ++usage->reads <= kReadsMax; at.next()) {
            const Event event = decode_event(at.value().unpack().value);
            if (!span.contains(event.key)) continue;
            undone_.emplace(event.key, event.before);  // The first change of a key has its state at `revision`.
            count_ += (event.before.exists() ? 1 : 0);
            count_ -= (event.after.exists() ? 1 : 0);
        }
    }

    const StoreView& store_;
    StoreView::Positions current_;  // Not yet visited.
    StoreView::Cursor row_;
    uint64_t count_;
    std::map<std::string_view, Entry> undone_;
    std::map<std::string_view, Entry>::const_iterator undone_at_;
};

bool has_revision_bounds(const Range& request) {
    return request.min_mod_revision() != 0 || request.max_mod_revision() != 0 || request.min_create_revision() != 0 ||
           request.max_create_revision() != 0;
}

bool is_within_bounds(const Range& request, const Entry& entry) {
    const auto within = [](int64_t revision, int64_t min, int64_t max) {
        return (min == 0 || revision >= min) && (max == 0 || revision <= max);
    };
    return within(entry.mod_revision, request.min_mod_revision(), request.max_mod_revision()) &&
           within(entry.create_revision, request.min_create_revision(), request.max_create_revision());
}

std::strong_ordering order_by(Range::SortTarget target, const Version& one, const Version& other) {
    switch (target) {
        case Range::VERSION:
            return one.entry.version <=> other.entry.version;
        case Range::CREATE:
            return one.entry.create_revision <=> other.entry.create_revision;
        case Range::MOD:
            return one.entry.mod_revision <=> other.entry.mod_revision;
        case Range::VALUE:
            return one.value <=> other.value;
        default:
            return one.key <=> other.key;
    }
}

std::string_view value_for_comparing(const StoreView& store, const Entry& entry, Usage* usage) {
    usage->reads += kValueLookupReads + entry.value_bytes / kValueBytesPerRead;
    return store.value(entry);
}

void add_pair(const StoreView& store, const Range& request, const Version& version, Usage* usage,
              Etcd::RangeResponse* response) {
    Etcd::KeyValue* pair = response->add_kvs();
    store.fill(version.key, version.entry, !request.keys_only(), pair);
    usage->add_response(*pair);
    usage->reads += kValueLookupReads;
}

void read_in_key_order(const StoreView& store, const Range& request, VersionCursor& cursor, Usage* usage,
                       Etcd::RangeResponse* response, std::string* next_key) {
    size_t examined = 0;
    for (Version version; usage->refusal() == Result::NONE && cursor.next(&version); ++usage->reads) {
        const bool is_at_limit = request.limit() > 0 && response->kvs_size() >= request.limit();
        const bool is_page_full = static_cast<size_t>(response->kvs_size()) >= kPageItemsMax ||
                                  usage->response_bytes >= kPageBytesMax || ++examined > kPageReadsMax;
        if (next_key != nullptr && is_page_full && !is_at_limit) {
            *next_key = version.key;
            return;
        }
        if (!is_within_bounds(request, version.entry)) continue;
        if (is_at_limit) return response->set_more(true);
        add_pair(store, request, version, usage, response);
    }
}

void read_sorted(const StoreView& store, const Range& request, VersionCursor& cursor, Usage* usage,
                 Etcd::RangeResponse* response) {
    const uint64_t limit = request.limit() > 0 ? static_cast<uint64_t>(request.limit()) : INT64_MAX;
    const bool is_filtered = has_revision_bounds(request);
    // Given a sort target without an order, etcd sorts only the first limit + 1 keys.
    const uint64_t candidates_max = request.sort_order() == Range::NONE && !is_filtered ? limit + 1 : UINT64_MAX;
    if (request.sort_target() == Range::KEY && !is_filtered) cursor.keep_last(limit + 1);
    std::vector<Version> found;
    for (Version version; found.size() < candidates_max && cursor.next(&version);) {
        if (++usage->reads > kReadsMax) return;
        if (!is_within_bounds(request, version.entry)) continue;
        if (request.sort_target() == Range::VALUE) version.value = value_for_comparing(store, version.entry, usage);
        found.push_back(version);
    }
    const auto wanted = std::min<uint64_t>(limit, found.size());
    const auto comes_first = [&request](const Version& one, const Version& other) {
        const std::strong_ordering order = order_by(request.sort_target(), one, other);
        if (std::is_eq(order)) return one.key < other.key;
        return request.sort_order() == Range::DESCEND ? std::is_gt(order) : std::is_lt(order);
    };
    std::partial_sort(found.begin(), found.begin() + static_cast<ptrdiff_t>(wanted), found.end(), comes_first);
    response->set_more(wanted < found.size());
    for (size_t i = 0; i < wanted && usage->refusal() == Result::NONE; ++i) {
        add_pair(store, request, found[i], usage, response);
    }
}

bool holds_for(const StoreView& store, const Etcd::Compare& compare, const Entry& entry, Usage* usage) {
    std::strong_ordering order = entry.version <=> compare.version();
    if (compare.target() == Etcd::Compare::CREATE) order = entry.create_revision <=> compare.create_revision();
    if (compare.target() == Etcd::Compare::MOD) order = entry.mod_revision <=> compare.mod_revision();
    if (compare.target() == Etcd::Compare::LEASE) order = entry.lease <=> compare.lease();
    if (compare.target() == Etcd::Compare::VALUE) {
        order = value_for_comparing(store, entry, usage) <=> std::string_view(compare.value());
    }
    switch (compare.result()) {
        case Etcd::Compare::GREATER:
            return std::is_gt(order);
        case Etcd::Compare::LESS:
            return std::is_lt(order);
        case Etcd::Compare::NOT_EQUAL:
            return std::is_neq(order);
        default:
            return std::is_eq(order);
    }
}

}  // namespace

void Usage::add_response(const Etcd::KeyValue& pair) {
    response_bytes += kPairOverheadBytes + pair.key().size() + pair.value().size();
}

Refusal Usage::refusal() const {
    if (response_bytes > kResponseBytesMax) return Result::RESPONSE_TOO_LARGE;
    return reads > kReadsMax ? Result::TOO_MANY_KEYS_READ : Result::NONE;
}

Refusal check_revision(const StoreView& store, const Range& request) {
    if (request.revision() > store.meta().revision) return Result::FUTURE_REVISION;
    return request.revision() > 0 && request.revision() < store.meta().compacted ? Result::COMPACTED : Result::NONE;
}

bool is_in_key_order(const Range& request) {
    return request.sort_target() == Range::KEY && request.sort_order() != Range::DESCEND;
}

Refusal read_range(const StoreView& store, const Range& request, Usage* usage, Etcd::RangeResponse* response,
                   std::string* next_key) {
    VersionCursor cursor(store, span_of(request), request.revision(), usage);
    response->set_count(static_cast<int64_t>(cursor.count()));
    if (request.count_only()) return usage->refusal();
    if (is_in_key_order(request)) {
        read_in_key_order(store, request, cursor, usage, response, next_key);
    } else {
        read_sorted(store, request, cursor, usage, response);
    }
    return usage->refusal();
}

bool holds(const StoreView& store, const Etcd::Compare& compare, Usage* usage) {
    VersionCursor cursor(store, span_of(compare), 0, usage);
    // A key that does not exist has zeros for its numbers, and no value that could match.
    if (cursor.count() == 0) return compare.target() != Etcd::Compare::VALUE && holds_for(store, compare, {}, usage);
    for (Version version; ++usage->reads <= kReadsMax && cursor.next(&version);) {
        if (!holds_for(store, compare, version.entry, usage)) return false;
    }
    return true;
}

}  // namespace sandstore::keyspace
