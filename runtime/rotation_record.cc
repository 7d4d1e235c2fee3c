#include "runtime/rotation_record.h"

#include <algorithm>
#include <set>

#include "runtime/features/membership.h"
#include "runtime/members.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// If all nodes restart, the time since the leader's last entry is counted again.
constexpr uint64_t kOverlapEntriesMax = 16;
constexpr uint64_t kOverlapEntryIntervalMinUs = 5'000'000;
constexpr uint64_t kOverlapMaxUs = 7 * 86'400'000'000;
constexpr size_t kRotationKeyIdBytesMax = 64;
constexpr size_t kRemovedDuringRotationMax = 64;  // One is enough to ask for another rotation.

const pb::NodeKeyState* keys_of_member(const pb::ClusterStatus& status, const std::string& id) {
    const auto line = std::ranges::find(status.nodes(), id, &pb::NodeStatus::id);
    return line != status.nodes().end() && line->up() && line->has_keys() ? &line->keys() : nullptr;
}

bool has_taken_step(const pb::KeyRotation& record, const pb::NodeKeyState& keys) {
    if (keys.key_id() != record.key_id()) return false;
    switch (record.stage()) {
        case pb::KeyRotation::DISTRIBUTING:
            return true;
        case pb::KeyRotation::SWITCHING:
            return keys.stage() != pb::NodeKeyState::DISTRIBUTED;
        case pb::KeyRotation::OVERLAP:
            return keys.stage() == pb::NodeKeyState::OVERLAP || keys.stage() == pb::NodeKeyState::STABLE;
        default:
            return keys.stage() == pb::NodeKeyState::STABLE && !keys.closing();
    }
}

void continue_overlap(const RotationLeader& leader, pb::KeyRotation* record) {
    if (!leader.left_us) return;
    if (*leader.left_us == 0) return record->set_stage(pb::KeyRotation::RETIRING);
    const uint64_t interval_us = std::max(record->overlap_us() / kOverlapEntriesMax, kOverlapEntryIntervalMinUs);
    if (*leader.left_us + interval_us > record->overlap_left_us()) return;
    record->set_overlap_left_us(*leader.left_us);
    record->set_deadline_us(leader.wall_us + *leader.left_us);
}

void forget_skipped_that_caught_up(const pb::ClusterStatus& status, const pb::NodeKeyState& leader,
                                   pb::KeyRotation* record) {
    std::vector<std::string> skipped(record->skipped().begin(), record->skipped().end());
    std::erase_if(skipped, [&](const std::string& id) {
        const pb::NodeKeyState* keys = keys_of_member(status, id);
        return keys != nullptr && keys->stage() == pb::NodeKeyState::STABLE && keys->attempt() >= record->attempt() &&
               keys->key_id() == leader.key_id();
    });
    record->mutable_skipped()->Assign(skipped.begin(), skipped.end());
}

}  // namespace

bool is_unfinished(const pb::KeyRotation& record) {
    return record.stage() != pb::KeyRotation::NONE && record.stage() != pb::KeyRotation::DONE;
}

std::vector<std::string> awaited_members(const pb::RaftConfiguration& members, const pb::ClusterStatus& status) {
    const pb::KeyRotation& record = members.key_rotation();
    std::vector<std::string> awaited;
    for (const std::string& id : members_of(members)) {
        if (std::ranges::count(record.skipped(), id) > 0) continue;
        const pb::NodeKeyState* keys = keys_of_member(status, id);
        if (keys == nullptr || !has_taken_step(record, *keys)) awaited.push_back(id);
    }
    return awaited;
}

void begin_overlap(pb::KeyRotation* record, uint64_t wall_us) {
    record->set_stage(pb::KeyRotation::OVERLAP);
    record->set_overlap_number(record->overlap_number() + 1);
    record->set_overlap_left_us(record->overlap_us());
    record->set_deadline_us(wall_us + record->overlap_us());
}

void OverlapCountdown::observe(const pb::KeyRotation& committed, uint64_t now_us) {
    if (committed.stage() != pb::KeyRotation::OVERLAP) return end_us_.reset();
    const bool is_same = committed.attempt() == attempt_ && committed.overlap_number() == number_;
    end_us_ = std::min(is_same ? end_us_.value_or(UINT64_MAX) : UINT64_MAX, now_us + committed.overlap_left_us());
    attempt_ = committed.attempt();
    number_ = committed.overlap_number();
}

std::optional<uint64_t> OverlapCountdown::left_us(uint64_t now_us) const {
    if (!end_us_) return std::nullopt;
    return *end_us_ - std::min(*end_us_, now_us);
}

KeyStep next_key_step(const pb::KeyRotation& committed, const pb::NodeKeyState& own, std::optional<uint64_t> left_us) {
    if (own.stage() == pb::NodeKeyState::STABLE) return KeyStep::kNone;
    const bool has_switched = own.stage() != pb::NodeKeyState::DISTRIBUTED;
    // A rotation whose keys are in use ends before the next one begins.
    if (own.key_id() != committed.key_id())
        return has_switched && committed.attempt() > own.attempt() ? KeyStep::kRetire : KeyStep::kNone;
    if (committed.stage() < pb::KeyRotation::SWITCHING) return KeyStep::kNone;
    if (!has_switched) return KeyStep::kSwitch;
    if (committed.stage() == pb::KeyRotation::SWITCHING) return KeyStep::kNone;
    if (committed.stage() != pb::KeyRotation::OVERLAP || left_us == 0) return KeyStep::kRetire;
    return own.stage() == pb::NodeKeyState::SWITCHED ? KeyStep::kNoteOverlap : KeyStep::kNone;
}

std::optional<pb::KeyRotation> next_rotation_record(const pb::RaftConfiguration& members,
                                                    const pb::ClusterStatus& status, const RotationLeader& leader) {
    const pb::KeyRotation& record = members.key_rotation();
    pb::KeyRotation next = record;
    const bool is_stable = leader.keys.stage() == pb::NodeKeyState::STABLE;
    const bool have_all_followed = awaited_members(members, status).empty();
    if (!is_unfinished(record)) {
        forget_skipped_that_caught_up(status, leader.keys, &next);
    } else if (is_stable && leader.keys.attempt() >= record.attempt() && leader.keys.key_id() != record.key_id()) {
        next.set_stage(pb::KeyRotation::DONE);  // The command of release 0.6 has done a later rotation.
    } else if (record.stage() == pb::KeyRotation::OVERLAP) {
        continue_overlap(leader, &next);
        if (is_stable) next.set_stage(pb::KeyRotation::RETIRING);
    } else if (!have_all_followed) {
        return std::nullopt;
    } else if (record.stage() == pb::KeyRotation::DISTRIBUTING) {
        if (!record.awaits_clients() || is_stable) next.set_stage(pb::KeyRotation::SWITCHING);
    } else {
        const bool has_switched = record.stage() == pb::KeyRotation::SWITCHING;
        has_switched ? begin_overlap(&next, leader.wall_us) : next.set_stage(pb::KeyRotation::DONE);
    }
    if (next.SerializeAsString() == record.SerializeAsString()) return std::nullopt;
    next.set_revision(record.revision() + 1);
    return next;
}

std::string problem_with_rotation_record(const pb::RaftConfiguration& members, const pb::KeyRotation& next) {
    const pb::KeyRotation& record = members.key_rotation();
    if (members.feature_level() < feature::kRotationRecord) {
        return str_cat("recording a key rotation requires feature level ", feature::kRotationRecord,
                       " (`sandstore cluster raise-features`)");
    }
    if (next.revision() != record.revision() + 1) return "the record of the key rotation has changed since it was read";
    const std::set<std::string> ids = members_of(members);
    const bool is_valid = !next.key_id().empty() && next.key_id().size() <= kRotationKeyIdBytesMax &&
                          pb::KeyRotation::Stage_IsValid(next.stage()) && next.overlap_us() <= kOverlapMaxUs &&
                          next.overlap_left_us() <= kOverlapMaxUs && std::ranges::includes(ids, next.skipped());
    if (!is_valid) return "the record of the key rotation is not valid";
    if (next.key_id() != record.key_id()) {
        const bool begins = next.stage() == pb::KeyRotation::DISTRIBUTING && next.removed().empty();
        return begins && next.attempt() > record.attempt() ? "" : "another key rotation is in progress";
    }
    const bool continues = next.stage() >= record.stage() && next.attempt() == record.attempt() &&
                           std::ranges::equal(next.removed(), record.removed());
    return continues ? "" : "a key rotation cannot return to an earlier stage";
}

void keep_rotation_record(const pb::RaftConfiguration& before, pb::RaftConfiguration* after) {
    if (!before.has_key_rotation()) return;
    pb::RaftConfiguration last = *after;
    last.clear_old_voters();
    const std::set<std::string> staying = members_of(last);
    pb::KeyRotation& record = *after->mutable_key_rotation() = before.key_rotation();
    std::set<std::string> skipped(record.skipped().begin(), record.skipped().end());
    std::set<std::string> removed(record.removed().begin(), record.removed().end());
    for (const std::string& id : members_of(before)) {
        if (staying.contains(id)) continue;
        skipped.erase(id);
        if (is_unfinished(record) && removed.size() < kRemovedDuringRotationMax) removed.insert(id);
    }
    if (std::ranges::equal(skipped, record.skipped()) && std::ranges::equal(removed, record.removed())) return;
    record.mutable_skipped()->Assign(skipped.begin(), skipped.end());
    record.mutable_removed()->Assign(removed.begin(), removed.end());
    record.set_revision(record.revision() + 1);
}

}  // namespace sandstore
