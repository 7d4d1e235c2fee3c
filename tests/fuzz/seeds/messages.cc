#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>

#include "actors/root/validate.h"
#include "net/frame.h"
#include "net/handshake.h"
#include "net/http/http_wire.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "tests/fuzz/parts.h"
#include "tests/fuzz/seeds/corpus.h"
#include "tests/unit/fs/random_commands.h"

namespace sandstore {

namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::OneofDescriptor;
using google::protobuf::Reflection;

void set_field(google::protobuf::Message* message, const FieldDescriptor* field, int levels) {
    const Reflection& reflection = *message->GetReflection();
    const bool many = field->is_repeated();
    switch (field->cpp_type()) {
        case FieldDescriptor::CPPTYPE_MESSAGE:
            if (levels == 0) return;
            return fill_fields(many ? reflection.AddMessage(message, field) : reflection.MutableMessage(message, field),
                               levels - 1);
        case FieldDescriptor::CPPTYPE_STRING: {
            const std::string text = field->name().find("path") == std::string::npos ? "node-1" : "/a";
            return many ? reflection.AddString(message, field, text) : reflection.SetString(message, field, text);
        }
        case FieldDescriptor::CPPTYPE_UINT64:
            return many ? reflection.AddUInt64(message, field, 1) : reflection.SetUInt64(message, field, 1);
        case FieldDescriptor::CPPTYPE_UINT32:
            return many ? reflection.AddUInt32(message, field, 1) : reflection.SetUInt32(message, field, 1);
        case FieldDescriptor::CPPTYPE_ENUM:
            return many ? reflection.AddEnumValue(message, field, 1) : reflection.SetEnumValue(message, field, 1);
        default:
            return;  // A truth value is false.
    }
}

std::string framed(Message message) {
    EncodedFrame frame;
    const bool fits = encode_frame(message, 1, &frame);
    SANDSTORE_CHECK(fits, "a seed that is too long");
    return frame.head + frame.payload.to_string();
}

Message query_message(const FieldDescriptor* operation) {
    Message message;
    pb::Query* query = message->mutable_query();
    set_field(query, operation, 3);
    message->set_to_actor(pb::ACTOR_FILES);
    message->set_request_id(7);
    message->set_deadline_us(5'000'000);
    return message;
}

void add_frames(const Corpus& corpus) {
    const LocalNames names{"cluster-a", "node-2", "instance", "1.0", "founding"};
    const std::string hello = framed(message_of(make_hello(pb::Hello::CLIENT, names)));
    const std::string peer = framed(message_of(make_hello(pb::Hello::PEER_BULK, names)));
    const std::string query = framed(query_message(pb::Query::descriptor()->FindFieldByName("stat")));
    Message append = message_of(pb::AppendEntries(), Payload(std::string(300, 'p')));
    append->set_to_actor(pb::ACTOR_RAFT);
    const std::string bulk = framed(std::move(append));
    corpus.add("frame", "client", hello + query + query);
    corpus.add("frame", "peer", peer + bulk + query);
    const std::string head = str_cat("POST ", kEnvelopesPath, " HTTP/1.1\r\nHost: node-1:8080\r\n");
    const std::string chunk = str_cat(str_format("%zx", hello.size()), "\r\n", hello, "\r\n0\r\n\r\n");
    corpus.add("http_wire", "frames", hello + query + bulk);
    corpus.add("http_wire", "request", str_cat(head, "Transfer-Encoding: chunked\r\n\r\n", chunk));
    corpus.add("http_wire", "whole", str_cat(head, "Content-Length: ", hello.size(), "\r\n\r\n", hello));
    corpus.add("http_wire", "response", str_cat("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", chunk));
    corpus.add("http_wire", "other_path", "GET / HTTP/1.1\r\nHost: x\r\nIf-None-Match: \"1\"\r\n\r\n");
}

// One of each body, in few files.
void add_envelopes(const Corpus& corpus) {
    const OneofDescriptor* bodies = pb::Envelope::descriptor()->FindOneofByName("body");
    for (int i = 0; i < bodies->field_count(); i++) {
        const std::string& name = bodies->field(i)->name();
        const bool wanted = i % 6 == 0 || name.starts_with("hello") || name == "mutation" || name == "chunk_put";
        if (!wanted) continue;
        pb::Envelope envelope;
        envelope.set_to_actor(pb::ACTOR_FILES);
        envelope.set_request_id(1);
        set_field(&envelope, bodies->field(i), 2);
        corpus.add("envelope", name, envelope.SerializeAsString());
    }
}

std::string mutation_part(const pb::Mutation& mutation) {
    pb::Envelope envelope;
    *envelope.mutable_mutation() = mutation;
    std::string part;
    append_part(&part, envelope.SerializeAsString());
    return part;
}

// As clients would send them, so that most succeed; session 1 is there from the beginning.
std::string some_commands(uint64_t seed) {
    constexpr uint64_t kCommands = 40;
    FileState state;
    state.configure(test_settings());
    RandomCommands commands(seed, false);
    std::string bytes;
    for (uint64_t index = 1; index <= kCommands; index++) {
        pb::Command command;
        const std::string encoded = commands.next(index);
        commands.learn(index, apply_whole(state, index, encoded));
        const bool good = command.ParseFromString(encoded) && !command.housekeeping() && index > 1;
        if (good && !is_of_the_cluster(command.mutation())) bytes += mutation_part(command.mutation());
    }
    return bytes;
}

// Of somebody whose rights are looked into.
std::string commands_of_a_user() {
    const char* const kRequests[] = {
        "keep_files {}",
        "make_directory { at { path: 'a/b' } mode: 01777 parents: true }",
        "commit_extents { at {path: 'a/f'} create: true mode: 06755 extents { length: 1 data: 'x' } then { gid: 1 } }",
        "make_node { at { path: 'a/l' } type: FILE_TYPE_SYMBOLIC_LINK target: '../a/f' }",
        "link_file { from { inode: 4 } to { path: 'a/b/f' } }",
        "snapshot_directory { at { path: 'a' } name: 's' }",
        "copy_tree { from { path: 'a/.snapshots/s' } to { path: 'c' } }",
        "lease_file { at { path: 'a/l' } upload: true }",
        "remove_file { at { path: 'a/l' } keep_us: 1 }",
        "publish_file { lease_id: 10 at { path: 'a/.trash/x~1-1' } }",
        "rename { from { path: 'c/b' } to { path: 'a/.trash/y~1-1' } }",
        "set_attributes { at { inode: 4 } mode: 0 size: 1 }",
        "remove_tree { at { path: 'a/.trash' } }",
        "remove_tree { at { path: 'a/.snapshots' } }",
    };
    std::string bytes;
    int sequence = 0;
    const auto add = [&](const std::string& text) {
        pb::Mutation mutation;
        const bool read = google::protobuf::TextFormat::ParseFromString(
            str_cat("session_id: 1 sequence: ", ++sequence, " ", text), &mutation);
        SANDSTORE_CHECK(read, text);
        bytes += mutation_part(mutation);
    };
    add("set_attributes { mode: 0777 }");
    for (const char* request : kRequests)
        add(str_cat("caller { uid: 1 gid: 1 exports { path: '/' writable: true } } ", request));
    return bytes;
}

void add_requests(const Corpus& corpus) {
    corpus.add("file_requests", "user", commands_of_a_user());
    for (uint64_t seed = 1; seed <= 8; seed++) {
        corpus.add("file_requests", str_cat("commands-", seed), some_commands(seed));
    }
    const OneofDescriptor* operations = pb::Mutation::descriptor()->FindOneofByName("operation");
    std::string files, rows;
    for (int i = 0; i < operations->field_count(); i++) {
        pb::Mutation mutation;
        mutation.set_session_id(1);
        mutation.set_sequence(static_cast<uint64_t>(i) + 1);
        set_field(&mutation, operations->field(i), 3);
        const bool of_rows =
            operations->field(i)->name().find("_rows") != std::string::npos || mutation.has_change_object();
        (of_rows ? rows : files) += mutation_part(mutation);
    }
    const OneofDescriptor* questions = pb::Query::descriptor()->FindOneofByName("operation");
    for (int i = 0; i < questions->field_count(); i++) {
        const bool of_rows =
            questions->field(i)->name().ends_with("_rows") || questions->field(i)->name() == "read_objects";
        append_part(of_rows ? &rows : &files, query_message(questions->field(i))->SerializeAsString());
    }
    corpus.add("file_requests", "each", files);
    corpus.add("row_requests", "each", rows);
}

std::string put_part(uint64_t number, const std::string& data) {
    pb::Envelope envelope;
    pb::ChunkPut& put = *envelope.mutable_chunk_put();
    put.mutable_place()->mutable_id()->set_term(1);
    put.mutable_place()->mutable_id()->set_number(number);
    put.mutable_place()->add_replicas("node-1");
    put.mutable_place()->set_acknowledgements_needed(1);
    put.mutable_place()->set_allocated_at_us(1);
    put.mutable_checksums();
    std::string part;
    append_part(&part, envelope.SerializeAsString());
    append_part(&part, data);
    return part;
}

void add_chunk_requests(const Corpus& corpus) {
    std::string bytes = put_part(1, "a chunk") + put_part(2, std::string(2000, 'c')) + put_part(1, "a chunk");
    for (const char* name : {"chunk_get", "chunk_list", "chunk_put"}) {
        pb::Envelope envelope;
        set_field(&envelope, pb::Envelope::descriptor()->FindFieldByName(name), 3);
        append_part(&bytes, envelope.SerializeAsString());
        append_part(&bytes, "n");
    }
    corpus.add("chunk_requests", "some", bytes);
}

}  // namespace

void fill_fields(google::protobuf::Message* message, int levels) {
    for (int i = 0; i < message->GetDescriptor()->field_count(); i++) {
        const FieldDescriptor* field = message->GetDescriptor()->field(i);
        if (field->real_containing_oneof() == nullptr) set_field(message, field, levels);
    }
}

void add_messages(const Corpus& corpus) {
    add_frames(corpus);
    add_envelopes(corpus);
    add_requests(corpus);
    add_chunk_requests(corpus);
    pb::ClusterStatus status;
    corpus.add("status", "empty", status.SerializeAsString());
    fill_fields(&status, 4);
    corpus.add("status", "each", status.SerializeAsString());
}

}  // namespace sandstore
