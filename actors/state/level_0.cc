#include "actors/state/level_0.h"

#include <array>
#include <vector>

namespace sandstore {

namespace {

struct Level0Message {
    std::string_view name;
    int last_field = 0;
};

// Every message that a level 0 command can contain. Each had the field numbers from 1 to `last_field`; a mutation also
// had its operations.
constexpr std::array kLevel0Messages = std::to_array<Level0Message>({
    {"Command", 2},
    {"Mutation", 6},
    {"At", 2},
    {"MakeDirectory", 3},
    {"CreateFile", 3},
    {"RemoveFile", 1},
    {"RemoveDirectory", 1},
    {"Rename", 3},
    {"SetAttributes", 7},
    {"CommitExtents", 5},
    {"Extent", 5},
    {"ChunkPlace", 5},
    {"ChunkId", 2},
    {"HoldChunks", 2},
    {"ReleaseHold", 1},
});

bool is_level_0_field(const google::protobuf::FieldDescriptor& field) {
    const int number = field.number();
    if (field.containing_type() == pb::Mutation::descriptor() && number >= pb::Mutation::kOpenSessionFieldNumber) {
        return number <= pb::Mutation::kReleaseHoldFieldNumber;
    }
    for (const Level0Message& message : kLevel0Messages) {
        if (message.name == field.containing_type()->name()) return number <= message.last_field;
    }
    return false;
}

// Returns true if it removed a field.
bool drop_later_fields(google::protobuf::Message* root) {
    bool dropped = false;
    std::vector<google::protobuf::Message*> messages = {root};
    while (!messages.empty()) {
        google::protobuf::Message* message = messages.back();
        messages.pop_back();
        const google::protobuf::Reflection& reflection = *message->GetReflection();
        std::vector<const google::protobuf::FieldDescriptor*> fields;
        reflection.ListFields(*message, &fields);
        for (const google::protobuf::FieldDescriptor* field : fields) {
            if (!is_level_0_field(*field)) {
                reflection.ClearField(message, field);
                dropped = true;
            } else if (field->message_type() != nullptr && field->is_repeated()) {
                for (int i = 0; i < reflection.FieldSize(*message, field); ++i) {
                    messages.push_back(reflection.MutableRepeatedMessage(message, field, i));
                }
            } else if (field->message_type() != nullptr) {
                messages.push_back(reflection.MutableMessage(message, field));
            }
        }
    }
    return dropped;
}

}  // namespace

void reduce_to_level_0(pb::Command* command) {
    command->DiscardUnknownFields();
    drop_later_fields(command);
}

bool fits_level_0(const pb::Mutation& mutation) {
    pb::Mutation reduced = mutation;
    return !drop_later_fields(&reduced);
}

}  // namespace sandstore
