// Mail (RFC 5322 and 2046): single messages, mailboxes (RFC 4155), Apple's .emlx, and saved web pages (RFC 2557).
#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "runtime/text.h"
#include "runtime/text/utf8.h"
#include "search/base/values.h"
#include "services/search/indexer/file_formats.h"
#include "services/search/readers/mime_text.h"
#include "services/search/readers/readers.h"
#include "services/search/sources/file_selection.h"

namespace sandstore::search {
namespace {

constexpr size_t kMailHeaderBytesMax = size_t{64} << 10;  // Of one field.

struct MimePart {
    explicit MimePart(std::string_view bytes) : body(bytes) {
        std::string* value = nullptr;
        for (std::string_view rest = bytes; !rest.empty(); body = rest) {
            std::string_view line = take_line(&rest);
            if (is_mail_header(line)) {
                value = &headers[ascii_lowered(line.substr(0, line.find(':')))];
                line.remove_prefix(std::min(line.find_first_not_of(" \t", line.find(':') + 1), line.size()));
                if (!value->empty()) *value += "; ";
            } else if (value == nullptr || (!line.starts_with(' ') && !line.starts_with('\t'))) {
                if (line.empty()) body = rest;
                break;
            }
            if (value->size() < kMailHeaderBytesMax) *value += line.substr(0, kMailHeaderBytesMax);
        }
    }

    std::map<std::string, std::string> headers;  // Unfolded, by their names in lower case.
    std::string_view body;
};

std::vector<std::string_view> split_multipart(std::string_view body, const std::string& boundary, Reading* reading) {
    const std::string delimiter = "--" + boundary;
    std::vector<std::string_view> parts;
    const char* start = nullptr;
    while (!body.empty()) {
        const std::string_view line = take_line(&body);
        if (!line.starts_with(delimiter)) continue;
        const bool is_last = line.substr(delimiter.size()).starts_with("--");
        if (!is_last && line.find_first_not_of(" \t", delimiter.size()) != line.npos) continue;
        if (start != nullptr) parts.emplace_back(start, line.data());
        if (is_last) return parts;
        start = body.data();
    }
    if (start != nullptr) parts.emplace_back(start, body.data());
    if (parts.empty()) reading->has_skipped = true;
    return parts;
}

// RFC 3676: with DelSp, a space before a line's end was added to break the line, even inside a word.
std::string without_soft_breaks(std::string_view text) {
    std::string joined;
    while (!text.empty()) {
        const std::string_view line = take_line(&text);
        str_append(&joined, line.substr(0, line.size() - line.ends_with(' ')), line.ends_with(' ') ? "" : "\n");
    }
    return joined;
}

// Older programs put encrypted text and uuencoded files into the body.
std::string_view before_inline_data(std::string_view body, Reading* reading) {
    for (std::string_view rest = body; !rest.empty();) {
        const std::string_view line = take_line(&rest);
        if (line != "-----BEGIN PGP MESSAGE-----" && !(line.starts_with("begin 6") && rest.starts_with('M'))) continue;
        reading->has_skipped = true;
        return {body.data(), line.data()};
    }
    return body;
}

// Like the pictures in a document, these are not missed, unless they are attached files.
bool shows_no_text(std::string_view type, std::string_view name) {
    const std::string_view family = type.substr(0, type.find('/'));
    const std::string extension = extension_of(name);
    return family == "image" || family == "audio" || family == "video" || family == "font" || type == "text/css" ||
           extension == "jpg" || extension == "jpeg" || extension == "png";
}

// Apple Mail marks attached pictures as inline. Unlike those within a text, they have no Content-ID.
bool is_attached(MimePart* part) {
    constexpr size_t kLogoBytesMax = 32 << 10;
    const std::string disposition = ascii_lowered(part->headers["content-disposition"]);
    return disposition.starts_with("attachment") ||
           (disposition.find("filename") != disposition.npos && !part->headers.contains("content-id") &&
            part->body.size() > kLogoBytesMax);
}

void read_mime_part(MimePart part, std::string_view default_type, Reading* reading);

void read_multipart(MimePart* part, std::string_view type, Reading* reading) {
    const std::string boundary = header_parameter(part->headers["content-type"], "boundary", reading);
    const std::vector<std::string_view> parts = split_multipart(part->body, boundary, reading);
    if (parts.empty()) reading->add_file("", "", part->body);
    if (type != "multipart/alternative") {
        for (const std::string_view bytes : parts)
            read_mime_part(MimePart(bytes), type == "multipart/digest" ? "message/rfc822" : "text/plain", reading);
        return;
    }
    // A mail program shows the last alternative, and invitations and files beside it.
    bool has_body = false;
    for (size_t at = parts.size(); at-- > 0;) {
        MimePart alternative(parts[at]);
        const std::string kind = ascii_lowered(alternative.headers["content-type"]);
        const bool is_body =
            kind.empty() || kind.starts_with("multipart/") ||
            (kind.starts_with("text/") && !kind.starts_with("text/calendar") && !is_attached(&alternative));
        if (is_body && has_body) continue;
        const size_t before = reading->text.size();
        read_mime_part(std::move(alternative), "text/plain", reading);
        if (is_body) has_body = reading->text.find_first_not_of(" \t\r\n", before) != std::string::npos;
    }
}

void read_mime_part(MimePart part, std::string_view default_type, Reading* reading) {
    const NestedPart nested(reading);
    if (!nested.may_be_read()) return;
    const std::string& header = part.headers["content-type"];
    const std::string content_type = header.empty() ? std::string(default_type) : ascii_lowered(header);
    const std::string type = content_type.substr(0, content_type.find_first_of("; \t"));
    if (type == "multipart/encrypted") {
        reading->has_skipped = true;
        return;
    }
    if (type.starts_with("multipart/")) return read_multipart(&part, type, reading);
    std::string name = header_parameter(part.headers["content-disposition"], "filename", reading);
    name = decode_header(name.empty() ? header_parameter(header, "name", reading) : name, reading);
    reading->add(name);
    reading->separate();
    if (type.ends_with("-signature") || (shows_no_text(type, name) && !is_attached(&part))) return;
    const std::string encoding = ascii_lowered(part.headers["content-transfer-encoding"]);
    std::optional<std::string> decoded;
    if (encoding.starts_with("base64")) decoded = decode_mime_base64(part.body);
    if (encoding.starts_with("quoted-printable")) decoded = decode_quoted_printable(part.body);
    const bool is_lost = decoded && decoded->empty() && part.body.find_first_not_of(" \t\r\n=") != part.body.npos;
    const bool is_elsewhere = part.headers.contains("x-apple-content-length") || type == "message/external-body";
    if (is_lost || is_elsewhere || encoding.find("uue") != encoding.npos || may_hold_secrets(name)) {
        reading->has_skipped = true;
        return;
    }
    if (header_parameter(content_type, "delsp", reading) == "yes")
        decoded = without_soft_breaks(decoded ? *decoded : part.body);
    const std::string_view bytes = decoded ? *decoded : part.body;
    if (name.empty() && type == "text/plain")
        return reading->add_file("txt", content_type, before_inline_data(bytes, reading));
    read_attachment(name, content_type, bytes, reading);
}

void read_message(std::string_view bytes, Reading* reading) {
    MimePart message(bytes);
    const std::string charset = header_parameter(message.headers["content-type"], "charset", reading);
    for (const char* field : {"Subject", "From", "Reply-To", "To", "Cc", "Bcc", "Date"}) {
        std::string& value = message.headers[ascii_lowered(field)];
        if (!is_utf8(value)) value = decode_labelled(charset, value, reading);
        if (!value.empty()) reading->add(str_cat(field, ": ", decode_header(value, reading), "\n"));
    }
    read_mime_part(std::move(message), "text/plain", reading);
}

void read_mailbox(std::string_view rest, Reading* reading) {
    take_line(&rest);
    const char* start = rest.data();
    while (!rest.empty() && !reading->is_cut) {
        const bool is_separator = starts_with_separator(rest);
        const std::string_view line = take_line(&rest);
        if (!is_separator) continue;
        read_message({start, line.data()}, reading);
        start = rest.data();
    }
    if (!reading->is_cut) read_message({start, rest.data()}, reading);
}

}  // namespace

bool read_mail(std::string_view bytes, Reading* reading) {
    if (bytes.starts_with(kByteOrderMark)) bytes.remove_prefix(kByteOrderMark.size());
    bytes.remove_prefix(std::min(bytes.find_first_not_of("\r\n"), bytes.size()));
    std::string_view rest = bytes;
    const std::string_view first = take_line(&rest);
    if (first.starts_with("From ") && is_mail_header(rest)) {
        read_mailbox(bytes, reading);
        return true;
    }
    if (const std::optional<int64_t> length = parse_int64(first.substr(0, first.find(' '))))
        bytes = rest.substr(0, static_cast<size_t>(*length));
    if (!is_mail_header(bytes)) return false;
    read_message(bytes, reading);
    return true;
}

}  // namespace sandstore::search
