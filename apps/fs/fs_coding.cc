// sandstore fs setcoding: files that do not change any more take less room.
#include <cstdio>
#include <memory>
#include <optional>
#include <utility>

#include "actors/fs/file_coding.h"
#include "apps/common/remote_path.h"
#include "apps/fs/fs_redundancy.h"
#include "runtime/message_of.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

std::optional<FileCoding> parse_coding(std::string_view text) {
    if (text == "inherit") return FileCoding{0, 0};
    if (text == "auto") return kAutoCoding;
    if (text == "off") return FileCoding{1, 0};
    if (text.size() != 3 || text[1] != '+' || text[0] < '0' || text[0] > '9' || text[2] < '0' || text[2] > '9')
        return {};
    const FileCoding coding{static_cast<uint32_t>(text[0] - '0'), static_cast<uint32_t>(text[2] - '0')};
    return is_coded(coding) ? std::optional(coding) : std::nullopt;
}

std::string scheme_text(const pb::QueryResult& result) {
    const pb::Coding& coding = result.coding();
    const std::string scheme = coding.data() == 0 ? "" : str_cat(coding.data(), "+", coding.parity());
    if (!result.coding_is_auto()) return scheme;
    return str_cat(scheme.empty() ? "off" : scheme, " (auto)");
}

std::string coding_in_force(Client& client, const std::string& directory) {
    pb::Query query;
    query.mutable_stat_file_system()->mutable_at()->set_path(directory);
    const auto text = std::make_shared<std::optional<std::string>>();
    client.submit(message_of(std::move(query)),
                  [text](const Message& reply) { *text = scheme_text(reply->query_result()); });
    client.run_until([&text] { return text->has_value(); }, client.options().timeout_us);
    return text->value_or("");
}

// The setting stands either way: it takes effect when the cluster has grown or its nodes are back.
void warn_if_coding_waits(Client& client, const FileCoding& coding) {
    pb::Query query;
    query.mutable_stat_file_system()->mutable_coding()->set_data(coding.data);
    query.mutable_stat_file_system()->mutable_coding()->set_parity(coding.parity);
    const auto obstacle = std::make_shared<std::optional<std::string>>();
    client.submit(message_of(std::move(query)),
                  [obstacle](const Message& reply) { *obstacle = reply->query_result().coding_obstacle(); });
    client.run_until([&obstacle] { return obstacle->has_value(); }, client.options().timeout_us);
    const std::string why = one_line(obstacle->value_or(""));
    if (why.empty()) return;
    std::fprintf(stderr,
                 "sandstore: warning: erasure coding %u+%u is set but cannot be applied: %s. Files stay replicated or "
                 "get narrower stripes "
                 "until enough nodes are available; add or start nodes, or choose another scheme.\n",
                 coding.data, coding.parity, why.c_str());
}

ClientStatus set_coding(Client& client, const std::string& path, const FileCoding& coding) {
    pb::SetAttributes set;
    set.mutable_at()->set_path(path);
    set.mutable_coding()->set_data(coding.data);
    set.mutable_coding()->set_parity(coding.parity);
    return client.set_attributes(std::move(set)).status();
}

int fs_setcoding(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "fs setcoding",
                                           .summary = "Set the erasure coding scheme for files below a directory.",
                                           .usage = "sandstore fs setcoding DATA+PARITY DIRECTORY...",
                                           .positionals_min = 2,
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "DATA+PARITY DIRECTORY...",
                                           .notes = "4+2 splits 8 MiB into 4 data fragments and adds 2 parity "
                                                    "fragments, each on a different node. Like 3 replicas it\n"
                                                    "survives the loss of any 2 nodes, in half the space. DATA is 2 to "
                                                    "8 and PARITY is 1 to 4; the cluster needs\n"
                                                    "DATA+PARITY nodes, at most PARITY of them on one host or in one "
                                                    "zone or rack. Otherwise the command warns.\n"
                                                    "`auto` derives the scheme from the members; `off` keeps files "
                                                    "replicated; `inherit` uses the parent directory's\n"
                                                    "setting. Uploads are encoded as they are written. Other files are "
                                                    "encoded in the background once they have been\n"
                                                    "unmodified for the nodes' --code-after, and remain readable and "
                                                    "writable. `sandstore cluster recode` gives encoded\n"
                                                    "data the new scheme.\n"});
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::optional<FileCoding> coding = parse_coding(parsed.positionals.front());
    if (!coding) {
        return usage_error(spec, str_cat("bad erasure coding scheme \"", parsed.positionals.front(),
                                         "\": expected 2+1 to 8+4, auto, off or inherit"));
    }
    Client client(fs_client_options());
    FsErrors errors;
    bool is_set = false;
    for (size_t i = 1; i < parsed.positionals.size(); ++i) {
        const ClientStatus status = set_coding(client, parsed.positionals[i], *coding);
        if (!status.ok()) errors.say(parsed.positionals[i], status);
        is_set = is_set || status.ok();
    }
    if (is_set && is_coded(*coding)) warn_if_coding_waits(client, *coding);
    return errors.exit_status();
}

}  // namespace sandstore
