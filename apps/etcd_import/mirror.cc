#include "apps/etcd_import/mirror.h"

#include "actors/keyspace/keyspace_table.h"
#include "apps/copy/interruption.h"
#include "runtime/text.h"

namespace sandstore::etcd_import {
namespace {

constexpr int kCopyAttemptsMax = 10;

// All keys of one side, in order.
class KeyScan {
 public:
    using ReadPage = std::function<Etcd::RangeResponse(const std::string& from)>;

    explicit KeyScan(ReadPage read) : read_(std::move(read)), page_(read_("")) {}

    const Etcd::KeyValue* current() const { return index_ < page_.kvs_size() ? &page_.kvs(index_) : nullptr; }
    void next() {
        if (++index_ < page_.kvs_size() || !page_.more()) return;
        page_ = read_(page_.kvs(index_ - 1).key() + '\0');
        index_ = 0;
    }

 private:
    const ReadPage read_;
    Etcd::RangeResponse page_;
    int index_ = 0;
};

bool is_same_version(const Etcd::KeyValue& one, const Etcd::KeyValue& other) {
    return one.create_revision() == other.create_revision() && one.mod_revision() == other.mod_revision() &&
           one.version() == other.version() && one.lease() == other.lease() && one.value() == other.value();
}

}  // namespace

void Mirror::compare(int64_t revision, const OnDifference& on_difference) {
    KeyScan theirs([&](const std::string& from) { return source_.page(from, revision); });
    KeyScan ours([&](const std::string& from) { return target_.page(from); });
    while (true) {
        const Etcd::KeyValue* wanted = theirs.current();
        const Etcd::KeyValue* found = ours.current();
        if (wanted == nullptr && found == nullptr) return;
        if (wanted != nullptr && found != nullptr && wanted->key() != found->key())
            (wanted->key() < found->key() ? found : wanted) = nullptr;
        if (wanted == nullptr || found == nullptr || !is_same_version(*wanted, *found)) on_difference(wanted, found);
        if (wanted != nullptr) theirs.next();
        if (found != nullptr) ours.next();
    }
}

// A lease that has ended is still needed until the deletes of its keys arrive.
void Mirror::copy_lease(int64_t id) {
    if (id == 0 || ttls_s_.contains(id)) return;
    const int64_t ttl_s = std::max(source_.granted_ttl_s(id), keyspace::kLeaseTtlMinS);
    target_.set_lease(id, ttl_s);
    ttls_s_[id] = ttl_s;
}

void Mirror::copy_leases() {
    const std::set<int64_t> wanted = source_.leases();
    for (const int64_t id : wanted) copy_lease(id);
    for (const int64_t id : target_.leases()) {
        if (wanted.contains(id)) continue;
        target_.end_lease(id);
        ttls_s_.erase(id);
    }
}

void Mirror::copy_key(const Etcd::KeyValue& pair) {
    copy_lease(pair.lease());
    target_.set_key(pair);
}

void Mirror::copy_keys(int64_t revision) {
    compare(revision, [this](const Etcd::KeyValue* wanted, const Etcd::KeyValue* found) {
        wanted != nullptr ? copy_key(*wanted) : target_.remove_key(found->key());
    });
    revision_ = revision;
}

void Mirror::apply_events() {
    for (const Etcd::Event& event : source_.events_after(revision_)) {
        if (event.kv().mod_revision() > revision_ + 1) throw HistoryLost();  // Every revision has an event.
        event.type() == Etcd::Event::PUT ? copy_key(event.kv()) : target_.remove_key(event.kv().key());
        revision_ = event.kv().mod_revision();
    }
}

// An etcd that has lost its data keeps its cluster ID, and the copy may then be the only one.
int64_t Mirror::source_revision() {
    const int64_t copied = std::max(revision_, target_.totals().revision());
    const int64_t newest = source_.revision();
    if (newest >= copied) return newest;
    target_.flush();  // Another run may have switched.
    throw std::runtime_error(
        str_cat("etcd has gone back to revision ", newest, ", and the copy has revision ", copied,
                ". The copy is kept. If etcd's data is the right one, run `sandstore kv drop --force ",
                keyspace::kTable, "` and start again"));
}

void Mirror::refresh_ttls() {
    // etcd starts the IDs that it chooses with the last 16 bits of a member's ID, and clears the sign bit.
    std::set<int64_t> prefixes;
    for (const uint64_t member : source_.members()) prefixes.insert(static_cast<int64_t>(member & 0x7fff));
    for (auto& [id, ttl_s] : ttls_s_) {
        // The minimum also stands for a lease that etcd's leader did not know yet.
        if (prefixes.contains(id >> 48) && ttl_s > keyspace::kLeaseTtlMinS) continue;
        throw_if_interrupted();
        const int64_t wanted_s = std::max(source_.granted_ttl_s(id), keyspace::kLeaseTtlMinS);
        if (std::exchange(ttl_s, wanted_s) != wanted_s) target_.set_lease(id, wanted_s);
    }
    target_.flush();
}

std::set<int64_t> Mirror::leases() const {
    std::set<int64_t> ids;
    for (const auto& [id, ttl_s] : ttls_s_) ids.insert(id);
    return ids;
}

int64_t Mirror::shortest_ttl_s() const {
    return ttls_s_.empty() ? 0 : std::ranges::min_element(ttls_s_, {}, &decltype(ttls_s_)::value_type::second)->second;
}

void Mirror::catch_up_and(const std::function<void()>& check) {
    for (int attempts = 1;; ++attempts) {
        try {
            const int64_t newest = source_revision();
            if (revision_ == 0) copy_keys(newest);
            while (revision_ < newest) apply_events();
            copy_leases();
            target_.flush();
            return check();
        } catch (const HistoryLost&) {
            if (attempts == kCopyAttemptsMax) throw;
            revision_ = 0;
        }
    }
}

void Mirror::catch_up() {
    catch_up_and([] {});
}

void Mirror::fail_verification(std::string_view difference) {
    target_.flush();  // Another run would explain the difference.
    throw std::runtime_error(str_cat("verification failed at revision ", revision_, ": ", difference,
                                     " differs. Run the command again to repair the copy"));
}

void Mirror::verify() {
    catch_up_and([this] {
        compare(revision_, [this](const Etcd::KeyValue* wanted, const Etcd::KeyValue* found) {
            fail_verification(str_cat("the key ", printable_key((wanted != nullptr ? wanted : found)->key())));
        });
        for (const auto& [id, ttl_s] : ttls_s_) {
            if (target_.granted_ttl_s(id) != ttl_s) fail_verification(str_cat("the lease ", id));
        }
    });
}

void Mirror::verify_count() {
    catch_up_and([this] {
        if (std::cmp_not_equal(source_.count(revision_), target_.totals().key_count()))
            fail_verification("the number of keys");
    });
}

}  // namespace sandstore::etcd_import
