// The client library as a program uses it: a cluster's namespace and files through calls that wait for their answer,
// and submit() for programs that keep many requests under way. Inside is one event loop with the ClientActor and the
// transport on it; the loop runs only while a call of this class does. For one thread.
//
// docs/reference/client-library.md has the contract of each method.
//
// Paths count from the root of the namespace. A mutation whose status is DEADLINE_EXCEEDED or UNAVAILABLE may or may
// not have happened; its message says so.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/byte_sink.h"
#include "client/result.h"
#include "messages/envelope.pb.h"
#include "runtime/message.h"

namespace sandstore {

class EventRuntime;
class FileLease;
class PieceReader;
struct FilePiece;

// Paths of the PEM files for TLS 1.3. If any is set, the client never connects without TLS. The files must stay
// readable, because a Table opens further connections later. Changed files are reloaded.
struct ClientTls {
    std::string ca_file = {};           // The cluster's certificate authority (CA). Required.
    std::string certificate_file = {};  // The client certificate. Optional, but only together with `key_file`.
    std::string key_file = {};          // The certificate's private key, without a passphrase.
};

// An access key from `sandstore key add`. Set both fields or neither. The secret is never sent to a server.
struct ClientCredentials {
    std::string access_key = {};
    std::string secret_key = {};
};

struct ClientOptions {
    std::vector<std::string> servers;  // host:port of any nodes; the leader is found.
    uint64_t timeout_us = 30'000'000;  // Of each operation; of each piece of a long transfer.
    uint64_t chunk_bytes_max = 0;      // 0: the largest there is, 8 MiB.
    uint64_t attempt_timeout_ms = 2'000;
    uint64_t retry_min_ms = 5;
    uint64_t retry_max_ms = 100;  // How late a new leader is noticed.
    // Told once when no server has answered within two seconds: why, and that it goes on. Null: nobody.
    std::function<void(const std::string& sentence)> on_silence;
    bool read_any_node = false;  // Reads of the namespace go to all servers in turn; they are just as fresh.
    uint32_t group = 0;          // Not 0: a group that has rows instead of files (table.h).
    void (*add_view)(EventRuntime& runtime,
                     uint64_t timeout_us) = nullptr;  // Of /.buckets. Null: that is a name like others.
    // Both apply to every connection of the Client and of the tables, watches and locks that use it. Left empty, each
    // comes from the flags in Sandstore's own programs, and is unused in any other program. With unusable settings
    // every call fails at once: with EINVAL, or with EOPNOTSUPP if the library was built or linked without TLS.
    ClientTls tls = {};
    ClientCredentials credentials = {};
    // Lets this client remove files in /.objects and change or drop the tables of S3 and etcd, which otherwise fails
    // with EPERM. That can destroy objects, including locked ones, and etcd keys. It grants no permission.
    bool changes_service_storage = false;
    // Adds up to a minute to `timeout_us` while the cluster reports that most of its disks are slow.
    bool waits_for_slow_disks = false;
};

// Fills the buffer from the source: the number of bytes, 0 at the end, or a negated errno. -EAGAIN: nothing within a
// second or so, ask again; what the client keeps open in the cluster is looked after meanwhile.
using ByteSource = std::function<int64_t(char* buffer, size_t size)>;
// For a sparse source, whose ByteSource returns 0 at the start of each hole as well as at the end. Called after each
// such 0: skips the hole and returns its length in bytes, 0 at the end of the source, or a negated errno.
using HoleSource = std::function<int64_t()>;
// Receives the length in bytes of a hole that comes next, in place of its zeros. Returns 0 or a negated errno.
using HoleSink = std::function<int64_t(uint64_t length)>;
// Bytes done so far.
using TransferProgress = std::function<void(uint64_t done_bytes)>;

class Client {
 public:
    explicit Client(ClientOptions options);
    ~Client();  // Ends the session, if the cluster answers at once; what a failed write stored is given back before.
    Client(const Client&) = delete;
    Client& operator=(const Client&) = delete;

    // --- The namespace ----------------------------------------------------------------------------------------------
    Result<pb::Attributes> make_directory(std::string_view path, bool parents = false, uint32_t mode = 0755);
    Result<pb::Attributes> create_file(std::string_view path, bool exclusive = false, uint32_t mode = 0644);
    // `keep_us`: what nobody else has a name for is in the directory's `.trash` for so long; of feature level 5.
    ClientStatus remove_file(std::string_view path, uint64_t keep_us = 0);
    ClientStatus remove_directory(std::string_view path);
    ClientStatus rename(std::string_view from, std::string_view to, bool no_replace = false);
    Result<pb::Attributes> set_attributes(pb::SetAttributes attributes);
    Result<pb::Attributes> truncate(std::string_view path, uint64_t size);
    // `follow`: where a symbolic link at the end leads, not the link itself.
    Result<pb::Attributes> stat(std::string_view path, bool follow = true);
    Result<std::vector<pb::DirectoryEntry>> list(std::string_view path);  // All of them, by name.
    Result<pb::QueryResult> stat_file_system();
    // Of the directory at this path, with all below it, and of those above it that have bounds.
    Result<std::vector<pb::Quota>> quotas(std::string_view path);
    // Of a cluster whose log has feature level 4:
    ClientStatus link_file(std::string_view from, std::string_view to);  // One more name for the same file.
    ClientStatus make_symbolic_link(std::string_view target, std::string_view path);
    Result<std::string> read_link(std::string_view path);
    Result<std::vector<std::string>> extended_attributes(std::string_view path);  // Their names.
    Result<std::string> extended_attribute(std::string_view path, std::string_view name);
    // Without a value it is removed.
    ClientStatus set_extended_attribute(std::string_view path, std::string_view name, std::optional<std::string> value);
    // Of a cluster whose log has feature level 5:
    ClientStatus remove_tree(std::string_view path, uint64_t keep_us = 0);  // Whatever it is, with all below it.
    // What is there shares its bytes with the copy, whoever writes to one of them later.
    ClientStatus copy_tree(std::string_view from, std::string_view to);
    // A read-only copy in `.snapshots`, of the directory as it is now.
    ClientStatus snapshot_directory(std::string_view path, std::string_view name);
    // How many copies are kept of what is written there; 0: as many as of all others (stat_file_system()).
    Result<uint32_t> copies_at(std::string_view path);

    // --- Content ----------------------------------------------------------------------------------------------------
    // At most what one ClientRead or ClientWrite carries (64 MiB). `acknowledge`: how many nodes must have the bytes on
    // disk before a write is done (docs/operations/replication.md says what that means for what may be lost).
    Result<Payload> read(std::string_view path, uint64_t offset, uint64_t length);
    Result<pb::ClientWriteReply> write(std::string_view path, uint64_t offset, Payload bytes,
                                       pb::Acknowledge acknowledge = pb::ACKNOWLEDGE_QUORUM);
    Result<pb::ClientWriteReply> append(std::string_view path, Payload bytes,
                                        pb::Acknowledge acknowledge = pb::ACKNOWLEDGE_QUORUM);
    // The whole content of a file, of any length, with several pieces under way and bounded memory. The file appears,
    // or is replaced, in one step: readers see the old content or the new. What a failure leaves has no name and goes
    // by itself. `mode`: that the file has afterwards; not given: as it was, or 0644.
    Result<pb::Attributes> write_file(std::string_view path, const ByteSource& source,
                                      const TransferProgress& progress = {}, std::optional<uint32_t> mode = {},
                                      pb::Acknowledge acknowledge = pb::ACKNOWLEDGE_QUORUM);
    // All bytes are of one content, though the file is replaced or removed meanwhile; ESTALE when that cannot be, since
    // the cluster did not hear of this client for a minute or had no room to note it.
    Result<pb::Attributes> read_file(std::string_view path, const ByteSink& sink,
                                     const TransferProgress& progress = {});
    // As write_file(), but the holes that `holes` reports take no space. Progress counts holes. Fails with EFBIG if the
    // file would be too large or have more than about a million separate ranges of data.
    Result<pb::Attributes> write_sparse_file(std::string_view path, const ByteSource& source, const HoleSource& holes,
                                             const TransferProgress& progress = {}, std::optional<uint32_t> mode = {},
                                             pb::Acknowledge acknowledge = pb::ACKNOWLEDGE_QUORUM);
    // As read_file(), but each hole, also one at the end, goes to `holes` instead of `sink`. Progress counts holes.
    Result<pb::Attributes> read_sparse_file(std::string_view path, const ByteSink& sink, const HoleSink& holes,
                                            const TransferProgress& progress = {});
    // Returns the byte ranges of a regular file that hold data, in order; the rest of the file is holes. Fails with
    // ESTALE if the content is replaced during the call.
    Result<std::vector<pb::FileRange>> data_ranges(std::string_view path);

    // --- The cluster ------------------------------------------------------------------------------------------------
    Result<pb::ClusterStatus> cluster_status(uint64_t timeout_us = 0);  // 0: as configured.

    // --- Many at once -----------------------------------------------------------------------------------------------
    // A request of the ClientActor (see client_actor.h). `done` runs inside run_until() or any call that waits, with
    // the answer, exactly once.
    void submit(Message request, std::function<void(Message)> done, uint64_t timeout_us = 0);
    // Runs the loop until `done` gives true, or for so long. False: the time was over first.
    bool run_until(const std::function<bool()>& done, uint64_t timeout_us);
    const ClientOptions& options() const { return options_; }

 private:
    friend class ClusterLock;
    friend class FileLease;
    friend class KeyspaceGroup;
    friend class Table;
    friend class TableWatch;
    struct Inside;
    struct Opened {
        pb::Attributes attributes;
        uint64_t content = 0;
    };

    Message call(Message request, uint64_t timeout_us = 0);
    uint64_t default_timeout_us(const Message& request);
    void tell_silence(uint64_t timeout_us);
    Result<pb::Attributes> mutate(pb::Mutation mutation);
    Result<pb::MutationResult> mutate_fully(pb::Mutation mutation, uint64_t timeout_us = 0);
    Result<pb::QueryResult> query(pb::Query query, uint64_t timeout_us = 0);
    Result<pb::ClientWriteReply> write_bytes(pb::ClientWrite write, Payload bytes);
    Result<pb::Attributes> write_short_file(std::string_view path, FilePiece piece, std::optional<uint32_t> mode,
                                            pb::Acknowledge acknowledge);
    Result<pb::Attributes> write_long_file(std::string_view path, FilePiece first, PieceReader& source,
                                           const TransferProgress& progress, std::optional<uint32_t> mode,
                                           pb::Acknowledge acknowledge);
    ClientStatus check_place(std::string_view path);
    ClientStatus write_pieces(std::string_view path, FileLease& upload, FilePiece first, PieceReader& source,
                              const TransferProgress& progress, pb::Acknowledge acknowledge);
    Result<pb::Attributes> read_long_file(std::string_view path, const ByteSink& sink, const HoleSink& holes,
                                          const TransferProgress& progress);
    Result<std::vector<pb::FileRange>> ranges_to_read(const Opened& file, bool skips_holes);
    Result<std::vector<pb::FileRange>> data_ranges_of(pb::ReadExtents file);
    Result<Opened> open_content(std::string_view path, FileLease& lease);
    uint64_t piece_bytes() const;

    ClientOptions options_;
    std::unique_ptr<Inside> inside_;
};

// "a:1,b:2" as a list; empty parts are left out.
std::vector<std::string> split_servers(std::string_view text);

}  // namespace sandstore
