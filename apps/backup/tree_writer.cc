#include "apps/backup/tree_writer.h"

#include "apps/common/files.h"
#include "apps/common/set_id.h"
#include "client/calls.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kSettleUs = 10'000'000;
constexpr uint64_t kLookUpUs = 200'000;  // How often Ctrl-C is thought of.

pb::At at_name(uint64_t directory, const std::string& name) {
    pb::At at;
    at.set_inode(directory);
    at.set_path(name);
    return at;
}

// An entry can belong to whoever restores it until attributes_of() sets its owner and its whole mode in one step.
uint32_t mode_until_owned(const pb::BackupEntry& entry) {
    return entry.mode() & ~kSetIdBits;
}

}  // namespace

pb::SetAttributes storage_of(const pb::BackupEntry& entry) {
    pb::SetAttributes attributes;
    if (entry.copies() != 0) attributes.set_copies(entry.copies());
    if (entry.has_coding()) *attributes.mutable_coding() = entry.coding();
    return attributes;
}

pb::SetAttributes attributes_of(const pb::BackupEntry& entry) {
    pb::SetAttributes attributes = storage_of(entry);
    attributes.set_mode(entry.mode());
    attributes.set_uid(entry.uid());
    attributes.set_gid(entry.gid());
    if (!entry.directory() && entry.type() == pb::FILE_TYPE_NONE) attributes.set_size(entry.size());
    attributes.set_access_time_us(entry.access_time_us());
    attributes.set_access_time_rest_ns(entry.access_time_rest_ns());
    attributes.set_modify_time_us(entry.modify_time_us());
    attributes.set_modify_time_rest_ns(entry.modify_time_rest_ns());
    return attributes;
}

TreeWriter::TreeWriter(Client& client, uint64_t inode)
    : shared_(std::make_shared<Shared>(client)), root_inode_(inode) {}

// --- What happens when answers come ----------------------------------------------------------------------------------

void TreeWriter::Shared::send(Message request, std::function<void(const Message&)> done) {
    ++operations;
    const uint64_t length = request.payload.size();
    bytes += length;
    client.submit(std::move(request),
                  [self = shared_from_this(), done = std::move(done), length](const Message& reply) {
                      --self->operations;
                      self->bytes -= length;
                      done(reply);
                  });
}

void TreeWriter::Shared::fail(const ClientStatus& status, const pb::BackupEntry& entry) {
    if (!failure.ok()) return;
    failure = ClientStatus(status.code, str_cat(entry.name(), ": ", status.text()));
}

void TreeWriter::Shared::make_file(const std::shared_ptr<File>& file) {
    pb::Mutation mutation;
    pb::CreateFile& create = *mutation.mutable_create_file();
    *create.mutable_at() = at_name(file->directory->inode, file->entry.name());
    create.set_mode(mode_until_owned(file->entry));
    mutation.set_uid(file->entry.uid());
    mutation.set_gid(file->entry.gid());
    send(message_of(std::move(mutation)), [this, file](const Message& reply) {
        const ClientStatus status(status_of_reply(reply));
        if (!status.ok()) return fail(status, file->entry);
        const uint64_t inode = reply->mutation_result().attributes().inode();
        set_storage(file->entry, inode, [this, file, inode] {
            file->inode = inode;
            note(file->entry, file->inode);
            for (auto& [offset, waiting] : file->waiting) {
                bytes -= waiting.size();
                write(file, offset, std::move(waiting));
            }
            file->waiting.clear();
            finish_if_complete(file);
        });
    });
}

void TreeWriter::Shared::set_storage(const pb::BackupEntry& entry, uint64_t inode, std::function<void()> then) {
    if (entry.copies() == 0 && !entry.has_coding()) return then();
    pb::Mutation mutation;
    *mutation.mutable_set_attributes() = storage_of(entry);
    mutation.mutable_set_attributes()->mutable_at()->set_inode(inode);
    send(message_of(std::move(mutation)), [this, entry, then = std::move(then)](const Message& reply) {
        const ClientStatus status(status_of_reply(reply));
        if (!status.ok()) return fail(status, entry);
        then();
    });
}

void TreeWriter::Shared::write(const std::shared_ptr<File>& file, uint64_t offset, Payload bytes_of_file) {
    pb::ClientWrite write;
    // By name, because a file that is addressed by its inode does not inherit its directory's replication factor.
    *write.mutable_at() = at_name(file->directory->inode, file->entry.name());
    *write.mutable_coded_like() = write.at();
    write.set_offset(offset);
    ++file->writing;
    send(message_of(std::move(write), std::move(bytes_of_file)), [this, file](const Message& reply) {
        --file->writing;
        const ClientStatus status(status_of_reply(reply));
        if (!status.ok()) return fail(status, file->entry);
        finish_if_complete(file);
    });
}

void TreeWriter::Shared::finish_if_complete(const std::shared_ptr<File>& file) {
    if (file->inode == 0 || !file->ended || file->writing > 0 || !file->waiting.empty()) return;
    set_attributes(file->entry, file->inode);
}

// Access lists say some of the mode, too: that comes last.
void TreeWriter::Shared::set_attributes(const pb::BackupEntry& entry, uint64_t inode) {
    const auto left = std::make_shared<int>(entry.attributes_size());
    const auto kept = std::make_shared<const pb::BackupEntry>(entry);
    const auto finish = [this, kept, inode] {
        pb::Mutation mutation;
        *mutation.mutable_set_attributes() = attributes_of(*kept);
        mutation.mutable_set_attributes()->mutable_at()->set_inode(inode);
        send(message_of(std::move(mutation)), [this, kept](const Message& reply) {
            const ClientStatus status(status_of_reply(reply));
            if (!status.ok()) fail(status, *kept);
        });
    };
    if (*left == 0) return finish();
    for (const pb::BackupAttribute& attribute : entry.attributes()) {
        pb::Mutation mutation;
        pb::SetExtendedAttribute& set = *mutation.mutable_set_extended_attribute();
        set.mutable_at()->set_inode(inode);
        set.set_name(attribute.name());
        set.set_value(attribute.value());
        send(message_of(std::move(mutation)), [this, kept, left, finish](const Message& reply) {
            const ClientStatus status(status_of_reply(reply));
            if (!status.ok()) return fail(status, *kept);
            if (--*left == 0) finish();
        });
    }
}

// --- What comes in ---------------------------------------------------------------------------------------------------

bool TreeWriter::wait_until(const std::function<bool()>& done) {
    while (shared_->failure.ok() && !done()) {
        shared_->client.run_until(done, kLookUpUs);
        if (interrupted()) shared_->failure = ClientStatus(pb::STATUS_UNAVAILABLE, "interrupted");
    }
    return shared_->failure.ok();
}

void TreeWriter::wait_for_room() {
    const std::shared_ptr<Shared>& shared = shared_;
    wait_until([&shared] {
        return !shared->failure.ok() || (shared->operations < kOperationsMax && shared->bytes < kBytesMax);
    });
}

std::shared_ptr<TreeWriter::Directory> TreeWriter::parent_of(const pb::BackupEntry& entry) const {
    if (const auto found = shared_->unmade.find(entry.parent()); found != shared_->unmade.end()) return found->second;
    return std::make_shared<Directory>(Directory{shared_->inodes.at(entry.parent()), {}, {}});
}

void TreeWriter::add_directory(const pb::BackupEntry& entry) {
    wait_for_room();
    if (!failure().ok()) return;
    const auto directory = std::make_shared<Directory>();
    directory->entry = entry;
    const bool root = directories_.size() == 0;
    directories_.push_back(entry);
    shared_->unmade[entry.inode()] = directory;
    const auto open = [shared = shared_.get(), directory](uint64_t inode) {
        shared->set_storage(directory->entry, inode, [shared, directory, inode] {
            shared->inodes.put(directory->entry.inode(), inode);
            shared->unmade.erase(directory->entry.inode());
            directory->inode = inode;
            for (const auto& then : std::exchange(directory->waiting, {})) then();
        });
    };
    if (root) return open(root_inode_);
    const std::shared_ptr<Directory> parent = parent_of(entry);
    const auto make = [shared = shared_.get(), directory, parent, open] {
        pb::Mutation mutation;
        pb::MakeDirectory& request = *mutation.mutable_make_directory();
        *request.mutable_at() = at_name(parent->inode, directory->entry.name());
        request.set_mode(mode_until_owned(directory->entry));
        request.set_parents(true);  // One that is there already is fine.
        shared->send(message_of(std::move(mutation)), [shared, directory, open](const Message& reply) {
            const ClientStatus status(status_of_reply(reply));
            if (!status.ok()) return shared->fail(status, directory->entry);
            open(reply->mutation_result().attributes().inode());
        });
    };
    if (parent->inode != 0) return make();
    wait_for(*parent, make);
}

void TreeWriter::add_node(const pb::BackupEntry& entry) {
    wait_for_room();
    if (!failure().ok()) return;
    const std::shared_ptr<Directory> parent = parent_of(entry);
    const auto make = [shared = shared_.get(), entry, parent] {
        pb::Mutation mutation;
        pb::MakeNode& node = *mutation.mutable_make_node();
        *node.mutable_at() = at_name(parent->inode, entry.name());
        node.set_type(entry.type());
        node.set_mode(mode_until_owned(entry));
        node.set_device(entry.device());
        node.set_target(entry.target());
        shared->send(message_of(std::move(mutation)), [shared, entry](const Message& reply) {
            const ClientStatus status(status_of_reply(reply));
            if (!status.ok()) return shared->fail(status, entry);
            const uint64_t inode = reply->mutation_result().attributes().inode();
            shared->note(entry, inode);
            shared->set_attributes(entry, inode);
        });
    };
    if (parent->inode != 0) return make();
    wait_for(*parent, make);
}

void TreeWriter::begin_file(const pb::BackupEntry& entry) {
    SANDSTORE_CHECK(file_ == nullptr, "the file before has not ended");
    wait_for_room();
    if (!failure().ok()) return;
    file_ = std::make_shared<File>();
    file_->entry = entry;
    file_->entry.clear_extents();
    file_->directory = parent_of(entry);
    const auto make = [shared = shared_.get(), file = file_] { shared->make_file(file); };
    if (file_->directory->inode != 0) return make();
    wait_for(*file_->directory, make);
}

// Waiting counts as being under way: it must not pile up.
void TreeWriter::wait_for(Directory& directory, std::function<void()> then) {
    ++shared_->operations;
    directory.waiting.push_back([shared = shared_.get(), then = std::move(then)] {
        --shared->operations;
        then();
    });
}

void TreeWriter::write(uint64_t offset, Payload bytes) {
    if (!failure().ok() || bytes.empty()) return;
    file_->end = std::max<uint64_t>(file_->end, offset + bytes.size());
    if (file_->inode == 0) {
        shared_->bytes += bytes.size();
        file_->waiting.emplace_back(offset, std::move(bytes));
    } else {
        shared_->write(file_, offset, std::move(bytes));
    }
    wait_for_room();
}

void TreeWriter::end_file() {
    if (!failure().ok()) return;
    file_->ended = true;
    shared_->finish_if_complete(file_);
    file_.reset();
}

void TreeWriter::settle() {
    const std::shared_ptr<Shared>& shared = shared_;
    // Each ends by itself. What waits for a directory that could not be made never begins.
    shared->client.run_until([&shared] { return shared->operations == 0; }, kSettleUs);
}

void TreeWriter::add_clone(pb::BackupEntry entry, uint64_t original_inode) {
    entry.clear_extents();
    clones_.push_back(entry);
    originals_.push_back(original_inode);
}

void TreeWriter::make_clones() {
    for (size_t i = 0; i < clones_.size(); ++i) {
        const pb::BackupEntry entry = clones_[i];
        wait_for_room();
        if (!failure().ok()) break;
        pb::Mutation mutation;
        mutation.mutable_copy_tree()->mutable_from()->set_inode(shared_->inodes.at(originals_[i]));
        *mutation.mutable_copy_tree()->mutable_to() = at_name(parent_of(entry)->inode, entry.name());
        shared_->send(message_of(std::move(mutation)), [shared = shared_.get(), entry](const Message& reply) {
            const ClientStatus status(status_of_reply(reply));
            if (!status.ok()) return shared->fail(status, entry);
            const uint64_t inode = reply->mutation_result().attributes().inode();
            shared->note(entry, inode);
            shared->set_attributes(entry, inode);
        });
    }
    wait_until([this] { return shared_->operations == 0; });
}

ClientStatus TreeWriter::finish() {
    wait_until([this] { return shared_->operations == 0; });
    make_clones();
    for (size_t i = 0; i < names_.size(); ++i) {
        const pb::BackupEntry entry = names_[i];
        wait_for_room();
        if (!failure().ok()) break;
        pb::Mutation mutation;
        mutation.mutable_link_file()->mutable_from()->set_inode(shared_->inodes.at(entry.inode()));
        *mutation.mutable_link_file()->mutable_to() = at_name(parent_of(entry)->inode, entry.name());
        shared_->send(message_of(std::move(mutation)), [shared = shared_.get(), entry](const Message& reply) {
            const ClientStatus status(status_of_reply(reply));
            if (!status.ok() && status.code != pb::STATUS_EEXIST) shared->fail(status, entry);
        });
    }
    wait_until([this] { return shared_->operations == 0; });
    for (size_t i = directories_.size(); i-- > 1;) {  // The caller sets the attributes of the root.
        wait_for_room();
        if (!failure().ok()) break;
        const pb::BackupEntry entry = directories_[i];
        shared_->set_attributes(entry, shared_->inodes.at(entry.inode()));
    }
    wait_until([this] { return shared_->operations == 0; });
    return failure();
}

}  // namespace sandstore
