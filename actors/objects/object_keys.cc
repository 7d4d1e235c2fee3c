#include "actors/objects/object_keys.h"

#include "runtime/hex.h"
#include "runtime/text.h"

namespace sandstore {

std::string bucket_table(std::string_view name, std::string_view id) {
    return str_cat(kObjectTables, name, ".", id);
}

std::string blob_directory(std::string_view table) {
    return str_cat(kBlobsDirectory, "/", table.substr(kObjectTables.size()));
}

std::string blob_path(std::string_view table, std::string_view blob) {
    return str_cat(blob_directory(table), "/", to_hex(blob));
}

std::string row_of(std::string_view key) {
    if (key.find('\0') == key.npos && key.find('\1') == key.npos) return std::string(key);
    std::string row;
    row.reserve(key.size());
    for (const char byte : key) {
        const bool is_escaped = byte == '\0' || byte == '\1';
        if (is_escaped) row += '\1';
        row += static_cast<char>(byte + is_escaped);
    }
    return row;
}

std::string row_of(std::string_view home, RowKind kind, std::string_view rest) {
    return str_cat(home, '\0', static_cast<char>(kind), rest);
}

std::string row_of(std::string_view home, RowKind kind, uint64_t number) {
    return row_of(home, kind, big_endian(kind == RowKind::kVersion ? ~number : number));
}

std::string part_row(std::string_view home, uint64_t upload, uint64_t number) {
    return row_of(home, RowKind::kPart, upload) + big_endian(number);
}

RowKind kind_of(std::string_view row) {
    const size_t at = home_of(row).size() + 1;
    return at < row.size() ? static_cast<RowKind>(row[at]) : RowKind::kCurrent;
}

std::string object_key_of(std::string_view row) {
    const std::string_view home = home_of(row);
    if (home.find('\1') == std::string_view::npos) return std::string(home);
    std::string key;
    for (size_t i = 0; i < home.size(); ++i) {
        key += home[i] == '\1' && i + 1 < home.size() ? static_cast<char>(home[++i] - 1) : home[i];
    }
    return key;
}

std::string behind_home(std::string_view home) {
    return str_cat(home, '\1');
}

std::string behind_prefix(std::string_view prefix) {
    std::string row = row_of(prefix);
    while (row.ends_with('\xff')) row.pop_back();
    if (!row.empty()) ++row.back();
    return row;
}

std::string_view common_prefix(std::string_view key, std::string_view prefix, std::string_view delimiter) {
    if (delimiter.empty() || !key.starts_with(prefix)) return {};
    const size_t found = key.find(delimiter, prefix.size());
    return key.substr(0, found == std::string_view::npos ? 0 : found + delimiter.size());
}

uint64_t version_of(const pb::ObjectVersion& object) {
    if (object.imported().number() != 0) return object.imported().number();
    return object.named() ? object.sequence() : kNullVersion;
}

std::string etag_of(const pb::ObjectVersion& object) {
    std::string text = to_hex(object.etag());
    if (object.parts_count() != 0) str_append(&text, '-', object.parts_count());
    return text;
}

}  // namespace sandstore
