// What clients ask of files (messages/fs.proto), from the network's door to the replicated state: nothing that they
// send may stop a node, or leave a state that is not whole.
#include "actors/root/file_state.h"
#include "tests/fuzz/client_requests.h"
#include "tests/fuzz/input.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace sandstore;
    auto state = std::make_unique<FileState>();
    const FileState& files = *state;
    ServedGroup group(pb::GROUP_ROOT, std::move(state));
    ask_all(group, text_of(data, size));
    files.files().check_invariants();
    group.check();
    return 0;
}
