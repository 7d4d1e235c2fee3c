#include "apps/common/remove_tree.h"
#include "apps/fs/tree.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

std::string why(const ClientStatus& status) {
    return status.ok() ? "" : status.text();
}

class RemoteTree final : public Tree {
 public:
    explicit RemoteTree(Client& client) : client_(client) {}

    std::string list(const std::string& path, std::vector<TreeEntry>* entries) override {
        const Result<std::vector<pb::DirectoryEntry>> found = client_.list(path);
        if (!found.ok()) return why(found.status());
        for (const pb::DirectoryEntry& each : *found) {
            const pb::Attributes& of = each.attributes();
            entries->push_back(
                {each.name(), of.type(), of.mode(), of.size(), of.modify_time_us() * 1'000 + of.modify_time_rest_ns()});
        }
        return "";
    }

    std::string read_link(const std::string& path, std::string* target) override {
        const Result<std::string> found = client_.read_link(path);
        if (found.ok()) *target = *found;
        return why(found.status());
    }

    std::string make_directory(const std::string& path) override {
        return why(client_.make_directory(path, true).status());
    }

    std::string make_link(const std::string& target, const std::string& path) override {
        return why(client_.make_symbolic_link(target, path));
    }

    std::string remove(const std::string& path, bool is_directory) override {
        if (!is_directory) return why(client_.remove_file(path));
        const std::vector<RemovalFailure> failures = remove_tree(client_, path);
        return failures.empty() ? "" : str_cat(failures.front().path, ": ", failures.front().status.text());
    }

    std::string set_facts(const std::string& path, const TreeEntry& of) override {
        return why(client_.set_attributes(facts_for(path, of)).status());
    }

 private:
    Client& client_;
};

}  // namespace

pb::SetAttributes facts_for(const std::string& path, const TreeEntry& of) {
    pb::SetAttributes set;
    set.mutable_at()->set_path(path);
    set.set_mode(of.mode);
    set.set_modify_time_us(of.modified_ns / 1'000);
    set.set_modify_time_rest_ns(static_cast<uint32_t>(of.modified_ns % 1'000));
    return set;
}

std::unique_ptr<Tree> remote_tree(Client& client) {
    return std::make_unique<RemoteTree>(client);
}

}  // namespace sandstore
