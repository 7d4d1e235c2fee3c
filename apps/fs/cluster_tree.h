// The files of the cluster at --servers, as an end of the copy engine.
#pragma once

#include "apps/copy/copier.h"
#include "client/client.h"
#include "runtime/thread_mutex.h"

namespace sandstore {

class ClusterTree final : public SharedTree {
 public:
    // `client` must outlive the tree. Without one, the tree connects when it is first used. Removed files stay in the
    // trash for `trash_us`.
    explicit ClusterTree(Client* client = nullptr, uint64_t trash_us = 0) : client_(client), trash_us_(trash_us) {}

    // Threads take turns with the client, by holding client_mutex().
    Client& client();
    ThreadMutex& client_mutex() { return mutex_; }
    // Finds a directory that a mount or a bucket serves. `is_it` tells it from one of another cluster with this inode.
    StorageLocation locate_inode(uint64_t inode, const std::function<bool(const pb::Attributes&)>& is_it);

    std::string_view scheme() const override { return ":"; }
    Copier* copier() override;
    TreeEntry find(const std::string& path, bool follows) override;
    TreeEntry describe(const std::string& path) override;
    void list(const std::string& directory, Depth depth, const Visitor& visit) override;
    StorageLocation locate(const std::string& directory, bool asks_cluster) override;
    void remove(const std::string& path, const TreeEntry& seen) override;
    bool remove_moved(const std::string& path, const TreeEntry& seen) override;
    bool are_removals_seen(const std::set<uint64_t>& inodes) override;
    std::string read_link(const std::string& path) override;
    void make_directory(const std::string& path) override;
    void make_link(const std::string& target, const std::string& path, bool is_hard) override;
    void set_facts(const std::string& path, std::optional<uint32_t> mode, std::optional<FileTime> modified) override;
    void set_facts_of_copy(const std::string& path, uint32_t mode, std::optional<FileTime> modified,
                           const Ownership& source) override;
    ExtendedAttributes read_attributes(const std::string& path) override;
    ClientStatus set_attribute(const std::string& path, const std::string& name, const std::string& value) override;
    void rename(const std::string& from, const std::string& to, bool replaces) override;
    void remove_with_contents(const std::string& directory) override;
    bool is_locked(const std::string& path, uint64_t inode) override;
    void take_owner(const std::string& path, const TreeEntry& of) override;

 private:
    std::optional<Client> own_client_;
    Client* client_;
    const uint64_t trash_us_;
    ThreadMutex mutex_;  // Guards no field: it serializes the calls of the client.
    std::unique_ptr<Copier> copier_;
    bool is_unreachable_ = false;  // So that locate_inode() waits for a timeout only once.
};

// Sends a request for which Client has no method, and waits for the reply.
Message call_cluster(Client& client, Message request);
// Returns the bucket and the prefix of a directory in /.buckets.
std::optional<StorageLocation> locate_in_view(std::string_view path);
Ownership ownership_of(const pb::Attributes& attributes);
// Removes a file's capabilities, if it has any. Only root may. Throws PathError.
void remove_capabilities(Client& client, const std::string& path, const pb::Attributes& file);
// The request that set_facts() sends.
pb::SetAttributes facts_for(const std::string& path, std::optional<uint32_t> mode, std::optional<FileTime> modified);
// An unused name in the directory of `path`.
std::string temporary_beside(const std::string& path);

// This machine's files. Without `cluster`, which must outlive the tree, it cannot locate() a directory on a mount.
std::unique_ptr<FileTree> local_tree(ClusterTree* cluster = nullptr);

}  // namespace sandstore
