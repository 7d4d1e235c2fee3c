#include "actors/objects/object_rows.h"

#include "actors/objects/ancestry.h"
#include "actors/objects/object_quota.h"
#include "actors/objects/part_index.h"

namespace sandstore {
namespace {

using List = pb::ReadObjects::List;

// Of one answer: they keep the turn short.
constexpr size_t kRowsLookedAtMax = 10'000;
constexpr size_t kBytesLookedAtMax = size_t{8} << 20;
constexpr size_t kAnswerBytesMax = size_t{1} << 20;
// A skip over a common prefix or old versions can miss the cache, which repeats the listing. Where it ends depends on
// the skip before, so it cannot be read ahead.
constexpr size_t kSkipsMax = 100;
constexpr size_t kSkipsBeforeSearch = 8;  // In a row, in a listing of versions.

// Beside the current rows, where those count.
RowKind rows_for(List::Kind kind) {
    if (kind == List::VERSIONS) return RowKind::kVersion;
    if (kind == List::UPLOADS) return RowKind::kUpload;
    if (kind == List::UNREGISTERED) return RowKind::kUnregistered;
    return kind == List::LOOSE ? RowKind::kLoose : RowKind::kCurrent;
}

bool parse(std::string_view value, google::protobuf::MessageLite* message) {
    return message->ParseFromArray(value.data(), static_cast<int>(value.size()));
}

class Listing {
 public:
    Listing(const RowTable& rows, const List& list, pb::ObjectsRead* result)
        : rows_(rows), list_(list), wanted_(rows_for(list.kind())), result_(result) {}

    // Gives how many rows it has looked at.
    size_t run(const std::string& from) {
        const std::string end = behind_prefix(list_.prefix());
        const auto is_before = [](std::string_view row, const std::string& bound) {
            return bound.empty() || row < bound;
        };
        seek(std::max(first_row(from), row_of(list_.prefix())));
        size_t steps = 0;
        for (; !is_over_ && at_.valid() && is_before(at_.key(), end) && is_before(at_.key(), rows_.to()); ++steps) {
            const bool is_full = static_cast<uint32_t>(result_->entries_size()) >= list_.limit();
            if (is_full || steps >= kRowsLookedAtMax || read_bytes_ > kBytesLookedAtMax ||
                answer_bytes_ > kAnswerBytesMax || skips_ >= kSkipsMax) {
                result_->set_next(std::string(at_.key().view()));
                return steps;
            }
            step();
        }
        // A common prefix may reach far into the ranges that follow.
        const std::string& next = std::max(sought_, rows_.to());
        if (!is_over_ && !rows_.to().empty() && is_before(next, end)) result_->set_next(next);
        return steps;
    }

 private:
    // Versions that were deleted since the page before have left an older one as the current: that is not passed over.
    std::string first_row(const std::string& from) const {
        if (list_.behind() == 0 && !list_.behind_null()) return from;
        const KeyRows key(rows_, from);
        // The id of an imported version is not its sequence.
        const auto named = key.find(list_.behind_null() ? kNullVersion : list_.behind());
        const uint64_t behind = named ? named->object.sequence() : list_.behind();
        const auto current = key.find(kCurrentVersion);
        if (behind == 0 || !current) return from;
        // In a paired bucket, the current version can have a lower sequence than those that are listed after it.
        const auto newest = key.newest_noncurrent();
        const bool is_out_of_order = newest && newest->object.sequence() > current->object.sequence();
        if (is_out_of_order && current->object.sequence() == behind) return newest->row;
        if (!is_out_of_order && current->object.sequence() < behind) return from;
        return row_of(from, RowKind::kVersion, behind - 1);
    }

    bool is_of_pending() const {
        return wanted_ == RowKind::kLoose || wanted_ == RowKind::kUnregistered || wanted_ == RowKind::kUpload;
    }

    // Whether rows with these sums may include one that is listed.
    bool may_have_entry(const RowUsage& usage) const {
        if (wanted_ == RowKind::kCurrent) return usage.objects != usage.noncurrent_objects;
        const uint64_t others = uint64_t{wanted_ == RowKind::kLoose ? 0 : usage.loose_blobs} +
                                uint64_t{wanted_ == RowKind::kUpload ? 0 : usage.uploads};
        return usage.pending_rows != others;
    }

    void seek(std::string row) {
        sought_ = std::move(row);
        const auto counts = [this](const RowUsage& usage) { return may_have_entry(usage); };
        at_ = wanted_ == RowKind::kVersion ? rows_.rows().lower_bound(sought_)
                                           : rows_.rows().first_counted(sought_, counts);
    }

    // No sum counts delete markers, so a listing of versions finds the end of a run of garbage by galloping search.
    void skip_pending_rows() {
        auto here = rows_.rows().totals_before(at_.key());
        const auto skip = [&](uint64_t count) {
            const RowTable::Rows::Cursor ahead = rows_.rows().nth(here.entries + count);
            if (!ahead.valid()) return false;
            const auto there = rows_.rows().totals_before(ahead.key());
            if (there.tally.pending_rows != here.tally.pending_rows + count) return false;
            here = there;
            at_ = ahead;
            return true;
        };
        uint64_t count = 1;
        while (skip(count)) count *= 2;
        while ((count /= 2) != 0) skip(count);
    }

    void step() {
        const std::string_view row = at_.key();
        const RowKind kind = kind_of(row);
        if (kind == RowKind::kCurrent) {
            if (is_of_pending()) return seek(std::string(row));
            if (list_.kind() != List::CURRENT && list_.kind() != List::VERSIONS) return at_.next();
        } else if (list_.with_history() && kind == RowKind::kLoose) {
            return seek(row_of(home_of(row), RowKind::kHistory));
        } else if (list_.with_history() && kind == RowKind::kHistory) {
            return add_history(row);
        } else if (kind != wanted_) {
            const bool is_earlier = static_cast<uint8_t>(kind) < static_cast<uint8_t>(wanted_);
            if (list_.kind() == List::CURRENT) ++skips_;
            if (list_.kind() == List::VERSIONS && ++skips_in_a_row_ % kSkipsBeforeSearch == 0)
                return skip_pending_rows();
            return seek(is_earlier ? row_of(home_of(row), wanted_) : behind_home(home_of(row)));
        }
        skips_in_a_row_ = 0;
        const PackedRow* summary = is_of_pending() ? nullptr : PartIndex::summary_of(rows_, home_of(row), at_.value());
        const std::string_view value = (summary != nullptr ? *summary : at_.value()).unpack().value;
        read_bytes_ += value.size();
        if (kind == RowKind::kUnregistered) {
            pb::ObjectEntry* entry = result_->add_entries();
            entry->set_key(object_key_of(row));
            entry->set_blob(std::string(row.substr(row_of(home_of(row), kind).size())));
            if (!parse(value, entry->mutable_unregistered())) entry->clear_unregistered();
            return at_.next();
        }
        pb::LooseBlob loose;
        const bool is_read = kind == RowKind::kLoose ? parse(value, &loose) : parse(value, &object_);
        if (!is_read) return at_.next();
        if (object_.marker() && list_.kind() == List::CURRENT) {
            ++skips_;
            return seek(behind_home(home_of(row)));
        }
        pb::ObjectEntry* entry = result_->add_entries();
        entry->set_key(object_key_of(row));
        answer_bytes_ += row.size();
        if (const size_t length = common_prefix(entry->key(), list_.prefix(), list_.delimiter()).size(); length != 0) {
            entry->mutable_key()->resize(length);
            entry->set_is_prefix(true);
            ++skips_;
            seek(behind_prefix(entry->key()));
            is_over_ = sought_.empty();
            return;
        }
        entry->set_latest(kind == RowKind::kCurrent);
        if (kind == RowKind::kLoose) {
            entry->set_blob(std::string(row.substr(row_of(home_of(row), kind).size())));
            *entry->mutable_loose() = loose;
        } else {
            summarize(entry->mutable_object());
        }
        at_.next();
    }

    void add_history(std::string_view row) {
        pb::ObjectEntry* entry = result_->add_entries();
        entry->set_key(object_key_of(row));
        if (!parse(at_.value().unpack().value, entry->mutable_history())) entry->mutable_history()->Clear();
        answer_bytes_ += entry->ByteSizeLong();
        at_.next();
    }

    void summarize(pb::ObjectVersion* summary) {
        if (list_.with_history()) keep_fingerprint(&object_);
        object_.clear_data();
        object_.clear_parts();
        object_.clear_headers();
        object_.clear_checksum();
        if (!list_.with_tags()) object_.clear_tags();
        *summary = object_;
        answer_bytes_ += summary->ByteSizeLong();
    }

    const RowTable& rows_;
    const List& list_;
    const RowKind wanted_;
    pb::ObjectsRead* result_;
    RowTable::Rows::Cursor at_;
    std::string sought_;
    bool is_over_ = false;
    pb::ObjectVersion object_;  // One for all rows: it keeps its memory.
    size_t skips_ = 0;
    size_t skips_in_a_row_ = 0;
    size_t read_bytes_ = 0;
    size_t answer_bytes_ = 0;
};

// An earlier release's backup copies these rows too. In another cluster, the same chunk ids have other content.
void add_hint(const RowTable& rows, const KeyRows& key, pb::ObjectVersion* object) {
    if (object->parts_size() != 1) return;
    const PackedRow* row = rows.rows().find(row_of(key.home(), RowKind::kUnregistered, object->parts(0).blob()));
    if (row == nullptr) return;
    const bool is_read = parse(row->unpack().value, object->mutable_unregistered());
    if (!is_read || object->unregistered().row_version() != row->unpack().version) object->clear_unregistered();
}

Outcome read_batch(const pb::ReadObjects::Batch& batch, const RowTable& rows, pb::ObjectsRead* result) {
    if (batch.keys_size() > kBatchKeysMax) return {pb::STATUS_EINVAL, "a batch may contain at most 100 keys"};
    size_t bytes = 0;
    for (const std::string& name : batch.keys()) {
        const KeyRows key(rows, row_of(name));
        pb::ObjectEntry* entry = result->add_entries();
        if (!key.check_place().ok()) {
            result->set_refusal(pb::REFUSAL_OTHER_RANGE);
            break;
        }
        auto found = key.find(kCurrentVersion);
        if (!found || found->object.marker()) continue;
        found->add_all_parts();
        add_hint(rows, key, &found->object);
        bytes += found->object.ByteSizeLong();
        if (bytes > kAnswerBytesMax) return {pb::STATUS_EFBIG, "the objects of a batch may total at most 1 MiB"};
        *entry->mutable_object() = std::move(found->object);
    }
    return {};
}

}  // namespace

Outcome KeyRows::check_place() const {
    pb::KeyRange range;
    range.set_from(home_);
    range.set_to(behind_home(home_));
    return rows_.has(range) ? Outcome() : Outcome(pb::STATUS_ESTALE, RowTable::kMoved);
}

std::optional<KeyRows::Found> KeyRows::at(std::string row) const {
    const PackedRow* stored = rows_.rows().find(row);
    Found found{std::move(row), {}};
    if (stored == nullptr) return std::nullopt;
    const PackedRow* summary = PartIndex::summary_of(rows_, home_, *stored);
    if (summary != nullptr && parse(summary->unpack().value, &found.object)) {
        found.whole = *stored;
    } else if (!parse(stored->unpack().value, &found.object)) {
        return std::nullopt;
    }
    return found;
}

void KeyRows::Found::add_all_parts() {
    pb::ObjectVersion complete;
    if (whole && parse(whole->unpack().value, &complete)) object.mutable_parts()->Swap(complete.mutable_parts());
    object.clear_parts_before();
    object.clear_bytes_before();
    whole.reset();
}

std::optional<KeyRows::Found> KeyRows::find(uint64_t version) const {
    std::optional<Found> found = at(home_);
    if (!found || version == kCurrentVersion || version == version_of(found->object)) return found;
    const std::optional<Found> alias = at(alias_row(version));
    found = at(row_of(home_, RowKind::kVersion, alias ? alias->object.sequence() : version));
    if (found && version != version_of(found->object)) return std::nullopt;
    return found;
}

std::optional<KeyRows::Found> KeyRows::with_sequence(uint64_t sequence) const {
    std::optional<Found> current = at(home_);
    if (current && current->object.sequence() == sequence) return current;
    return at(row_of(home_, RowKind::kVersion, sequence));
}

std::optional<pb::KeyHistory> KeyRows::history() const {
    const PackedRow* stored = rows_.rows().find(row_of(home_, RowKind::kHistory));
    pb::KeyHistory found;
    return stored != nullptr && parse(stored->unpack().value, &found) ? std::optional(found) : std::nullopt;
}

std::string KeyRows::alias_row(uint64_t version) const {
    return version == kNullVersion ? row_of(home_, RowKind::kNull) : row_of(home_, RowKind::kNull, version);
}

std::optional<KeyRows::Found> KeyRows::newest_noncurrent() const {
    const std::string versions = row_of(home_, RowKind::kVersion);
    const auto first = rows_.rows().lower_bound(versions);
    return first.valid() && first.key().view().starts_with(versions) ? at(std::string(first.key().view()))
                                                                     : std::nullopt;
}

std::optional<KeyRows::Found> KeyRows::noncurrent_below(uint64_t sequence) const {
    const auto next = rows_.rows().upper_bound(row_of(home_, RowKind::kVersion, sequence));
    if (!next.valid() || !next.key().view().starts_with(row_of(home_, RowKind::kVersion))) return std::nullopt;
    return at(std::string(next.key().view()));
}

void KeyRows::read_parts(uint32_t after, uint32_t limit, pb::ObjectVersion* upload) const {
    const std::string parts = row_of(home_, RowKind::kPart, upload->sequence());
    auto row = rows_.rows().upper_bound(part_row(home_, upload->sequence(), after));
    for (; limit > 0 && row.valid() && row.key().view().starts_with(parts); row.next(), --limit) {
        if (!parse(row.value().unpack().value, upload->add_parts())) upload->mutable_parts()->RemoveLast();
    }
}

std::optional<pb::LooseBlob> KeyRows::loose(std::string_view blob) const {
    const PackedRow* stored = rows_.rows().find(row_of(home_, RowKind::kLoose, blob));
    pb::LooseBlob found;
    return stored != nullptr && parse(stored->unpack().value, &found) ? std::optional(found) : std::nullopt;
}

Outcome read_objects(const pb::ReadObjects& query, const RowTable& rows, pb::ObjectsRead* result, uint64_t* looked_at) {
    const bool names_row = query.has_list() || query.has_usage();
    const KeyRows key(rows, names_row ? std::string(home_of(query.key())) : row_of(query.key()));
    if (Outcome place = key.check_place(); !place.ok()) return place;
    result->set_range_bytes(rows.row_bytes());
    if (query.has_usage()) {
        read_usage(query, rows, result);
        return {};
    }
    if (query.has_batch()) {
        *looked_at += static_cast<uint64_t>(query.batch().keys_size());
        return read_batch(query.batch(), rows, result);
    }
    if (query.has_list()) {
        *looked_at += Listing(rows, query.list(), result).run(query.key());
        return {};
    }
    auto found = query.has_parts() ? key.upload(query.parts().upload()) : key.find(query.get().version());
    if (!found) {
        result->set_refusal(query.has_parts()                          ? pb::REFUSAL_NO_SUCH_UPLOAD
                            : query.get().version() == kCurrentVersion ? pb::REFUSAL_NO_SUCH_KEY
                                                                       : pb::REFUSAL_NO_SUCH_VERSION);
        return {};
    }
    if (query.has_parts())
        key.read_parts(query.parts().after(), std::min(query.parts().limit(), kPartsMax), &found->object);
    if (found->whole) {
        const PartIndex index(key.home(), found->object.sequence());
        if (!query.get().has_parts() || !index.select(rows, query.get().parts(), &found->object))
            found->add_all_parts();
    }
    if (query.get().without_data()) found->object.clear_data();
    add_hint(rows, key, &found->object);
    *looked_at += static_cast<uint64_t>(found->object.parts_size());
    *result->mutable_object() = std::move(found->object);
    return {};
}

}  // namespace sandstore
