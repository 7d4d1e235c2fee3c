// The messages of a mailbox file (RFC 4155), each of which has a document of its own.
//
// A message is known by a hash of its bytes, so it keeps its document when others are added, changed or removed. Its
// key is that of its file, two NUL characters and that id. No file has such a key, and it follows its file's in order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore::search {

inline constexpr size_t kMessageIdBytes = 16;  // Hexadecimal digits.

std::string message_key(std::string_view file_key, std::string_view id);  // An empty id gives the prefix of them all.
bool is_message_key(std::string_view key);
std::string_view file_key_of(std::string_view key);    // The key itself, unless it is a message's.
std::string_view message_id_of(std::string_view key);  // Empty unless it is a message's.

// Whether a file in the format of mail holds a list of messages. `head` is its beginning.
bool is_mailbox(std::string_view extension, std::string_view head);

struct MailboxMessage {
    uint64_t offset = 0;
    uint64_t size = 0;  // In the file.
    std::string id = {};
    std::string bytes = {};  // At most kExtractedFileBytesMax.
};

// Divides the bytes of a mailbox as they are read. It takes time in proportion to them, so a worker calls it.
class MailboxSplitter {
 public:
    explicit MailboxSplitter(uint64_t offset) : current_{.offset = offset} {}  // A message starts there.

    std::vector<MailboxMessage> add(std::string_view bytes, bool is_last);  // Returns the messages that have ended.

 private:
    void extend(std::string_view bytes);
    MailboxMessage finish();

    MailboxMessage current_;
    std::string unscanned_;
};

// The headers by which a hit names a message.
struct MessageHeading {
    explicit MessageHeading(std::string_view text);  // The text that the mail reader has extracted.

    std::optional<uint64_t> sent_us() const;

    std::string subject;
    std::string from;
    std::string date;
};

}  // namespace sandstore::search
