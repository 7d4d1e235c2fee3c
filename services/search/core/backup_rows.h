// The rows in which a backup or a snapshot stores search (docs/reference/formats.md). Each piece is a pb::RowsRead.
//
//   of an index:            ""          IndexDefinition::encode(), alone in its piece. It comes first, and again if it
//                                       changed during the backup.
//                           ID          a document: signed varint version, string routing, then the source
//   of the cluster's entry: "template"  Template::encode(); component templates come first
//                           "settings"  the persistent and then the transient cluster settings
//                           "record"    a lifecycle policy, a repository or a script: string key, then its JSON
#pragma once

#include <string>
#include <string_view>

#include "messages/table.pb.h"
#include "search/base/bytes.h"
#include "search/base/document.h"

namespace sandstore::search {

inline constexpr const char* kBackupTemplateKey = "template";
inline constexpr const char* kBackupSettingsKey = "settings";
inline constexpr const char* kBackupRecordKey = "record";

inline void add_backup_row(pb::RowsRead* rows, std::string key, std::string value) {
    pb::TableRow& row = *rows->add_rows();
    row.set_key(std::move(key));
    row.set_value(std::move(value));
}

inline void add_document_row(pb::RowsRead* rows, const StoredDocument& document) {
    std::string value;
    ByteWriter out(&value);
    out.signed_varint(document.version);
    out.string(document.routing);
    out.raw(document.source);
    add_backup_row(rows, document.id, std::move(value));
}

// Throws corrupt().
inline StoredDocument document_of_row(const pb::TableRow& row) {
    ByteReader in(row.value());
    StoredDocument document;
    document.id = row.key();
    document.version = in.signed_varint();
    document.routing = in.string();
    document.source = in.rest();
    return document;
}

}  // namespace sandstore::search
