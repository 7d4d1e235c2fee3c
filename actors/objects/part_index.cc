#include "actors/objects/part_index.h"

#include "actors/table/field_scanner.h"
#include "actors/table/row_tag.h"
#include "runtime/check.h"
#include "runtime/hex.h"

namespace sandstore {
namespace {

uint64_t last_part_number_in(std::string_view row) {
    return from_big_endian(row.substr(row.size() - sizeof(uint64_t)));
}

}  // namespace

const PackedRow* PartIndex::summary_of(const RowTable& rows, std::string_view home, const PackedRow& version) {
    const std::string_view head = version.head().value;
    if (!is_tagged(head)) return nullptr;
    FieldScanner fields(head);
    const uint64_t sequence = fields.number(pb::ObjectVersion::kSequenceFieldNumber);
    if (fields.number(pb::ObjectVersion::kPartsCountFieldNumber) <= kPartsPerIndexRow) return nullptr;
    return rows.rows().find(PartIndex(home, sequence).summary_row_);
}

bool PartIndex::select(const RowTable& rows, const pb::PartSelection& wanted, pb::ObjectVersion* object) const {
    if (wanted.first_case() == pb::PartSelection::FIRST_NOT_SET) return true;
    const RowTable::Rows& tree = rows.rows();
    const auto position_of = [&](const std::string& rest) {
        return tree.totals_before(SharedBytes(summary_row_, rest)).entries;
    };
    const uint64_t begin = position_of("") + 1;
    const uint64_t end = position_of("\xff");
    if (end != begin + (uint64_t{object->parts_count()} + kPartsPerIndexRow - 1) / kPartsPerIndexRow) return false;

    const bool is_by_bytes = wanted.has_offset() || wanted.has_last_bytes();
    const uint64_t size = object->size();
    const uint64_t offset =
        wanted.has_last_bytes() ? size - std::min(size, wanted.last_bytes()) : std::min(size, wanted.offset());
    // A part's position is below its number. It is further below if the upload has left numbers out.
    uint64_t first = is_by_bytes ? position_of(big_endian(offset + 1))
                                 : std::min(end, begin + (wanted.index() + wanted.after_number()) / kPartsPerIndexRow);
    while (wanted.has_after_number() && first > begin &&
           last_part_number_in(tree.nth(first - 1).key()) > wanted.after_number())
        --first;

    const uint64_t count = wanted.has_last_bytes() ? wanted.last_bytes() : wanted.count();
    uint64_t found = 0;  // Bytes or parts, as `count`.
    pb::ObjectVersion excerpt;
    for (auto at = tree.nth(first); first < end && found < count; ++first, at.next()) {
        const std::string_view value = at.value().unpack().value;
        if (!excerpt.ParseFromArray(value.data(), static_cast<int>(value.size()))) return false;
        uint64_t part_end = excerpt.bytes_before();
        uint32_t position = excerpt.parts_before();
        for (const pb::ObjectPart& part : excerpt.parts()) {
            part_end += part.size();
            ++position;
            const bool is_before =
                is_by_bytes ? part_end <= offset : position <= wanted.index() || part.number() <= wanted.after_number();
            if (is_before || found >= count) continue;
            if (object->parts().empty()) {
                object->set_parts_before(position - 1);
                object->set_bytes_before(part_end - part.size());
            }
            *object->add_parts() = part;
            found = is_by_bytes ? part_end - offset : found + 1;
        }
    }
    return true;
}

std::string PartIndex::write_summary(const pb::ObjectVersion& summary, uint64_t log_index, RowTable* rows) const {
    SANDSTORE_CHECK(summary.parts().empty(), "the summary of version ", summary.sequence(), " has parts");
    std::string value = with_tag(summary.SerializeAsString());
    rows->put_unwatched(summary_row_, value, log_index);
    return value;
}

std::string PartIndex::create(pb::ObjectVersion object, uint64_t log_index, RowTable* rows) const {
    pb::ObjectVersion all;
    all.mutable_parts()->Swap(object.mutable_parts());
    pb::ObjectVersion excerpt;
    uint64_t end = 0;
    uint32_t position = 0;
    for (const pb::ObjectPart& part : all.parts()) {
        *excerpt.add_parts() = part;
        end += part.size();
        ++position;
        if (position % kPartsPerIndexRow != 0 && position != static_cast<uint32_t>(all.parts_size())) continue;
        rows->put_unwatched(summary_row_ + big_endian(end) + big_endian(part.number()), excerpt.SerializeAsString(),
                            log_index);
        excerpt.clear_parts();
        excerpt.set_parts_before(position);
        excerpt.set_bytes_before(end);
    }
    return write_summary(object, log_index, rows) + all.SerializeAsString();
}

std::string PartIndex::update(const pb::ObjectVersion& summary, const PackedRow& before, uint64_t log_index,
                              RowTable* rows) const {
    const PackedRow* stored = rows->rows().find(summary_row_);
    SANDSTORE_CHECK(stored != nullptr, "version ", summary.sequence(), " has no index");
    const std::string_view value = before.unpack().value;
    if (const std::string_view old_summary = stored->unpack().value; value.starts_with(old_summary)) {
        const std::string_view parts = value.substr(old_summary.size());
        std::string updated = write_summary(summary, log_index, rows);
        updated += parts;
        return updated;
    }
    // One of the two rows was written directly, as by `sandstore kv put --force`.
    pb::ObjectVersion old_object;
    pb::ObjectVersion object = summary;
    if (old_object.ParseFromString(std::string(value))) object.mutable_parts()->Swap(old_object.mutable_parts());
    remove(log_index, rows);
    return create(std::move(object), log_index, rows);
}

void PartIndex::remove(uint64_t log_index, RowTable* rows) const {
    std::vector<std::string> keys;
    auto at = rows->rows().lower_bound(summary_row_);
    for (; at.valid() && at.key().view().starts_with(summary_row_); at.next()) keys.emplace_back(at.key().view());
    for (const std::string& key : keys) rows->remove_unwatched(key, log_index);
}

}  // namespace sandstore
