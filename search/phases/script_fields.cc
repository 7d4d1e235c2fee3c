#include "search/phases/script_fields.h"

#include "search/base/json_size.h"

namespace sandstore::search {
namespace {

constexpr size_t kScriptFieldsMax = 32;

}  // namespace

std::vector<ScriptField> parse_script_fields(const Json& json) {
    if (json.members().size() > kScriptFieldsMax) {
        illegal_argument("Trying to retrieve too many script_fields. Must be less than or equal to: [",
                         kScriptFieldsMax, "] but was [", json.members().size(), "].");
    }
    std::vector<ScriptField> fields;
    for (const auto& [name, options] : json.members()) {
        ScriptField& field = fields.emplace_back();
        field.name = name;
        for (const auto& [key, value] : options.as_object(name)) {
            if (key == "ignore_failure") {
                field.ignores_failure = value.as_bool(key);
            } else if (key != "script") {
                parsing_error("Unknown key for a ", value.token_name(), " in [", key, "].");
            }
        }
        field.script = Script::compile(options.get("script"), ScriptContext::kField);
    }
    return fields;
}

ScriptFieldReader::ScriptFieldReader(const std::vector<ScriptField>& fields, const QueryContext& context,
                                     const ShardReader& reader)
    : fields_(fields), reader_(reader), budget_(context.budget) {
    for (const ScriptField& field : fields) {
        runners_.emplace_back(scripts_.emplace_back(field.script, context), reader.level(), budget_);
    }
}

void ScriptFieldReader::add_values(const DocAddress& address, Json* fields) {
    uint64_t bytes = 0;
    for (size_t at = 0; at < fields_.size(); ++at) {
        runners_[at].enter(*reader_.segments()[address.segment].reader);
        ScriptRunner& runner = runners_[at].at(address.doc);
        Json values = runner.run([&](painless::Machine& machine) {
            try {
                const painless::Value result = runner.execute();
                Json json = machine.to_json(result);
                return is_subtype(result.type, painless::Type::kCollection) ? json : Json::array({std::move(json)});
            } catch (const painless::Failure& failure) {
                if (!failure.is_catchable || !fields_[at].ignores_failure) throw;
                return Json();
            }
        });
        if (values.items().empty() || fields->find(fields_[at].name) != nullptr) continue;
        const size_t more = json_size(values).memory_bytes();
        budget_->reserve(more, "script_fields");
        bytes += more;
        fields->add(fields_[at].name, std::move(values));
    }
    budget_->release(bytes);  // The caller charges the rendered hit.
}

}  // namespace sandstore::search
