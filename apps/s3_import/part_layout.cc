#include "apps/s3_import/part_layout.h"

#include <algorithm>

#include "actors/objects/object_keys.h"
#include "apps/copy/interruption.h"
#include "apps/s3/transfer.h"
#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3_import {
namespace {

constexpr uint64_t kInnerPartBytesMin = 5 << 20;

bool is_unsupported(const s3::Refused& refused) {
    return refused.code / 100 == 4 || refused.code == s3::kNotImplemented.http;
}

// Sets the offsets. Returns whether the parts can be uploaded, and make an object of this size.
bool lay_out(std::vector<Part>* parts, uint64_t size) {
    uint64_t offset = 0, number = 0;
    for (Part& part : *parts) {
        if (part.number <= number || part.number > kPartsMax || part.size > size - offset) return false;
        if (&part != &parts->back() && part.size < kInnerPartBytesMin) return false;
        part.offset = offset;
        offset += part.size;
        number = part.number;
    }
    return !parts->empty() && offset == size;
}

// MinIO gives the stored sizes of compressed and encrypted parts, and AWS lists only parts with checksums.
std::vector<Part> parts_in_attributes(const SourceBucket& source, const std::string& key, const Version& version,
                                      uint64_t count) {
    std::vector<Part> parts;
    s3::Ask ask{"GET", {{"attributes", ""}}, {{"x-amz-object-attributes", "ObjectParts"}}};
    // Garage ignores the query, and would send the whole object.
    if (!source.is_minio()) ask.headers["range"] = "bytes=0-0";
    try {
        for (size_t before = SIZE_MAX; parts.size() != before && parts.size() < count;) {
            before = parts.size();
            const s3::Element attributes = source.read(key, version.id, ask).xml("");
            for (const s3::Element* part : attributes["ObjectParts"].all("Part")) {
                parts.push_back({.number = s3::whole_number((*part)["PartNumber"].text).value_or(0),
                                 .size = s3::whole_number((*part)["Size"].text).value_or(0)});
            }
            if (!parts.empty()) ask.headers["x-amz-part-number-marker"] = str_cat(parts.back().number);
        }
    } catch (const s3::Refused& refused) {
        if (!is_unsupported(refused)) throw;
    } catch (const s3::Error&) {  // The server has ignored the query, and sent a byte of the object.
    }
    return parts.size() == count ? parts : std::vector<Part>();
}

// ?partNumber counts positions. If the numbers have gaps, MinIO refuses some, and those are taken to be like the first.
void measure_parts(const SourceBucket& source, const std::string& key, const Version& version, size_t threads,
                   std::vector<Part>* parts) {
    in_parallel(parts->size() - 1, threads, [&](size_t i) {
        try {
            const s3::Reply reply = source.read(key, version.id, {"HEAD", {{"partNumber", str_cat(i + 1)}}});
            (*parts)[i].size = s3::whole_number(value_in(reply.headers, "content-length")).value_or(0);
        } catch (const s3::Refused& refused) {
            if (!is_unsupported(refused)) throw;
            (*parts)[i].size = 0;
        }
    });
    uint64_t rest = version.size;
    for (Part& part : *parts) {
        if (&part == &parts->back()) part.size = rest;
        if (part.size == 0 && &part != &parts->back()) part.size = parts->front().size;
        rest -= std::min(rest, part.size);
    }
}

}  // namespace

std::vector<Part> find_parts(const SourceBucket& source, const std::string& key, const Version& version, uint64_t count,
                             size_t threads) {
    std::vector<Part> parts;
    if (count != 0 && count <= kPartsMax) {
        parts = parts_in_attributes(source, key, version, count);
        if (lay_out(&parts, version.size)) return parts;
        while (parts.size() < count) parts.push_back({.number = parts.size() + 1});
        measure_parts(source, key, version, threads, &parts);
        if (lay_out(&parts, version.size)) return parts;
    }
    parts.clear();
    const uint64_t part_bytes = s3::part_bytes_for(version.size);
    for (uint64_t offset = 0; parts.empty() || offset < version.size; offset += part_bytes)
        parts.push_back({parts.size() + 1, offset, std::min(part_bytes, version.size - offset)});
    return parts;
}

}  // namespace sandstore::s3_import
