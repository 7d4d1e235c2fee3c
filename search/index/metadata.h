// The indices, aliases, templates and cluster settings at one moment. Copies share the definitions, and a const
// Metadata is safe to use from several threads.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "search/index/cluster_settings.h"
#include "search/index/index_definition.h"

namespace sandstore::search {

struct Template;  // search/index/templates.h
enum class TemplateKind : uint8_t { kLegacy, kComposable, kComponent };

class Metadata {
 public:
    using Indices = std::map<std::string, IndexPointer, std::less<>>;
    using Aliases = std::map<std::string, std::vector<std::string>, std::less<>>;
    using Templates = std::map<std::string, std::shared_ptr<const Template>, std::less<>>;
    using Records = std::map<std::string, std::shared_ptr<const Json>, std::less<>>;

    const Indices& indices() const { return indices_; }
    const Aliases& aliases() const { return aliases_; }  // The names of each alias's indices, in order.
    IndexPointer find(std::string_view index) const;     // Null if there is no index of this name.
    IndexPointer get(std::string_view index) const;      // Throws index_not_found_exception instead.

    // These keep aliases() up to date and check nothing.
    void put(IndexPointer index);
    void remove(std::string_view index);
    void put_next_version(IndexDefinition changed);  // As put(), with the version raised by one.

    Templates& templates(TemplateKind kind) { return templates_[static_cast<size_t>(kind)]; }
    const Templates& templates(TemplateKind kind) const { return templates_[static_cast<size_t>(kind)]; }

    const Json& record(std::string_view key) const;       // A null value if there is none.
    void set_record(const std::string& key, Json value);  // A null value removes it.

    Records records;  // Lifecycle policies, repositories and the like, by "KIND/NAME" (search/index/records.h).
    ClusterSettings settings;
    uint64_t version = 0;  // Grows with every change. 0: nothing was ever stored.

 private:
    Indices indices_;
    Aliases aliases_;
    Templates templates_[3];
};

using MetadataPointer = std::shared_ptr<const Metadata>;

[[noreturn]] void index_not_found(std::string_view index);

}  // namespace sandstore::search
