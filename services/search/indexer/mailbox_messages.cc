#include "services/search/indexer/mailbox_messages.h"

#include <algorithm>
#include <ctime>
#include <utility>

#include "net/tls/signer.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "runtime/text/utf8.h"
#include "services/search/indexer/document_extractor.h"
#include "services/search/indexer/plain_text.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kMessageKeyMark("\0\0", 2);
constexpr size_t kSeparatorLookaheadBytes = 4096;  // More than starts_with_separator() looks at.
constexpr size_t kHeadingBytesMax = 500;

}  // namespace

std::string message_key(std::string_view file_key, std::string_view id) {
    return str_cat(file_key, kMessageKeyMark, id);
}

bool is_message_key(std::string_view key) {
    const size_t suffix = kMessageKeyMark.size() + kMessageIdBytes;
    return key.size() > suffix && key.substr(key.size() - suffix).starts_with(kMessageKeyMark);
}

std::string_view file_key_of(std::string_view key) {
    return is_message_key(key) ? key.substr(0, key.size() - kMessageIdBytes - kMessageKeyMark.size()) : key;
}

std::string_view message_id_of(std::string_view key) {
    return is_message_key(key) ? key.substr(key.size() - kMessageIdBytes) : "";
}

// Some programs save a single message with the line that preceded it in its mailbox.
bool is_mailbox(std::string_view extension, std::string_view head) {
    if (head.starts_with(kByteOrderMark)) head.remove_prefix(kByteOrderMark.size());
    head.remove_prefix(std::min(head.find_first_not_of("\r\n"), head.size()));
    return extension != "eml" && starts_with_separator(head);
}

// --- MailboxSplitter

std::vector<MailboxMessage> MailboxSplitter::add(std::string_view bytes, bool is_last) {
    unscanned_ += bytes;
    const std::string_view text = unscanned_;
    const size_t end = text.size() - (is_last ? 0 : std::min(text.size(), kSeparatorLookaheadBytes));
    std::vector<MailboxMessage> messages;
    size_t taken = 0;
    for (size_t at = text.find("\nFrom "); at < end; at = text.find("\nFrom ", at + 1)) {
        if (!starts_with_separator(text.substr(at + 1))) continue;
        extend(text.substr(taken, at + 1 - taken));
        taken = at + 1;
        // Only empty lines may precede the first message.
        if (current_.bytes.find("From ") != std::string::npos) messages.push_back(finish());
    }
    extend(text.substr(taken, end - taken));
    unscanned_.erase(0, end);
    if (is_last && current_.size > 0) messages.push_back(finish());
    return messages;
}

void MailboxSplitter::extend(std::string_view bytes) {
    current_.size += bytes.size();
    current_.bytes += bytes.substr(0, kExtractedFileBytesMax - current_.bytes.size());
}

// The id does not cover the empty lines at the end, which may be written only along with the next message.
MailboxMessage MailboxSplitter::finish() {
    const std::string_view bytes = current_.bytes;
    const std::string hash = Signer("message").sign(bytes.substr(0, bytes.find_last_not_of("\r\n") + 1));
    current_.id = to_hex(hash).substr(0, kMessageIdBytes);
    return std::exchange(current_, {.offset = current_.offset + current_.size});
}

// --- MessageHeading

// The text starts with the headers that the message has, in this order.
MessageHeading::MessageHeading(std::string_view text) {
    text.remove_prefix(std::min(text.find_first_not_of('\n'), text.size()));
    const std::pair<std::string_view, std::string*> fields[] = {
        {"Subject: ", &subject}, {"From: ", &from},  {"Reply-To: ", nullptr}, {"To: ", nullptr},
        {"Cc: ", nullptr},       {"Bcc: ", nullptr}, {"Date: ", &date}};
    for (const auto& [name, value] : fields) {
        if (!text.starts_with(name)) continue;
        const size_t end = std::min(text.find('\n'), text.size());
        const std::string_view line = text.substr(name.size(), std::min(end - name.size(), kHeadingBytesMax));
        if (value != nullptr) *value = tidy_text(line.substr(0, valid_utf8_prefix(line)));
        text.remove_prefix(std::min(end + 1, text.size()));
    }
}

// As in "Mon, 2 Mar 2026 14:30:00 +0100". The weekday, the seconds and the zone are optional.
std::optional<uint64_t> MessageHeading::sent_us() const {
    std::tm time = {};
    const char* day = date.c_str() + std::min(date.find_first_of("0123456789"), date.size());
    const char* rest = strptime(day, "%d %b %Y %H:%M", &time);
    if (rest == nullptr) return std::nullopt;
    if (const char* after_seconds = strptime(rest, ":%S", &time)) rest = after_seconds;
    const int64_t offset = strptime(rest, " %z", &time) != nullptr ? time.tm_gmtoff : 0;
    const int64_t seconds = timegm(&time) - offset;
    return seconds > 0 ? std::optional(static_cast<uint64_t>(seconds) * 1'000'000) : std::nullopt;
}

}  // namespace sandstore::search
