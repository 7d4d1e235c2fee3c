#include "apps/s3_import/history.h"

#include <optional>
#include <stdexcept>

#include "apps/copy/external_sorter.h"
#include "runtime/text.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3_import {

std::string encode_history(const History& history) {
    std::string bytes;
    for (const Version& version : history) {
        const Annotations& notes = version.annotations;
        bytes += static_cast<char>(version.is_marker);
        bytes += static_cast<char>(notes.has_legal_hold);
        for (const std::string& field : {version.id, str_cat(version.time_us), str_cat(version.size), version.etag,
                                         version.fingerprint, notes.tags, notes.retention_mode, notes.retain_until})
            append_sized(field, &bytes);
    }
    return bytes;
}

History decode_history(std::string_view bytes) {
    History history;
    while (!bytes.empty()) {
        Version& version = history.emplace_back();
        Annotations& notes = version.annotations;
        version.is_marker = bytes[0] != 0;
        notes.has_legal_hold = bytes[1] != 0;
        bytes.remove_prefix(2);
        version.id = take_sized(&bytes);
        version.time_us = s3::whole_number(take_sized(&bytes)).value_or(0);
        version.size = s3::whole_number(take_sized(&bytes)).value_or(0);
        for (std::string* field :
             {&version.etag, &version.fingerprint, &notes.tags, &notes.retention_mode, &notes.retain_until})
            *field = take_sized(&bytes);
    }
    return history;
}

std::string tags_text(const Fields& tags) {
    std::string text;
    for (const auto& [name, value] : tags)
        str_append(&text, text.empty() ? "" : "&", s3::url_encode(name), "=", s3::url_encode(value));
    return text;
}

Fields tags_of_text(std::string_view text) {
    Fields tags;
    for (std::string_view pair : s3::list_in(text, "&")) {
        const std::string name = s3::form_decode(s3::take_until(&pair, "="));
        tags[name] = s3::form_decode(pair);
    }
    return tags;
}

void set_retention(std::string_view mode, std::string_view until, Annotations* annotations) {
    if (mode.empty()) return;
    const std::optional<uint64_t> until_us = s3::parse_xml_time(until);
    if (!until_us) throw std::runtime_error(str_cat("the retention date '", until, "' is invalid"));
    annotations->retention_mode = lower_case(mode) == "governance" ? "GOVERNANCE" : "COMPLIANCE";
    annotations->retain_until = s3::xml_time(*until_us);
}

}  // namespace sandstore::s3_import
