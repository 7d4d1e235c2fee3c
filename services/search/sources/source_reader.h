// Reads a directory tree or a bucket prefix as one ordered set of keys, and follows its changes.
//
// An object's key is its name. A file's key is its path below the directory with kKeySeparator for each slash, so that
// a depth-first walk visits the keys in byte order. Tasks throw cluster::Error or Error.
// The reader must outlive them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "messages/fs.pb.h"
#include "runtime/payload.h"
#include "runtime/task.h"

namespace sandstore::search {

inline constexpr char kKeySeparator = '\0';
inline constexpr uint64_t kIndexedBytesMax = uint64_t{4} << 20;  // Of one file or object.

// A regular file, a directory or the current version of an object.
struct SourceEntry {
    bool is_directory() const { return attributes.type() == pb::FILE_TYPE_DIRECTORY; }

    std::string key;
    std::string stamp;          // Changes when the content or the metadata does.
    uint64_t parent = 0;        // Of a file: the inode of its directory.
    pb::Attributes attributes;  // Of an object, only the size and the modification time.
};

struct SourceChanges {
    bool is_lost = false;           // Anything may have changed.
    std::vector<std::string> keys;  // These names were created, replaced or removed, each with all below it.
    std::vector<uint64_t> inodes;   // These have other content or attributes.
};

struct SourcePage {
    std::vector<SourceEntry> entries;  // In order.
    std::string last;                  // The page is complete up to this key. Empty: up to the end.
};

// What an entry's document is made of. The strings are bytes in any encoding.
struct SourceItem {
    enum class State : uint8_t { kUnreadable, kRead, kEncrypted, kReplaced };

    SourceEntry entry;
    State state = State::kUnreadable;
    uint64_t offset = 0;                    // From where,
    uint64_t bytes_max = kIndexedBytesMax;  // and how much of the content to read.
    Payload content = {};
    std::string acl_mark = {};               // Of a file with extended attributes (protection.h).
    std::vector<std::string> tags = {};      // "name=value"
    std::vector<std::string> metadata = {};  // Likewise. This and the rest are of objects.
    std::string owner = {};
    std::string etag = {};
    std::string content_type = {};
};

class SourceReader {
 public:
    virtual ~SourceReader() = default;

    // Returns the changes since the last call that succeeded, without waiting for any. The first call reports a loss.
    // The other functions read the source that it has found.
    virtual Task<SourceChanges> poll() = 0;
    // Tells the source from earlier ones of its name. Empty: it does not exist, and so has no entries.
    virtual std::string identity() const = 0;
    // The index in the root group's log up to which poll() has reported the changes. 0: the source has no such order.
    virtual uint64_t position() const { return 0; }

    // Up to `limit` entries after the key `after` (empty: from the first). `below` is the key of a directory to which
    // the page is limited, or empty.
    virtual Task<SourcePage> list(std::string below, std::string after, size_t limit) = 0;
    // The entries of those `keys` that exist, in the same order.
    virtual Task<std::vector<SourceEntry>> look_up(std::vector<std::string> keys) = 0;
    // Fills in `item` for its entry. If the task fails or is destroyed, the item stays kUnreadable.
    virtual Task<> read(SourceItem* item) = 0;
    // A text that stays the same only as long as the entry's first `length` bytes do, and that needs none of them to be
    // read. Appending to a file does not change it. Empty: it is unknown.
    virtual Task<std::string> layout_of(SourceEntry entry, uint64_t length) = 0;
};

}  // namespace sandstore::search
