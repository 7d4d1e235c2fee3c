#include "apps/fs/file_copier.h"

#include <fstream>

#include "apps/copy/guards.h"
#include "apps/fs/cluster_copy.h"
#include "apps/fs/cluster_tree.h"
#include "apps/fs/fs_transfer.h"
#include "apps/fs/replacement.h"
#include "client/calls.h"
#include "runtime/message_of.h"

namespace sandstore {
namespace {

constexpr uint64_t kSmallUploadBytes = 1 << 20;
constexpr size_t kSmallUploadsMax = 32;

class FileCopier final : public Copier {
 public:
    explicit FileCopier(Client& client) : client_(client) {}

    void copy(FileCopy& file) override {
        const std::string &from = file.from.path, &to = file.to.path;
        if (file.to.is_stream()) return copy_to_stdout(client_, from);
        const Ownership read = file.from.is_local()
                                   ? put_file(client_, from, to, file.replaces, file.options.allows_changing_source)
                                   : (file.to.is_local() ? get_file : copy_file)(client_, from, to, file.replaces);
        file.source.mode = read.mode;
        file.source.uid = read.uid;
        file.source.gid = read.gid;
    }

    bool have_same_content(const FileCopy& file) override {
        if (file.from.tree == file.to.tree) return files_are_equal(client_, file.from.path, file.to.path);
        std::ifstream local((file.from.is_local() ? file.from : file.to).path, std::ios::binary);
        std::string block;
        const auto compare = [&](const Payload& bytes) -> int64_t {
            const std::string_view piece = bytes.pieces().front().bytes;
            block.resize(piece.size());
            const bool is_same = !is_interrupted() && local.read(block.data(), std::ssize(block)) && block == piece;
            return is_same ? std::ssize(block) : -ECANCELED;
        };
        return local && client_.read_file((file.from.is_local() ? file.to : file.from).path, compare).ok() &&
               local.peek() == EOF;
    }

    bool begin_copy(const FileCopy& file, const std::function<void(bool)>& done) override {
        const TreeEntry &source = file.source, &target = file.target;
        if (!file.from.is_local() || source.size > kSmallUploadBytes || source.has_holes || source.has_attributes ||
            (source.mode & kSetIdBits) != 0 || target.has_attributes || target.copies != 0)
            return false;
        std::string bytes(source.size, '\0');
        std::ifstream local(file.from.path, std::ios::binary);
        if (!local.read(bytes.data(), std::ssize(bytes)) || local.peek() != EOF ||
            has_changed(source, file.from.find()))
            return false;
        await_uploads(kSmallUploadsMax - 1);
        const auto upload = std::make_shared<Upload>(
            Upload{file, target.exists() ? temporary_beside(file.to.path) : file.to.path, done});
        pb::ClientWrite write;
        write.mutable_at()->set_path(upload->path);
        write.set_truncate(true);
        write.set_create(true);
        write.set_mode(target.exists() ? Replacement::kPrivateMode : source.mode);
        write.set_acknowledge(acknowledge_from_flag());
        ++uploads_;
        send(upload, message_of(std::move(write), Payload(std::move(bytes))), &FileCopier::set_attributes);
        return true;
    }

    void end_copies() override { await_uploads(0); }

 private:
    // A write, a change of attributes, and for an existing file the rename of a Replacement.
    struct Upload {
        FileCopy file;
        std::string path;  // Where it is written.
        std::function<void(bool)> done;
    };
    using UploadPointer = std::shared_ptr<Upload>;
    using Next = void (FileCopier::*)(const UploadPointer&, const Message& reply);

    void send(const UploadPointer& upload, Message request, Next next) {
        client_.submit(std::move(request), [this, upload, next](const Message& reply) {
            const bool is_ok = status_of_reply(reply).code() == pb::STATUS_OK;
            is_ok&& next != nullptr ? (this->*next)(upload, reply) : end(upload, is_ok);
        });
    }

    void set_attributes(const UploadPointer& upload, const Message& reply) {
        const TreeEntry &source = upload->file.source, &target = upload->file.target;
        const pb::Attributes& written = reply->client_write_reply().attributes();
        if (target.exists() && written.extended()) return end(upload, false);  // It has inherited an ACL.
        pb::Mutation mutation;
        pb::SetAttributes& set = *mutation.mutable_set_attributes();
        set = facts_for(upload->path, source.mode, source.modified());
        if (target.exists() && written.uid() != target.uid) set.set_uid(target.uid);
        if (target.exists() && written.gid() != target.gid) set.set_gid(target.gid);
        send(upload, message_of(std::move(mutation)), target.exists() ? &FileCopier::rename : nullptr);
    }

    void rename(const UploadPointer& upload, const Message& /*reply*/) {
        pb::Mutation mutation;
        mutation.mutable_rename()->mutable_from()->set_path(upload->path);
        mutation.mutable_rename()->mutable_to()->set_path(upload->file.to.path);
        send(upload, message_of(std::move(mutation)), nullptr);
    }

    void end(const UploadPointer& upload, bool is_copied) {
        upload->done(is_copied);
        if (is_copied || !upload->file.target.exists()) return static_cast<void>(--uploads_);
        pb::Mutation mutation;
        mutation.mutable_remove_file()->mutable_at()->set_path(upload->path);
        client_.submit(message_of(std::move(mutation)), [this](const Message&) { --uploads_; });
    }

    void await_uploads(size_t left) {
        while (uploads_ > left) client_.run_until([&] { return uploads_ <= left; }, client_.options().timeout_us);
    }

    Client& client_;
    size_t uploads_ = 0;  // In flight.
};

}  // namespace

std::unique_ptr<Copier> file_copier(Client& client) {
    return std::make_unique<FileCopier>(client);
}

}  // namespace sandstore
