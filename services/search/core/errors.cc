#include "services/search/core/errors.h"

#include <stdexcept>
#include "services/cluster/error.h"

namespace sandstore::search {

Json error_response(const Error& error) {
    Json own = error.to_json();
    Json causes = own.get("root_cause");
    own.erase("root_cause");
    if (causes.is_null()) causes.push(own).erase("caused_by");
    Json body = Json::object();
    body.add("root_cause", std::move(causes));
    for (Json::Member& member : own.members()) body.add(std::move(member.key), std::move(member.value));
    Json response = Json::object();
    response.add("error", std::move(body));
    response.add("status", error.status);
    return response;
}

Error current_error() {
    try {
        throw;
    } catch (const Error& error) {
        return error;
    } catch (const cluster::Error& error) {
        if (error.code == cluster::kOverloaded) return {429, "rejected_execution_exception", error.what()};
        if (error.code == cluster::kNoSpace) return {429, "cluster_block_exception", error.what()};
        if (error.code == cluster::kUnavailable) return {503, "cluster_manager_not_discovered_exception", error.what()};
        return {500, "exception", error.what()};
    } catch (const std::logic_error& bug) {
        return {500, "illegal_state_exception", bug.what()};
    }
}

}  // namespace sandstore::search
