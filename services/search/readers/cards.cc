// vCard (RFC 6350 and version 2.1) and iCalendar (RFC 5545).
#include "runtime/text.h"
#include "services/search/readers/mime_text.h"
#include "services/search/readers/readers.h"

namespace sandstore::search {
namespace {

// `line` is "NAME;PARAMETERS:VALUE".
void add_card_property(std::string_view line, Reading* reading) {
    const std::string_view head = line.substr(0, line.find(':'));
    const std::string parameters = ascii_lowered(head);
    if (parameters.find("encoding=b") != head.npos || parameters.find(";base64") != head.npos) {
        if (parameters.starts_with("attach;")) reading->has_skipped = true;
        return;
    }
    const std::string bytes = parameters.find("quoted-printable") != head.npos
                                  ? decode_quoted_printable(line.substr(head.size()))
                                  : std::string(line.substr(head.size()));
    if (bytes.starts_with(":data:")) return;
    const std::string value = decode_labelled(header_parameter(head, "charset", reading), bytes, reading);
    std::string text = str_cat(head.substr(0, head.find(';')), " ",
                               decode_labelled("", header_parameter(head, "cn", reading), reading), " ");
    for (size_t at = 1; at < value.size(); ++at) {
        const bool is_escaped = value[at] == '\\' && at + 1 < value.size();
        const char letter = value[at += is_escaped ? 1 : 0];
        text += (is_escaped ? letter == 'n' || letter == 'N' : letter == ';') ? ' ' : letter;
    }
    reading->add(text);
    reading->separate();
}

}  // namespace

bool read_card(std::string_view bytes, Reading* reading) {
    constexpr size_t kCardHeadBytes = 16;
    if (ascii_lowered(bytes.substr(0, kCardHeadBytes)).find("begin:v") == bytes.npos) return false;
    while (!bytes.empty() && !reading->is_cut) {
        std::string line(take_line(&bytes));
        const bool is_quoted = ascii_lowered(line.substr(0, line.find(':'))).find("quoted-printable") != line.npos;
        while (!bytes.empty()) {
            if (is_quoted && line.ends_with('=')) {
                line.pop_back();
            } else if (bytes[0] == ' ' || bytes[0] == '\t') {
                bytes.remove_prefix(1);
            } else {
                break;
            }
            line += take_line(&bytes);
        }
        add_card_property(line, reading);
    }
    return true;
}

}  // namespace sandstore::search
