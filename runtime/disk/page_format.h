// The layout of the pages that hold replicated state (docs/reference/formats.md). A page is a list of references to
// other pages, and a body that only the state machine understands. So the page store can copy, verify and collect pages
// without knowing the kind of state.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "messages/pages.pb.h"
#include "runtime/message.h"

namespace sandstore {

inline constexpr size_t kPageBytesMax = size_t{64} << 20;
inline constexpr size_t kStreamHeaderBytes = 8;  // Of a page in a stream: the body's length and the number of children.

struct PageRef {
    uint64_t id = 0;
    uint64_t bytes = 0;     // Of the stream of this page and all pages below it.
    uint32_t checksum = 0;  // Covers the same pages, but not their ids.
    bool has_children = false;
};

struct PageView {
    std::vector<PageRef> children;
    std::string_view body;
};

// Appends a page to the payload of a WRITE job, and returns its reference.
PageRef append_page(uint64_t id, std::span<const PageRef> children, std::string_view body, std::string* payload);
// Returns nothing unless `bytes` is the page that `ref` names. The body points into `bytes`.
std::optional<PageView> parse_page(const PageRef& ref, std::string_view bytes);
std::optional<PageView> parse_unverified_page(std::string_view bytes);

// A payload is a sequence of pages, each after its length. take_frame() returns nothing at the end.
void append_frame(std::string_view page, std::string* payload);
std::string_view take_frame(std::string_view* payload);

void append_fixed32(uint32_t value, std::string* out);
uint32_t fixed32_at(std::string_view bytes, size_t offset);

PageRef root_of(const pb::Checkpoint& checkpoint);
pb::Checkpoint checkpoint_of(uint64_t database, const PageRef& root);
pb::PageJob page_job(pb::PageJob::Kind kind, uint32_t group, uint64_t database);
Address port_for(const pb::PageJob& job);  // The instance of PORT_STATE that takes it.
// Of the reply to a PageJob, which may be a RequestFailed.
const pb::Status& status_of_job(const Message& reply);

}  // namespace sandstore
