// How an object's S3 properties are kept in its file's extended attributes (docs/reference/formats.md). Users and
// restores can set these attributes too, so whatever is invalid is ignored when it is read.
#pragma once

#include <map>
#include <string>

#include "actors/fs/namespace.h"

namespace sandstore {

// The attribute "user.s3.content-type" holds the header Content-Type.
inline constexpr std::string_view kHeaderAttributes = "user.s3.";

// Returns the attributes for a new object, by name. The parts are left out if they do not fit into one attribute.
std::map<std::string, std::string> attributes_for_object(const pb::ObjectVersion& object);
// Stores a lineage with the digests in `attributes`, if they have any, so that every write to the file removes it.
void store_lineage(const pb::Lineage& lineage, std::map<std::string, std::string>* attributes);
// Returns the value of AttributeTable::kObjectSettings; empty if all settings have their defaults.
std::string settings_attribute(const pb::ObjectVersion& object);

enum class ObjectDetail : uint8_t {
    kConcealed,  // For a listing of a file that the caller may not read: the ETag reveals nothing of the content.
    kSummary,    // For a listing.
    kFull,       // Everything except the content.
};

// Fills the empty `object` for a regular file or a directory. Returns how many bytes it has parsed.
size_t describe_file(const Namespace& files, uint64_t id, ObjectDetail detail, pb::ObjectVersion* object);

}  // namespace sandstore
