#include "apps/common/alias_setter.h"

#include "actors/cluster/view_cache.h"
#include "apps/common/files.h"
#include "runtime/flag_environment.h"
#include "runtime/text.h"

namespace sandstore {

std::string AliasSetter::value(std::string_view variable) const {
    return plain_variable(environment_, variable);
}

void AliasSetter::ignore(std::string_view variable, std::string_view why) {
    if (value(variable).empty()) return;
    warnings_.push_back(str_cat("ignoring the environment variable ", variable, ": ", why));
}

void AliasSetter::set(std::string_view variable, std::string_view flag, const std::string& text) {
    if (value(variable).empty() || !is_replaceable(flag)) return;
    const std::string problem = set_flag(flag, text, str_cat("environment ", variable));
    if (!problem.empty()) ignore(variable, problem);
}

bool AliasSetter::is_replaceable(std::string_view flag) {
    return command_takes_flag(flag) && (!is_set(flag) || flag_source(flag).starts_with("file "));
}

bool AliasSetter::is_set(std::string_view flag) {
    return command_takes_flag(flag) && flag_source(flag) != "default";
}

// Only a node that discovers its cluster through etcd has a cached member list.
bool AliasSetter::uses_etcd() const {
    if (!flag_value("peers").empty() || !flag_value("masters").empty()) return false;
    if (!command_takes_flag("etcd_endpoints")) return false;
    return is_set("etcd_endpoints") || value("DISCOVERY_METHOD") == "etcd" ||
           exists(str_cat(flag_value("data_dir"), "/", kViewCacheFile));
}

}  // namespace sandstore
