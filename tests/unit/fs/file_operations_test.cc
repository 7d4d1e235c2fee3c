#include "actors/frontend/file_operations.h"

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <set>

#include "actors/frontend/admission.h"

namespace sandstore {
namespace {

// Each operation of a message, set, has the name of its field.
template <typename Request>
void each_has_its_name() {
    const std::vector<std::string> names = file_operations();
    const auto* operations = Request::descriptor()->FindOneofByName("operation");
    for (int i = 0; i < operations->field_count(); i++) {
        Request request;
        request.GetReflection()->MutableMessage(&request, operations->field(i));
        EXPECT_EQ(names.at(operation_of(request)), operations->field(i)->name());
    }
    EXPECT_EQ(operation_of(Request()), kInvalidOperation);
}

TEST(FileOperations, every_mutation_and_query_has_a_name_of_its_own) {
    each_has_its_name<pb::Mutation>();
    each_has_its_name<pb::Query>();
    const std::vector<std::string> names = file_operations();
    EXPECT_EQ(std::set<std::string>(names.begin(), names.end()).size(), names.size());
    EXPECT_EQ(names.at(kAllocateOperation), "allocate_chunks");
    EXPECT_EQ(names.at(kAuditOperation), "chunk_audit");
}

pb::Mutation mutation_from_text(const std::string& text) {
    pb::Mutation mutation;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &mutation)) << text;
    return mutation;
}

Admission admission_with(uint64_t used_percent) {
    pb::GroupLimits limits;
    limits.set_node_id("node-2");
    limits.mutable_memory()->set_limit_bytes(uint64_t{100} << 20);
    limits.mutable_memory()->set_used_bytes(used_percent << 20);
    limits.mutable_memory()->set_full(true);
    Admission admission;
    admission.set_limits(limits);
    return admission;
}

TEST(Admission, deletes_of_every_kind_pass_and_growth_is_refused) {
    struct Case {
        std::string mutation;
        bool on_full_disk;
        bool on_full_memory;
    };
    const std::vector<Case> cases = {
        {"open_session {}", true, true},
        {"remove_file {}", true, true},
        {"remove_tree {}", true, true},
        {"remove_table {}", true, true},
        {"change_rows { changes { remove {} } }", true, true},
        {"lease_rows { lease_id: 7 }", true, true},
        {"lease_rows { lease_id: 7 lifetime_us: 1 }", true, true},
        {"set_extended_attribute {}", true, true},
        {"change_object { remove {} versioning: VERSIONING_ENABLED }", true, true},
        {"change_object { batch { steps { remove {} } } }", true, true},
        {"change_object { seal: true }", true, true},
        {"change_object { amend { legal_hold: false } }", true, true},
        {"rename {}", false, true},
        {"set_attributes { mode: 1 }", false, true},
        {"commit_extents { create: true }", true, false},
        {"commit_extents { extents {} }", false, false},
        {"make_directory {}", false, false},
        {"link_file {}", false, false},
        {"make_table {}", false, false},
        {"snapshot_directory {}", false, false},
        {"set_extended_attribute { value: '' }", false, false},
        {"lease_rows { lifetime_us: 1 }", false, false},
        {"change_rows { changes { remove {} } changes { put {} } }", false, false},
        {"change_rows { conditions { key: 'k' version: 3 } changes { put { key: 'k' } } }", false, false},
        {"change_object { put {} }", false, false},
        {"change_object { batch { steps { remove {} } steps { put {} } } }", false, false},
        {"change_object { amend { tags { tags {} } } }", false, false},
    };
    for (const Case& one : cases) {
        const pb::Mutation mutation = mutation_from_text(one.mutation);
        EXPECT_EQ(may_go_on_full_disk(mutation, false), one.on_full_disk) << one.mutation;
        EXPECT_EQ(admission_with(96).why_refused(mutation, false).empty(), one.on_full_memory) << one.mutation;
        EXPECT_EQ(Admission().why_refused(mutation, false), "") << one.mutation;
    }
}

TEST(Admission, delete_markers_cannot_grow_the_state_without_bound) {
    const Admission admission = admission_with(130);
    const pb::Mutation marker = mutation_from_text("change_object { remove {} versioning: VERSIONING_ENABLED }");
    EXPECT_TRUE(admission.why_refused(marker, true).starts_with("node-2 has reached its memory limit"));
    const pb::Mutation version =
        mutation_from_text("change_object { remove { version: 5 } versioning: VERSIONING_ENABLED }");
    EXPECT_EQ(admission.why_refused(version, true), "");
}

TEST(Admission, inline_content_in_flight_counts_and_older_logs_get_no_new_field) {
    pb::GroupLimits limits;
    limits.set_inline_room_bytes(6000);
    Admission admission;
    admission.set_limits(limits);
    pb::Command put;
    put.mutable_mutation()->mutable_change_object()->mutable_put()->mutable_object()->set_data(std::string(1000, 'x'));
    const auto is_refused = [&](uint32_t level) {
        pb::Command command = put;
        admission.release(admission.add_limits(level, &command));
        return command.inline_full();
    };
    pb::Command first = put;
    const Admission::Claim claim = admission.add_limits(kAdmissionLevel, &first);
    EXPECT_FALSE(first.inline_full());
    EXPECT_TRUE(is_refused(kAdmissionLevel));
    EXPECT_FALSE(is_refused(kAdmissionLevel - 1));
    admission.release(claim);
    EXPECT_FALSE(is_refused(kAdmissionLevel));
}

}  // namespace
}  // namespace sandstore
