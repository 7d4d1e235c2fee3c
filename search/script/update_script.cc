#include "search/script/update_script.h"

namespace sandstore::search {

Json run_update_script(ScriptRunner* runner, const Json& context, bool keeps_order) {
    return runner->run([&](painless::Machine& machine) {
        const painless::Value ctx = machine.from_json(context, keeps_order);
        // A version is a long, however small it is.
        if (painless::HashTable::Entry* version = machine.find(ctx, machine.make_string("_version"))) {
            version->value = machine.cast(version->value, painless::Type::kLong, false);
        }
        runner->set_input(painless::kContextInput, ctx);
        runner->execute();
        Json changed = machine.to_json(ctx);
        if (!changed.get("_source").is_object())
            painless::throw_java(painless::kClassCast, "[ctx._source] must be a Map");
        return changed;
    });
}

}  // namespace sandstore::search
