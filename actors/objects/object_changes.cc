// One step of one key. Each looks at all that could refuse it first, and then changes rows.
#include <algorithm>

#include "actors/objects/ancestry.h"
#include "actors/objects/lineage.h"
#include "actors/objects/object_quota.h"
#include "actors/objects/object_rows.h"
#include "actors/objects/paired_key.h"
#include "actors/objects/part_index.h"
#include "actors/objects/stored_blob.h"
#include "actors/table/row_tag.h"
#include "runtime/check.h"
#include "runtime/features/imports.h"
#include "runtime/features/objects.h"
#include "runtime/features/replication.h"
#include "runtime/planted.h"

namespace sandstore {
namespace {

constexpr uint32_t kDeleteIfMatchLevel = feature::kDeleteIfMatch;

using Request = pb::ChangeObject;
using Found = KeyRows::Found;

// A version with its amendments, and what is added here, stays within what a row may hold.
constexpr size_t kAmendmentBytesMax = size_t{32} << 10;
constexpr size_t kRequestBytesMax = RowTable::kValueBytesMax - 4 * kAmendmentBytesMax;

bool is_valid_import(const Request& request, const Occasion& when) {
    const pb::ImportedVersion& version = request.import().version();
    const bool appends = request.has_put() || (request.has_remove() && request.remove().version() == kCurrentVersion);
    return when.level >= feature::kImportedVersions && (appends || request.has_remove() || request.has_amend()) &&
           request.import().has_version() == appends && version.number() != kNullVersion &&
           version.id().empty() == (version.number() == 0) && request.put().version() == 0;
}

bool is_paired(const Request& request, const Occasion& when) {
    return request.has_pair() && when.level >= feature::kPairedBuckets &&
           (request.has_put() || request.has_remove() || request.has_amend() || request.has_name_version());
}

bool is_valid_pair_step(const Request& request) {
    const pb::PairStep& pair = request.pair();
    if (pair.site() == 0 || pair.first_site() == 0 || request.has_import()) return false;
    if (!pair.has_arrival()) return true;
    const bool appends = request.has_put() || (request.has_remove() && request.remove().version() == kCurrentVersion);
    return is_valid_arrival(pair.arrival()) && request.versioning() == pb::VERSIONING_ENABLED &&
           !request.has_if_match() && (appends || (request.amend().has_tags() && pair.arrival().version().has_tags()));
}

Outcome check(const Request& request, const Occasion& when) {
    if (request.key().empty() || request.key().size() > kObjectKeyBytesMax) {
        return {pb::STATUS_EINVAL, "an object key must be 1 to 1024 bytes long"};
    }
    if (request.ByteSizeLong() > (request.has_amend() ? kAmendmentBytesMax : kRequestBytesMax)) return pb::STATUS_EFBIG;
    const uint32_t part = request.put_part().part().number();
    const pb::ObjectVersion& object = request.put().object();
    const bool is_too_new = request.has_name_version() || (object.upload() == 0 && object.parts_size() > 1);
    const bool is_other_blob =
        request.put().has_unregistered() && (when.level < kBlobBlocksLevel || object.parts_size() != 1 ||
                                             object.parts(0).blob() != request.put().unregistered().blob());
    const bool is_wrong = is_other_blob || (request.has_import() && !is_valid_import(request, when)) ||
                          (is_paired(request, when) && !is_valid_pair_step(request)) ||
                          request.step_case() == Request::STEP_NOT_SET ||
                          (request.has_put_part() && (part == 0 || part > kPartsMax)) ||
                          (request.has_reserve() && request.reserve().size() != kBlobIdBytes) ||
                          (is_too_new && when.level < kBucketQuotaLevel) || !request.begin_upload().parts().empty();
    return is_wrong ? Outcome(pb::STATUS_EINVAL, "invalid object operation") : Outcome();
}

class Step {
 public:
    Step(const Request& request, const Occasion& when, const KeyRows& key, RowTable* rows, pb::ObjectChanged* result)
        : request_(request), when_(when), key_(key), home_(key.home()), rows_(rows), result_(result) {}

    pb::ObjectRefusal take() {
        if (request_.epoch() < rows_->merging().epoch && !planted("seal-ignored")) {
            result_->set_epoch(rows_->merging().epoch);
            return pb::REFUSAL_SEALED;
        }
        if (is_paired(request_, when_)) paired_.emplace(request_.pair(), key_, when_.time_us);
        const pb::ObjectRefusal refusal = change();
        if (paired_ && refusal == pb::REFUSAL_NONE && !request_.has_name_version()) write_history(paired_->row());
        return refusal;
    }

 private:
    pb::ObjectRefusal change() {
        switch (request_.step_case()) {
            case Request::kPut:
                return put(request_.put());
            case Request::kRemove:
                return remove(request_.remove());
            case Request::kAmend:
                return is_arrival() ? take_arriving_tags(*paired_) : amend(request_.amend());
            case Request::kBeginUpload:
                return begin_upload(request_.begin_upload());
            case Request::kPutPart:
                return put_part(request_.put_part().upload(), request_.put_part().part());
            case Request::kAbortUpload:
                return end_upload(request_.abort_upload(), {});
            case Request::kNameVersion:
                result_->set_version(sequence_after(key_.find(kCurrentVersion)));
                return pb::REFUSAL_NONE;
            default:
                return change_loose();
        }
    }

    // --- Versions

    pb::ObjectRefusal put(const Request::Put& put) {
        pb::ObjectVersion object = put.object();
        object.clear_unregistered();
        if (object.upload() != 0 && !key_.upload(object.upload())) return pb::REFUSAL_NO_SUCH_UPLOAD;
        const std::optional<Found> current = key_.find(kCurrentVersion);
        const bool exists = current && !current->object.marker();
        if (request_.has_if_match() && !exists) return pb::REFUSAL_NO_SUCH_KEY;
        if (exists && (put.if_absent() || !matches(current->object))) return pb::REFUSAL_PRECONDITION;
        if (!is_import_in_order()) return pb::REFUSAL_PRECONDITION;
        if (would_replace_locked()) return pb::REFUSAL_LOCKED;
        if (const pb::ObjectRefusal refusal = check_arrival(false)) return refusal;
        if (when_.inline_full && object.data().size() > kAlwaysInlineBytes) return pb::REFUSAL_INLINE_FULL;
        const uint64_t named = when_.level >= kBucketQuotaLevel && !is_arrival() ? put.version() : 0;
        if (named != 0 && !is_still_newest(named, current)) return pb::REFUSAL_OVERTAKEN;
        if (object.upload() != 0) {
            if (const pb::ObjectRefusal refusal = end_upload(object.upload(), object)) return refusal;
        } else if (put.has_unregistered()) {
            if (!add_unregistered(put.unregistered())) return pb::REFUSAL_NOT_RESERVED;
        } else if (!claim_all(object)) {
            return pb::REFUSAL_NOT_RESERVED;
        }
        add(std::move(object), named);
        if (exists && when_.level >= feature::kOverwriteCounts) result_->set_overwrote(!result_->keeps_current());
        return pb::REFUSAL_NONE;
    }

    // An append that arrives twice, or after its successor, changes nothing.
    bool is_import_in_order() const {
        if (!request_.has_import() || planted("import-order-unchecked")) return true;
        const std::optional<Found> current = key_.find(kCurrentVersion);
        const uint64_t number = std::max(request_.import().version().number(), kNullVersion);
        return (current ? version_of(current->object) : 0) == request_.import().after() && !key_.find(number);
    }

    // Whether a new version gets an id.
    bool names_version() const {
        if (request_.has_import()) return request_.import().version().number() != 0;
        return request_.versioning() == pb::VERSIONING_ENABLED;
    }

    bool is_still_newest(uint64_t named, const std::optional<Found>& current) const {
        if (paired_ && named <= paired_->last_sequence()) return false;
        return request_.versioning() == pb::VERSIONING_ENABLED &&
               named > (current ? current->object.sequence() : kNullVersion);
    }

    pb::ObjectRefusal remove(const Request::Delete& wanted) {
        const std::optional<Found> found = key_.find(wanted.version());
        const bool exists = found && !found->object.marker();
        if (exists && !matches(found->object)) return pb::REFUSAL_PRECONDITION;
        if (!exists && request_.has_if_match() && when_.level >= kDeleteIfMatchLevel) {
            if (found) return pb::REFUSAL_PRECONDITION;  // A delete marker has no ETag.
            return wanted.version() == kCurrentVersion ? pb::REFUSAL_NO_SUCH_KEY : pb::REFUSAL_NO_SUCH_VERSION;
        }
        if (wanted.if_sequence() != 0 && !(found && is_still_due(wanted, *found))) return pb::REFUSAL_PRECONDITION;
        // A gateway may have yet to hear that the bucket keeps versions.
        const bool keeps =
            request_.versioning() != pb::VERSIONING_OFF || (found && found->object.named()) || key_.newest_noncurrent();
        if (wanted.version() == kCurrentVersion && (keeps || request_.has_import())) {
            if (!is_import_in_order()) return pb::REFUSAL_PRECONDITION;
            if (would_replace_locked()) return pb::REFUSAL_LOCKED;
            if (const pb::ObjectRefusal refusal = check_arrival(true)) return refusal;
            pb::ObjectVersion marker;
            marker.set_marker(true);
            add(std::move(marker));
            return pb::REFUSAL_NONE;
        }
        result_->set_version(wanted.version());
        if (!found) return pb::REFUSAL_NONE;
        if (is_locked(found->object)) return pb::REFUSAL_LOCKED;
        describe_in_result(found->object);
        destroy(*found);
        if (found->row == home_) promote();
        return pb::REFUSAL_NONE;
    }

    bool is_still_due(const Request::Delete& wanted, const Found& found) const {
        if (planted("lifecycle-trusts-its-list")) return true;
        const bool is_hidden = found.row != home_ || (found.object.marker() && !key_.newest_noncurrent());
        const auto is_same = [](const pb::NamedValue& one, const pb::NamedValue& other) {
            return one.name() == other.name() && one.value() == other.value();
        };
        if (wanted.has_if_tags() && !std::ranges::equal(wanted.if_tags().tags(), found.object.tags(), is_same))
            return false;
        return found.object.sequence() == wanted.if_sequence() && when_.time_us >= wanted.not_before_us() &&
               (is_hidden || !wanted.if_hidden());
    }

    pb::ObjectRefusal amend(const Request::Amend& wanted) {
        std::optional<Found> found = key_.find(wanted.version());
        const bool is_current = wanted.version() == kCurrentVersion;
        if (!found) return is_current ? pb::REFUSAL_NO_SUCH_KEY : pb::REFUSAL_NO_SUCH_VERSION;
        pb::ObjectVersion& object = found->object;
        if (object.marker()) return is_current ? pb::REFUSAL_NO_SUCH_KEY : pb::REFUSAL_MARKER;
        if (!matches(object)) return pb::REFUSAL_PRECONDITION;
        if (wanted.has_retention()) {
            const bool only_grows = wanted.retention().mode() == object.retention().mode() &&
                                    wanted.retention().until_us() >= object.retention().until_us();
            if (!only_grows && is_retained(object) && !planted("retention-shortened")) return pb::REFUSAL_LOCKED;
            *object.mutable_retention() = wanted.retention();
        }
        if (wanted.has_tags()) *object.mutable_tags() = wanted.tags().tags();
        if (wanted.has_tags() && paired_) paired_->note_new_tags(&object);
        if (wanted.has_legal_hold()) object.set_legal_hold(wanted.legal_hold());
        if (wanted.has_acl()) object.set_acl(wanted.acl());
        write_version(found->row, *found);
        describe_in_result(object);
        return pb::REFUSAL_NONE;
    }

    void describe_in_result(const pb::ObjectVersion& object) {
        result_->set_version(version_of(object));
        result_->set_marker(object.marker());
        if (!object.imported().id().empty()) result_->set_imported_id(object.imported().id());
    }

    bool matches(const pb::ObjectVersion& object) const {
        return !request_.has_if_match() || request_.if_match() == "*" || request_.if_match() == etag_of(object) ||
               planted("object-condition-ignored");
    }

    bool is_retained(const pb::ObjectVersion& object) const {
        const bool bypasses = object.retention().mode() == pb::Retention::GOVERNANCE && request_.bypass_governance();
        return object.retention().until_us() > when_.time_us && !bypasses && !is_being_imported(object);
    }
    bool is_locked(const pb::ObjectVersion& object) const {
        const bool is_held = object.legal_hold() && !planted("legal-hold-ignored") && !is_being_imported(object);
        return is_held || is_retained(object);
    }
    // The source still decides about its locks. The seal keeps such steps from a bucket that has been opened.
    bool is_being_imported(const pb::ObjectVersion& object) const {
        return request_.has_import() && object.has_imported();
    }

    // What a new version takes the place of for good.
    std::optional<Found> replaced() const { return names_version() ? std::nullopt : key_.find(kNullVersion); }
    bool would_replace_locked() const {
        const std::optional<Found> found = replaced();
        return found && is_locked(found->object);
    }

    // Higher than any that this range has given: of two entries the later one has the higher index, and no lower clock.
    uint64_t next_sequence() const { return when_.clock_us + rows_->version_at(when_.index) + kNullVersion; }

    uint64_t sequence_after(const std::optional<Found>& current) const {
        uint64_t sequence = std::max(next_sequence(), current ? current->object.sequence() + 1 : 0);
        if (paired_)
            sequence = planted("sequence-by-clock") ? when_.time_us : std::max(sequence, paired_->next_sequence());
        // A version from another Sandstore cluster has an id of the same kind.
        while (current && names_version() && key_.find(sequence)) ++sequence;
        return sequence;
    }

    void add(pb::ObjectVersion object, uint64_t named = 0) {
        if (is_arrival()) return add_arrival(*paired_, std::move(object));
        std::optional<Found> current = key_.find(kCurrentVersion);
        object.set_sequence(named != 0 ? named : sequence_after(current));
        object.set_named(names_version());
        object.set_modified_us(request_.has_import() ? request_.import().modified_us() : when_.time_us);
        object.clear_imported();
        if (request_.has_import()) *object.mutable_imported() = request_.import().version();
        if (when_.level >= feature::kLineage)
            set_lineage(request_.origin(), current ? &current->object : nullptr, &object);
        const std::optional<Found> null = replaced();
        if (null) destroy(*null);
        if (paired_) paired_->note_write(&object);
        if (current && !(null && null->row == home_)) demote(std::move(*current), object.modified_us());
        describe_in_result(object);
        result_->set_modified_us(object.modified_us());
        write_version(home_, {"", std::move(object)});
    }

    static bool needs_alias(const pb::ObjectVersion& object) { return !object.named() || object.has_imported(); }

    void demote(Found found, uint64_t replaced_us) {
        pb::ObjectVersion& object = found.object;
        object.set_replaced_us(replaced_us);
        write_version(row_of(home_, RowKind::kVersion, object.sequence()), found);
        if (!needs_alias(object)) return;
        pb::ObjectVersion which;
        which.set_sequence(object.sequence());
        write(key_.alias_row(version_of(object)), which);
    }

    void promote() {
        std::optional<Found> next = paired_ ? paired_->choose_successor() : key_.newest_noncurrent();
        if (next) make_current(std::move(*next));
    }

    void make_current(Found noncurrent) {
        take_out(noncurrent);
        noncurrent.object.clear_replaced_us();
        if (noncurrent.object.paired().has_lost()) noncurrent.object.mutable_paired()->clear_has_lost();
        write_version(home_, noncurrent);
    }

    void take_out(const Found& found) {
        erase(found.row);
        if (needs_alias(found.object)) erase(key_.alias_row(version_of(found.object)));
    }

    void write_version(const std::string& row, const Found& version) {
        if (!PartIndex::is_needed_for(version.object) && !version.whole) return write(row, version.object);
        if (!tags_rows()) {  // A restore can bring an index to a lower level.
            Found complete = version;
            complete.add_all_parts();
            return write(row, complete.object);
        }
        const PartIndex index(home_, version.object.sequence());
        const std::string value = version.whole ? index.update(version.object, *version.whole, when_.index, rows_)
                                                : index.create(version.object, when_.index, rows_);
        rows_->put_unwatched(row, value, when_.index);
    }

    void destroy(Found found) {
        SANDSTORE_CHECK(!is_locked(found.object), "deleting a locked version of ", request_.key());
        if (paired_) paired_->note_removal(found.object);
        found.add_all_parts();
        take_out(found);
        if (tags_rows() && PartIndex::is_needed_for(found.object))
            PartIndex(home_, found.object.sequence()).remove(when_.index, rows_);
        if (planted("replaced-blobs-forgotten")) return;
        for (const pb::ObjectPart& part : found.object.parts()) set_loose(part.blob(), false);
    }

    // --- Writes from the other site of a paired bucket

    bool is_arrival() const { return paired_ && request_.pair().has_arrival(); }
    pb::ObjectRefusal check_arrival(bool is_marker) const {
        return is_arrival() ? paired_->check_arrival(is_marker) : pb::REFUSAL_NONE;
    }

    // It destroys nothing: whichever version is not current stays.
    void add_arrival(PairedKey& paired, pb::ObjectVersion object) {
        PairedKey::Outcome outcome = paired.take_arrival(std::move(object), result_);
        for (const Found& loser : outcome.new_losers) write_version(loser.row, loser);
        describe_in_result(outcome.arrived);
        result_->set_modified_us(outcome.arrived.modified_us());
        result_->set_keeps_current(outcome.winner && outcome.winner->row == home_);
        std::optional<Found> current = key_.find(kCurrentVersion);
        set_lineage({}, current ? &current->object : nullptr, &outcome.arrived);
        if (current && !result_->keeps_current()) demote(std::move(*current), when_.time_us);
        if (!outcome.winner) return write_version(home_, {"", std::move(outcome.arrived)});
        if (!planted("loser-dropped")) demote({"", std::move(outcome.arrived)}, when_.time_us);
        if (!result_->keeps_current()) make_current(std::move(*outcome.winner));
    }

    pb::ObjectRefusal take_arriving_tags(const PairedKey& paired) {
        std::optional<Found> found = paired.find_arrival(false);
        if (!found) return pb::REFUSAL_NO_SUCH_VERSION;
        if (!paired.take_tags(request_.amend().tags(), &found->object, result_)) return pb::REFUSAL_PRECONDITION;
        write_version(found->row, *found);
        describe_in_result(found->object);
        return pb::REFUSAL_NONE;
    }

    void write_history(const std::optional<pb::KeyHistory>& history) {
        const std::string row = row_of(home_, RowKind::kHistory);
        if (history) return write(row, *history);
        if (key_.history()) erase(row);
    }

    // --- Uploads

    pb::ObjectRefusal begin_upload(pb::ObjectVersion upload) {
        uint64_t id = next_sequence();
        while (key_.upload(id)) ++id;  // Of a range that this one has taken over.
        upload.set_sequence(id);
        upload.set_modified_us(when_.time_us);
        write(row_of(home_, RowKind::kUpload, id), upload);
        result_->set_version(id);
        return pb::REFUSAL_NONE;
    }

    pb::ObjectRefusal put_part(uint64_t id, pb::ObjectPart part) {
        std::optional<Found> upload = key_.upload(id);
        if (!upload) return pb::REFUSAL_NO_SUCH_UPLOAD;
        if (!claim(part.blob())) return pb::REFUSAL_NOT_RESERVED;
        key_.read_parts(part.number() - 1, 1, &upload->object);
        for (const pb::ObjectPart& before : upload->object.parts()) {
            if (before.number() == part.number()) set_loose(before.blob(), false);
        }
        part.set_modified_us(when_.time_us);
        write(part_row(home_, id, part.number()), part);
        result_->set_modified_us(when_.time_us);
        return pb::REFUSAL_NONE;
    }

    // The parts that `object` names are its own from here on, if nobody has sent them anew meanwhile.
    pb::ObjectRefusal end_upload(uint64_t id, const pb::ObjectVersion& object) {
        std::optional<Found> upload = key_.upload(id);
        if (!upload) return pb::REFUSAL_NO_SUCH_UPLOAD;
        key_.read_parts(0, kPartsMax, &upload->object);
        std::vector<std::string_view> unused;
        auto named = object.parts().begin();
        for (const pb::ObjectPart& part : upload->object.parts()) {
            if (named != object.parts().end() && named->number() == part.number() && named->blob() == part.blob()) {
                ++named;
            } else {
                unused.push_back(part.blob());
            }
        }
        if (named != object.parts().end() && !planted("replaced-part-completed")) return pb::REFUSAL_INVALID_PART;
        for (const std::string_view blob : unused) set_loose(blob, false);
        for (const pb::ObjectPart& part : upload->object.parts()) erase(part_row(home_, id, part.number()));
        erase(upload->row);
        return pb::REFUSAL_NONE;
    }

    // --- Blobs

    bool is_reserved(std::string_view blob) const { return key_.loose(blob).value_or(pb::LooseBlob()).reserved(); }

    bool claim(const std::string& blob) {
        if (blob.empty()) return true;
        if (!is_reserved(blob) && !planted("released-blob-claimed")) return false;
        erase(row_of(home_, RowKind::kLoose, blob));
        return true;
    }

    // Closing the block of another gateway begins with a seal.
    bool add_unregistered(pb::StoredBlob stored) {
        if (stored.epoch() < rows_->merging().epoch && !planted("closed-block-not-fenced")) return false;
        stored.set_row_version(rows_->version_at(when_.index));
        write(row_of(home_, RowKind::kUnregistered, stored.blob()), stored);
        return true;
    }

    // Claims all blobs of the object or none.
    bool claim_all(const pb::ObjectVersion& object) {
        if (object.parts_size() == 1) return claim(object.parts(0).blob());
        const auto can_claim = [this](const pb::ObjectPart& part) {
            return part.blob().empty() || is_reserved(part.blob());
        };
        if (!std::ranges::all_of(object.parts(), can_claim)) return false;
        for (const pb::ObjectPart& part : object.parts()) claim(part.blob());
        return true;
    }

    void release(const std::string& blob) {
        const std::optional<pb::LooseBlob> loose = key_.loose(blob);
        if (!loose || !loose->reserved()) return;
        // A quota hold has no file for the sweeper to delete.
        if (loose->has_held()) return erase(row_of(home_, RowKind::kLoose, blob));
        set_loose(blob, false);
    }

    void set_loose(std::string_view blob, bool reserved) {
        if (blob.size() != kBlobIdBytes) return;
        pb::LooseBlob loose;
        loose.set_since_us(when_.time_us);
        loose.set_reserved(reserved);
        write(row_of(home_, RowKind::kLoose, blob), loose);
    }

    pb::ObjectRefusal change_loose() {
        if (request_.has_reserve() && !key_.loose(request_.reserve())) set_loose(request_.reserve(), true);
        if (request_.has_renew()) {
            if (!is_reserved(request_.renew())) return pb::REFUSAL_NOT_RESERVED;
            set_loose(request_.renew(), true);
        }
        if (request_.has_release()) release(request_.release());
        if (request_.has_forget() && !is_reserved(request_.forget()))
            erase(row_of(home_, RowKind::kLoose, request_.forget()));
        return pb::REFUSAL_NONE;
    }

    bool tags_rows() const { return when_.level >= feature::kTaggedRows; }

    void write(const std::string& row, const google::protobuf::MessageLite& message) {
        const RowKind kind = kind_of(row);
        std::string value = message.SerializeAsString();
        if (tags_rows() && (kind == RowKind::kVersion || kind == RowKind::kLoose || kind == RowKind::kUpload ||
                            kind == RowKind::kPart))
            value = with_tag(std::move(value));
        rows_->put_unwatched(row, value, when_.index);
    }
    void erase(const std::string& row) { rows_->remove_unwatched(row, when_.index); }

    const Request& request_;
    const Occasion& when_;
    const KeyRows& key_;
    const std::string& home_;
    RowTable* rows_;
    pb::ObjectChanged* result_;
    std::optional<PairedKey> paired_;
};

// On a copy, which costs nothing, and takes the place of the rows when no step was refused.
Outcome take_batch(const Request& request, const Occasion& when, RowTable* rows, pb::ObjectChanged* result) {
    const auto is_step = [&when](const Request& step) {
        return (step.has_put() || step.has_remove()) && !step.has_import() && !step.pair().has_arrival() &&
               check(step, when).ok();
    };
    if (request.batch().steps_size() > kBatchKeysMax || !std::ranges::all_of(request.batch().steps(), is_step)) {
        return {pb::STATUS_EINVAL, "a batch may contain at most 100 puts and deletes"};
    }
    RowTable draft = *rows;
    for (const Request& step : request.batch().steps()) {
        const KeyRows key(draft, row_of(step.key()));
        pb::ObjectChanged* changed = result->add_steps();
        result->set_refusal(key.check_place().ok() ? Step(step, when, key, &draft, changed).take()
                                                   : pb::REFUSAL_OTHER_RANGE);
        result->set_epoch(changed->epoch());
        if (result->refusal() != pb::REFUSAL_NONE) break;
    }
    if (result->refusal() == pb::REFUSAL_NONE || planted("half-a-batch-kept")) *rows = std::move(draft);
    return {};
}

Outcome forget_rows(const Request::ForgetRows& request, const Occasion& when, RowTable* rows) {
    if (request.rows_size() > kBlobsPerEntryMax) return {pb::STATUS_EINVAL, "too many rows in one request (limit 256)"};
    for (const std::string& row : request.rows()) rows->rows().prefetch(row);
    for (const std::string& row : request.rows()) {
        const KeyRows key(*rows, std::string(home_of(row)));
        if (!key.check_place().ok()) continue;
        if (kind_of(row) == RowKind::kLoose) {
            const auto loose = key.loose(std::string_view(row).substr(row_of(key.home(), RowKind::kLoose).size()));
            if (loose && !loose->reserved()) rows->remove_unwatched(row, when.index);
        } else if (kind_of(row) == RowKind::kUnregistered) {
            rows->remove_unwatched(row, when.index);
        }
    }
    return {};
}

}  // namespace

Outcome change_object(const Request& request, const Occasion& when, RowTable* rows, pb::ObjectChanged* result) {
    const KeyRows key(*rows, request.has_seal() ? request.key() : row_of(request.key()));
    if (Outcome place = key.check_place(); !place.ok()) return place;
    if (request.has_seal()) {
        rows->raise_epoch(request.epoch());
        result->set_next(rows->to());
        return {};
    }
    if (request.has_forget_rows()) {
        result->set_next(rows->to());
        return forget_rows(request.forget_rows(), when, rows);
    }
    if (Outcome outcome = check(request, when); !outcome.ok()) return outcome;
    const auto apply = [&] {
        if (request.has_batch()) return take_batch(request, when, rows, result);
        result->set_refusal(Step(request, when, key, rows, result).take());
        return Outcome();
    };
    const bool has_quota = request.has_quota() && when.level >= kBucketQuotaLevel;
    return has_quota ? apply_within_quota(request, when, rows, result, apply) : apply();
}

}  // namespace sandstore
