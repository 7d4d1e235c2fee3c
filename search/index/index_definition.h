// All that the cluster knows about one index apart from its documents and the location of its shards. A definition is
// immutable once it is shared through an IndexPointer, and is then safe to use from several threads.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "search/index/alias.h"
#include "search/index/index_settings.h"

namespace sandstore::search {

class Mapping;  // search/mapping/mapping.h

class IndexDefinition {
 public:
    enum class State : uint8_t { kOpen, kClosed };
    enum class Access : uint8_t { kRead, kWrite, kReadMetadata, kWriteMetadata, kDeleteIndex };

    IndexDefinition();

    // A definition of version 1 from the body of a request to create an index ("settings", "mappings" and "aliases"),
    // without templates. Checks everything and throws 400.
    static IndexDefinition create(std::string name, std::string uuid, const Json& body, int64_t now_ms = 0,
                                  AnalysisVersion analysis = AnalysisVersion::kLatest);

    std::string encode() const;
    // Does not parse the mapping. Throws corrupt() if the bytes are not from encode().
    static IndexDefinition decode(std::string_view bytes);
    // The catalog stores the mapping's text apart, so that other changes stay small.
    std::string encode_without_mapping() const;
    static IndexDefinition decode(std::string_view bytes, std::shared_ptr<const std::string> mapping_text);

    // Parses the mapping on first use, which takes milliseconds for a large one, and keeps it. Never null.
    const std::shared_ptr<const Mapping>& mapping() const;
    const std::string& mapping_text() const;  // Mapping::to_json(), as compact JSON.
    // Shares the parsed mapping of `other` if the two mappings and their settings are the same.
    void share_mapping_with(const IndexDefinition& other);
    bool is_mapping_parsed() const;
    bool is_mapping_idle() const;  // It is parsed, and mapping() was not called since the previous call of this.
    void unload_mapping();         // Keeps only the text. Other definitions that share the mapping are not affected.

    const IndexSettings& settings() const { return settings_; }

    // These throw 400 and change nothing if the result would be invalid. They leave `version` as it is.
    bool merge_mapping(const Json& update);       // As PUT _mapping. Returns whether the mapping changed.
    bool add_new_fields(const Json& new_fields);  // Likewise, for the dynamic additions of Mapping::check().
    void set_settings(FlatSettings values);

    // The shard of a document. `routing` is its routing value or, if it has none, its id.
    uint32_t shard_of(std::string_view routing) const;
    const Alias* find_alias(std::string_view alias) const;  // Null if absent.
    bool is_open() const { return state == State::kOpen; }
    // Throws cluster_block_exception if a block forbids `access`, and index_closed_exception for kRead and kWrite if
    // the index is closed.
    void check_access(Access access) const;

    std::string name;
    std::string uuid;      // 22 letters, digits, '-' and '_'.
    uint64_t version = 1;  // Grows with every change.
    State state = State::kOpen;
    std::vector<Alias> aliases;  // Ordered by name.

 private:
    struct LazyMapping;

    bool set_mapping(std::shared_ptr<const Mapping> parsed);

    IndexSettings settings_;
    std::shared_ptr<LazyMapping> mapping_;
};

using IndexPointer = std::shared_ptr<const IndexDefinition>;

}  // namespace sandstore::search
