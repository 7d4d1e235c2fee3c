// Keeps a client waiting for an operation that may outlast its read timeout, as AWS does. After a second the client
// receives "200 OK" and the XML declaration, then blanks every second, and finally the result or an <Error> element.
// An operation that ends sooner gets an ordinary response, with the status code of its error.
#pragma once

#include "services/s3/call.h"

namespace sandstore::s3 {

// Waits for `work` and sends the XML document that it returns. What `work` throws is thrown again, for Call::refuse().
// Headers that `work` adds after an early 200 are lost, so those of a new object are derived from its `put` step.
Task<> answer_when_done(Call& call, Task<std::string> work, const pb::ChangeObject* put = nullptr);

// Reserves the id of the version that the put `step` will create, if the bucket keeps versions, so that an early 200
// can name it.
Task<> name_new_version(Call& call, pb::ChangeObject* step);

// Sends the final `step` of a long operation and returns its result, which may be a refusal.
Task<pb::ObjectChanged> commit_long_operation(Call& call, pb::ChangeObject* step);

}  // namespace sandstore::s3
