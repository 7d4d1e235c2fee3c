#include "actors/state/level_0.h"
#include "apps/common/remove_tree.h"
#include "apps/fs/copied_metadata.h"
#include "apps/fs/tree.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

std::string why(const ClientStatus& status) {
    return status.ok() ? "" : status.text();
}

TreeEntry remote_entry(const pb::Attributes& of) {
    TreeEntry entry;
    entry.type = of.type();
    entry.mode = of.mode();
    entry.size = of.size();
    entry.modified = {static_cast<int64_t>(of.modify_time_us()), of.modify_time_rest_ns()};
    entry.identity = {0, of.inode()};
    entry.links = of.links();
    entry.uid = of.uid();
    entry.gid = of.gid();
    entry.copies = of.copies();
    entry.has_holes = of.stored_bytes() < of.size();
    entry.has_attributes = of.extended();
    return entry;
}

class RemoteTree final : public Tree {
 public:
    RemoteTree(Client& client, uint64_t trash_us) : client_(client), trash_us_(trash_us) {}

    std::string list(const std::string& path, std::vector<TreeEntry>* entries) override {
        const Result<std::vector<pb::DirectoryEntry>> found = client_.list(path);
        if (!found.ok()) return why(found.status());
        for (const pb::DirectoryEntry& each : *found) {
            entries->emplace_back(remote_entry(each.attributes())).name = each.name();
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
        ClientStatus status = client_.make_symbolic_link(target, path);
        if (status.code != pb::STATUS_EEXIST) return why(status);
        const std::string temporary = temporary_beside(path);
        if (status = client_.make_symbolic_link(target, temporary); !status.ok()) return why(status);
        if (status = client_.rename(temporary, path); !status.ok()) (void)client_.remove_file(temporary);
        return why(status);
    }

    std::string remove(const std::string& path, bool is_directory) override {
        if (!is_directory) return why(client_.remove_file(path, trash_us_));
        const std::vector<RemovalFailure> failures = remove_tree(client_, path, trash_us_);
        return failures.empty() ? "" : str_cat(failures.front().path, ": ", failures.front().status.text());
    }

    std::string remove_empty_directory(const std::string& path) override {
        // The directory's own trash would be lost with it.
        return trash_us_ != 0 ? remove(path, true) : why(client_.remove_directory(path));
    }

    std::string set_facts(const std::string& path, std::optional<uint32_t> mode,
                          std::optional<FileTime> modified) override {
        return why(client_.set_attributes(facts_for(path, mode, modified)).status());
    }

    std::string describe(const std::string& path, TreeEntry* entry) override {
        const Result<pb::Attributes> found = client_.stat(path);
        if (found.ok()) *entry = remote_entry(*found);
        return why(found.status());
    }

    std::string make_hard_link(const std::string& existing, const std::string& path) override {
        ClientStatus status = client_.link_file(existing, path);
        if (status.code != pb::STATUS_EEXIST) return why(status);
        const std::string temporary = temporary_beside(path);
        if (status = client_.link_file(existing, temporary); !status.ok()) return why(status);
        status = client_.rename(temporary, path);
        (void)client_.remove_file(temporary);  // It also stays if both were names of one file.
        return why(status);
    }

    std::string read_attributes(const std::string& path, ExtendedAttributes* attributes) override {
        const Result<std::vector<std::string>> names = client_.extended_attributes(path);
        if (!names.ok()) return names.status().message == kNotAtLevel0 ? "" : why(names.status());
        for (const std::string& name : *names) {
            if (!is_copied_attribute(name)) continue;
            const Result<std::string> value = client_.extended_attribute(path, name);
            if (value.ok()) {
                (*attributes)[name] = *value;
            } else if (value.code() != pb::STATUS_ENODATA && value.code() != pb::STATUS_EACCES) {
                return why(value.status());
            }
        }
        return "";
    }

    ClientStatus set_attribute(const std::string& path, const std::string& name, const std::string& value) override {
        return client_.set_extended_attribute(path, name, value);
    }

 private:
    Client& client_;
    const uint64_t trash_us_;
};

}  // namespace

pb::SetAttributes facts_for(const std::string& path, std::optional<uint32_t> mode, std::optional<FileTime> modified) {
    pb::SetAttributes set;
    set.mutable_at()->set_path(path);
    if (mode) set.set_mode(*mode);
    if (modified) {
        set.set_modify_time_us(static_cast<uint64_t>(modified->us));
        set.set_modify_time_rest_ns(modified->rest_ns);
    }
    return set;
}

std::unique_ptr<Tree> remote_tree(Client& client, uint64_t trash_us) {
    return std::make_unique<RemoteTree>(client, trash_us);
}

}  // namespace sandstore
