#include "actors/journal/subscriptions.h"

#include "runtime/hex.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore::journal {
namespace {

constexpr size_t kSubscriptionNameBytesMax = 255;
constexpr size_t kSubscriptionBytesMax = 16 << 10;
constexpr size_t kRecordedHeaderBytesMax = 8 << 10;
constexpr size_t kJournalPageBytes = 256 << 10;
constexpr int kDroppedPerRecordMax = 256;

std::string record_key(std::string_view name, uint64_t position) {
    return str_cat("r", name, '\0', big_endian(position));
}

void trim(JournalStore* store, uint64_t position, pb::Subscription* subscription) {
    position = std::min(position, subscription->last());
    if (position <= subscription->trimmed()) return;
    const std::string& name = subscription->name();
    const uint64_t entries = store->entries.size(), bytes = store->entries.payload_bytes();
    if (position == subscription->trimmed() + 1) {
        store->entries.erase(record_key(name, position));
    } else {
        store->entries.extract(record_key(name, 0), record_key(name, position + 1));
    }
    SANDSTORE_CHECK(entries - store->entries.size() == position - subscription->trimmed(), name, " had ",
                    entries - store->entries.size(), " records from ", subscription->trimmed(), " to ", position);
    subscription->set_bytes(subscription->bytes() - (bytes - store->entries.payload_bytes()));
    subscription->set_trimmed(position);
    auto& splits = *subscription->mutable_splits();
    while (!splits.empty() && splits[0].position() <= position) splits.erase(splits.begin());
}

void set_guard(JournalStore* store, const std::string& rule, pb::Subscription* subscription) {
    if (rule == subscription->guard()) return;
    subscription->set_guard(rule);
    if (!subscription->has_directory()) return;
    std::string key = str_cat("g", big_endian(subscription->directory().inode()), subscription->name());
    if (rule.empty()) {
        store->entries.erase(key);
    } else {
        set_entry(store, std::move(key), rule);
    }
}

void end_subscription(JournalStore* store, pb::Subscription subscription) {
    set_guard(store, "", &subscription);
    trim(store, subscription.last(), &subscription);
    store->entries.erase(str_cat(kSubscriptionKeys, subscription.name()));
    store->entries.erase(keys_of_directory(subscription.directory().inode()) + subscription.name());
    if (!store->entries.lower_bound(kSubscriptionKeys).valid()) store->entries = {};
}

bool is_overdue(const pb::Subscription& subscription, uint64_t clock_us) {
    return subscription.patience_us() != 0 && clock_us > subscription.active_us() + subscription.patience_us();
}

bool make_room(JournalStore* store) {
    const std::vector<std::string> names = keys_after(*store, kSubscriptionKeys);
    if (names.size() < kSubscriptionsMax) return true;
    std::optional<pb::Subscription> oldest;
    for (const std::string& name : names) {
        pb::Subscription other = find_subscription(*store, name).value();
        if (other.patience_us() == 0 || other.patience_us() > kShortPatienceUs) continue;
        if (!oldest || other.active_us() < oldest->active_us()) oldest = std::move(other);
    }
    if (oldest) end_subscription(store, *oldest);
    return oldest.has_value();
}

// Positions begin at the clock, so a late acknowledgement for an earlier subscription of this name trims nothing.
pb::Subscription new_subscription(const JournalStore& store, const pb::ChangeJournal& request, uint64_t clock_us) {
    pb::Subscription made = request.subscribe();
    made.set_name(request.name());
    made.set_last(clock_us);
    made.set_trimmed(clock_us);
    made.clear_bytes();
    made.clear_guard();
    made.set_life(store.checked_life);
    return made;
}

void rewind(JournalStore* store, pb::Subscription subscription) {
    subscription.set_rewound(true);
    subscription.set_gaps(subscription.gaps() + kUnrecordedGap);
    subscription.set_life(store->checked_life);
    save_subscription(store, subscription);
}

}  // namespace

std::string keys_of_directory(uint64_t inode) {
    return "d" + big_endian(inode);
}

std::optional<pb::Subscription> find_subscription(const JournalStore& store, std::string_view name) {
    std::optional<pb::Subscription> found;
    const std::string* text = find_entry(store, str_cat(kSubscriptionKeys, name));
    const bool is_valid = text == nullptr || found.emplace().ParseFromString(*text);
    SANDSTORE_CHECK(is_valid, "cannot parse the subscription ", name);
    return found;
}

void save_subscription(JournalStore* store, const pb::Subscription& subscription) {
    set_entry(store, str_cat(kSubscriptionKeys, subscription.name()), subscription.SerializeAsString());
}

std::vector<Guard> guards_of(const JournalStore& store, uint64_t directory) {
    const std::string prefix = directory == 0 ? "g" : "g" + big_endian(directory);
    std::vector<Guard> guards;
    for (auto at = store.entries.lower_bound(prefix); at.valid() && at.key().text.starts_with(prefix); at.next())
        guards.push_back({from_big_endian(at.key().text.substr(1, sizeof(uint64_t))), at.value().text});
    return guards;
}

// --- Recording

void append(JournalStore* store, std::string_view name, const pb::JournalRecord& record, uint64_t clock_us) {
    std::optional<pb::Subscription> found = find_subscription(*store, name);
    // The reader of a directory filters, because a record may stand for a tree or lack a name.
    if (!found || (!found->has_directory() && !record.key().starts_with(found->prefix()))) return;
    pb::Subscription& subscription = *found;
    if (subscription.last() == subscription.trimmed()) subscription.set_active_us(clock_us);
    if (is_overdue(subscription, clock_us)) return end_subscription(store, subscription);
    pb::JournalRecord brief;
    if (subscription.keys_only()) {
        brief.set_kind(record.kind());
        brief.set_key(record.key());
        brief.set_time_us(record.time_us());
        *brief.mutable_unknown_names() = record.unknown_names();
    }
    if (subscription.keys_only() && record.has_is_arrival()) {  // A two-way rule sends each version.
        brief.set_is_arrival(record.is_arrival());
        brief.set_version(record.version());
        brief.set_size(record.size());
        *brief.mutable_conflicts() = record.conflicts();
    }
    // A shortage stops the growth.
    uint64_t bytes_max = subscription.bytes_max();
    if (store->is_full) bytes_max = std::min(bytes_max, std::max(kShrunkBytes, subscription.bytes()));
    subscription.set_last(subscription.last() + 1);
    std::string key = record_key(name, subscription.last());
    std::string text = (subscription.keys_only() ? brief : record).SerializeAsString();
    subscription.set_bytes(subscription.bytes() + key.size() + text.size());
    set_entry(store, std::move(key), std::move(text));
    for (int dropped = 0; subscription.bytes() > bytes_max && dropped < kDroppedPerRecordMax; ++dropped) {
        trim(store, subscription.trimmed() + 1, &subscription);
        if (!planted("journal-overflow-unreported")) subscription.set_gaps(subscription.gaps() + 1);
    }
    save_subscription(store, subscription);
}

void describe(const pb::ObjectVersion& object, std::string etag, pb::JournalRecord* record) {
    record->set_size(object.size());
    record->set_etag(std::move(etag));
    if (!object.key_check().empty()) return;  // Only a client with the SSE-C key may see the headers.
    size_t bytes = 0;
    for (const pb::NamedValue& header : object.headers()) {
        bytes += header.name().size() + header.value().size();
        if (bytes <= kRecordedHeaderBytesMax) *record->add_headers() = header;
    }
}

pb::JournalRecord::Kind kind_of(const pb::ChangeObject::Amend& amendment) {
    if (amendment.has_tags())
        return amendment.tags().tags().empty() ? pb::JournalRecord::TAGS_REMOVED : pb::JournalRecord::TAGS_PUT;
    if (amendment.has_retention()) return pb::JournalRecord::RETENTION_PUT;
    return amendment.has_legal_hold() ? pb::JournalRecord::LEGAL_HOLD_PUT : pb::JournalRecord::METADATA_CHANGED;
}

void mark_rewound(JournalStore* store) {
    for (const std::string& name : keys_after(*store, kSubscriptionKeys))
        rewind(store, find_subscription(*store, name).value());
}

void begin_life(JournalStore* store, uint64_t life) {
    if (std::exchange(store->checked_life, life) == life) return;
    for (const std::string& name : keys_after(*store, kSubscriptionKeys)) {
        pb::Subscription subscription = find_subscription(*store, name).value();
        if (subscription.life() < life) rewind(store, std::move(subscription));
    }
}

// --- Readers

Outcome change(JournalStore* store, const pb::ChangeJournal& request, uint64_t clock_us, pb::JournalPage* page) {
    const std::string& name = request.name();
    if (name.empty() || name.size() > kSubscriptionNameBytesMax || name.find('\0') != std::string::npos ||
        request.subscribe().ByteSizeLong() > kSubscriptionBytesMax ||
        request.guard().size() > kSubscriptionNameBytesMax)
        return {pb::STATUS_EINVAL, "invalid subscription"};
    std::optional<pb::Subscription> found = find_subscription(*store, name);
    if (!found && request.has_subscribe()) {
        if (!make_room(store)) return {pb::STATUS_EMLINK, "too many subscriptions to changes (limit 2048)"};
        found = new_subscription(*store, request, clock_us);
        if (found->has_directory()) set_entry(store, keys_of_directory(found->directory().inode()) + name, "");
    }
    if (!found) return {};
    if (request.has_unsubscribe()) {
        end_subscription(store, *found);
        return {};
    }
    if (request.has_guard()) set_guard(store, request.guard(), &*found);
    if (request.has_subscribe()) found->set_bytes_max(request.subscribe().bytes_max());
    trim(store, planted("journal-trims-unread-records") ? found->last() : request.acknowledge().position(), &*found);
    found->set_acknowledged_gaps(std::clamp(request.acknowledge().gaps(), found->acknowledged_gaps(), found->gaps()));
    found->set_active_us(clock_us);
    save_subscription(store, *found);
    *page->mutable_subscription() = std::move(*found);
    return {};
}

void read(const JournalStore& store, const pb::ReadJournal& query, pb::JournalPage* page) {
    std::optional<pb::Subscription> found = find_subscription(store, query.name());
    if (!found) return;
    const pb::Subscription& subscription = *page->mutable_subscription() = std::move(*found);
    uint64_t position = std::clamp(query.after(), subscription.trimmed(), subscription.last());
    const uint64_t end = std::min(subscription.last(), position + std::min(query.limit(), kPageRecords));
    auto at = store.entries.upper_bound(record_key(query.name(), position));
    for (size_t bytes = 0; position < end && bytes < kJournalPageBytes; at.next()) {
        pb::JournalRecord& record = *page->add_records();
        const bool is_valid = at.valid() && record.ParseFromString(at.value().text);
        SANDSTORE_CHECK(is_valid, query.name(), " lacks the record after ", position);
        record.set_position(++position);
        bytes += at.value().text.size();
    }
    page->set_position(position);
}

// A replica that is behind the reader has none.
bool has_news(const JournalStore& store, const pb::ReadJournal& query) {
    if (!query.has_wait()) return true;
    const std::optional<pb::Subscription> found = find_subscription(store, query.name());
    return !found || found->last() > query.after() || found->gaps() > query.wait().gaps();
}

}  // namespace sandstore::journal
