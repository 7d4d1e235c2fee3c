#include <google/protobuf/descriptor.pb.h>

#include "actors/chunk/volume_format.h"
#include "actors/log/group_log_entry.h"
#include "actors/log/little_endian.h"
#include "actors/range/table_state.h"
#include "actors/root/file_state.h"
#include "apps/backup/manifest.h"
#include "apps/backup/tar_stream.h"
#include "messages/trace.pb.h"
#include "runtime/trace/trace_writer.h"
#include "tests/fuzz/chunk_node.h"
#include "tests/fuzz/parts.h"
#include "tests/fuzz/restored_state.h"
#include "tests/fuzz/seals.h"
#include "tests/fuzz/seeds/corpus.h"
#include "tests/unit/fs/random_commands.h"
#include "tests/unit/log/log_bench.h"
#include "tests/unit/log/snapshot_bench.h"

namespace sandstore {

namespace {

// Without its checksum (seal_length_records).
void append_length_record(std::string* file, const std::string& record) {
    append_integer(file, static_cast<uint32_t>(record.size()));
    append_integer(file, uint32_t{0});
    *file += record;
}

std::string without_zeros(std::string_view bytes) {
    return std::string(bytes.substr(0, bytes.find_last_not_of('\0') + 1));
}

// As targets/log.cc and targets/volume.cc have files: the zeros of the header left out.
std::string without_padding(const std::string& file, size_t header_bytes, size_t kept) {
    return file.substr(0, kept) + without_zeros(std::string_view(file).substr(header_bytes));
}

void add_logs(const Corpus& corpus) {
    constexpr const char* kSegment = "log/0000000000000001.seg";
    SimDisk disk(1);
    LogBench log(&disk);
    log.set_segment_bytes(8 << 10);
    log.start();
    log.write(hard_state_of(1, "node-1"), {{1, 1, RecordType::kNoOp, ""}, {1, 2, RecordType::kConfiguration, "c"}});
    log.run();
    log.append(1, 3, std::string(60, 'a'));
    log.run();
    corpus.add("log", "three", without_padding(disk.contents(kSegment), kSegmentHeaderBytes, 128));
    log.write(hard_state_of(2, "node-2"), {{2, 3, RecordType::kCommand, "instead"}});
    log.run();
    log.restart_log(10, 2, hard_state_of(3), {{3, 11, RecordType::kCommand, "after a snapshot"}});
    log.run();
    corpus.add("log", "restarted", without_padding(disk.contents(kSegment), kSegmentHeaderBytes, 128));

    std::string records;
    append_record(&records, 1, 1, RecordType::kNoOp, "");
    append_record(&records, 1, 2, RecordType::kCommand, "make directory");
    corpus.add("records", "plain", records);
    pb::GroupLogEntry entry;
    entry.set_group(7);
    std::string shared;
    append_record(&shared, 1, 1, RecordType::kCommand, encode_group_log_entry(entry, Payload(records)));
    corpus.add("records", "of_groups", shared);
    corpus.add("records", "entry", encode_group_log_entry(entry, Payload(records)));
}

void add_snapshots(const Corpus& corpus) {
    SimDisk disk(1);
    SnapshotBench store(&disk);
    store.start();
    const uint64_t id = store.ask_save(5);
    store.set_pieces({"one piece", std::string(100, 'p'), ""});
    store.run();
    store.kit().take_answer(id);
    corpus.add("snapshot", "three", disk.contents("snapshots/" + snapshot_file(5, 1)));
}

void add_volumes(const Corpus& corpus) {
    ChunkNode node;
    node.start();
    for (uint64_t number = 1; number <= 3; number++) node.store({1, number}, std::string(number * 100, 'd'));
    const auto add = [&](std::string_view name) {
        std::string bytes;
        append_part(&bytes, without_padding(node.disk().bytes_of(volume_file(1)), kVolumeHeaderBytes, 64));
        const std::string index = volume_index_file(1);
        if (node.disk().has(index)) bytes += without_zeros(node.disk().bytes_of(index));
        corpus.add("volume", name, bytes);
    };
    add("running");
    node.start();  // What the index lacks is written to it.
    pb::ChunkDelete request;
    *request.add_ids() = id_of({1, 2});
    node.ask(message_of(std::move(request)), pb::ACTOR_REPAIRER);
    node.ask(message_of(pb::Drain()), pb::ACTOR_BOOTSTRAP);
    add("stopped");
    node.disk() = {};
    node.disk().has_key = true;
    node.start();
    for (uint64_t number = 1; number <= 2; number++) node.store({1, number}, std::string(number * 100, 'd'));
    node.ask(message_of(pb::Drain()), pb::ACTOR_BOOTSTRAP);
    add("encrypted");
}

std::string content_of(const ReplicatedState& state) {
    const std::unique_ptr<StateWriter> writer = state.freeze();
    std::string content;
    while (!writer->done()) content += writer->next_piece();
    const std::string hash = with_hash("", state.hash());
    return content.substr(0, content.size() - hash.size());
}

void add_states(const Corpus& corpus) {
    for (const uint64_t count : {0, 60, 250}) {
        FileState state;
        state.configure(restored_settings());
        RandomCommands commands(count + 1, false);
        for (uint64_t index = 1; index <= count; index++) {
            commands.learn(index, apply_whole(state, index, commands.next(index)));
        }
        corpus.add("file_state", str_cat("after-", count), content_of(state));
    }
    TableState table;
    table.configure(restored_settings());
    const auto apply = [&table](pb::Mutation mutation) {
        pb::Command command;
        command.set_time_us(kStartUs);
        mutation.set_session_id(table.applied_index() == 0 ? 0 : 1);
        mutation.set_sequence(table.applied_index());
        *command.mutable_mutation() = std::move(mutation);
        table.apply(table.applied_index() + 1, command.SerializeAsString());
    };
    corpus.add("table_state", "empty", content_of(table));
    pb::Mutation open;
    open.mutable_open_session();
    apply(open);
    pb::Mutation lease;
    lease.mutable_lease_rows()->set_lifetime_us(1'000'000);
    apply(lease);
    for (const char* key : {"a", "b", "c", "b"}) {
        pb::Mutation put;
        put.mutable_change_rows()->add_changes()->mutable_put()->set_key(key);
        put.mutable_change_rows()->mutable_changes(0)->mutable_put()->set_value("value");
        put.mutable_change_rows()->mutable_changes(0)->mutable_put()->set_lease_id(key[0] == 'c' ? 2 : 0);
        apply(put);
    }
    corpus.add("table_state", "rows", content_of(table));
}

// What an envelope is, in few bytes: the real description is a hundred times as long. Its only body is a message, or
// text, as no version has it.
std::string description(bool is_message) {
    using Field = google::protobuf::FieldDescriptorProto;
    google::protobuf::FileDescriptorSet set;
    google::protobuf::FileDescriptorProto& file = *set.add_file();
    file.set_name("small.proto");
    file.set_package("sandstore.pb");
    file.add_message_type()->set_name("Flush");
    google::protobuf::DescriptorProto& envelope = *file.add_message_type();
    envelope.set_name("Envelope");
    envelope.add_oneof_decl()->set_name("body");
    Field& body = *envelope.add_field();
    body.set_name("flush");
    body.set_number(25);
    body.set_oneof_index(0);
    body.set_label(Field::LABEL_OPTIONAL);
    body.set_type(is_message ? Field::TYPE_MESSAGE : Field::TYPE_STRING);
    if (is_message) body.set_type_name(".sandstore.pb.Flush");
    return set.SerializeAsString();
}

void add_trace(const Corpus& corpus, std::string_view name, const std::string& descriptors) {
    std::vector<pb::TraceRecord> records(4);
    records[0].mutable_header()->set_format_version(kTraceFormatVersion);
    records[0].mutable_header()->set_node_id("node-1");
    records[0].mutable_header()->set_descriptors(descriptors);
    records[1].mutable_deliver()->set_sequence(1);
    records[1].mutable_deliver()->mutable_envelope()->set_to_actor(pb::ACTOR_RAFT);
    records[1].mutable_deliver()->mutable_envelope()->mutable_flush();
    records[2].mutable_effect()->set_cause(1);
    records[2].mutable_effect()->mutable_send()->mutable_flush();
    records[3].mutable_stop()->set_reason("the end");
    std::string bytes(kTraceMagic, sizeof(kTraceMagic));
    for (const pb::TraceRecord& record : records) append_length_record(&bytes, record.SerializeAsString());
    corpus.add("trace", name, seal_length_records(bytes, sizeof(kTraceMagic)));
}

pb::BackupEntry entry_of(uint64_t inode, const std::string& name, bool directory) {
    pb::BackupEntry entry;
    entry.set_inode(inode);
    entry.set_parent(name.empty() ? 0 : 1);
    entry.set_name(name);
    entry.set_directory(directory);
    entry.set_mode(0755);
    if (directory) return entry;
    entry.set_size(1000);
    for (const uint64_t offset : {0, 500}) {
        pb::BackupExtent* extent = entry.add_extents();
        extent->set_offset(offset);
        extent->set_length(100);
    }
    return entry;
}

void add_backups(const Corpus& corpus) {
    std::vector<pb::BackupRecord> records(4);
    pb::BackupHeader& header = *records[0].mutable_header();
    header.set_format(kBackupFormat);
    header.set_backup_id("one");
    header.set_cluster_id("cluster-a");
    header.set_directories(1);
    header.set_files(1);
    header.set_file_bytes(200);
    header.set_chunks(1);
    header.set_chunk_bytes(100);
    records[1].mutable_chunk()->mutable_id()->set_number(1);
    records[1].mutable_chunk()->set_length(100);
    *records[2].mutable_entry() = entry_of(1, "", true);
    *records[3].mutable_entry() = entry_of(2, "file", false);
    std::string manifest(kManifestMagic, sizeof(kManifestMagic));
    records.emplace_back().mutable_trailer()->set_records(records.size() - 1);
    for (const pb::BackupRecord& record : records) append_length_record(&manifest, record.SerializeAsString());
    corpus.add("manifest", "file", seal_length_records(manifest, sizeof(kManifestMagic)));

    std::string stream;
    TarWriter tar([&stream](std::string_view bytes) { return stream += bytes, 0; });
    tar.begin(header, {"jobs"});
    tar.rows("jobs", "rows");
    tar.directory("", records[2].entry());
    tar.file("file", records[3].entry());
    for (int i = 0; i < 2; i++) tar.data(std::string(100, 'd'));
    tar.end_file();
    tar.finish();
    corpus.add("tar", "holes", stream);
}

}  // namespace

void add_disks(const Corpus& corpus) {
    add_logs(corpus);
    add_snapshots(corpus);
    add_volumes(corpus);
    add_states(corpus);
    add_trace(corpus, "plain", "");
    add_trace(corpus, "described", description(true));
    add_trace(corpus, "text_body", description(false));
    add_backups(corpus);
}

}  // namespace sandstore
