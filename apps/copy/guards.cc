#include "apps/copy/guards.h"

#include "apps/copy/copier.h"
#include "apps/copy/tree_cursor.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

using Where = StorageLocation;

bool is_on_local_disk(const CopyEnd& directory) {
    return directory.is_local() && directory.tree->locate(directory.path, false).space.empty();
}

bool are_in_two_clusters(const Where& one, const Where& other) {
    return !one.service.empty() && !other.service.empty() && one.service != other.service;
}

bool have_same_size_and_second(const TreeEntry& one, const TreeEntry& other) {
    return one.size == other.size && one.modified_us / 1'000'000 == other.modified_us / 1'000'000;
}

std::optional<std::string> find_file(const CopyEnd& top, const std::function<bool(const std::string&)>& is_wanted) {
    TreeCursor cursor(top);
    if (top.tree->is_directory(top.path)) cursor.enter("");
    while (cursor.has_next()) {
        std::string name(cursor.name());
        const TreeEntry entry = cursor.take(name);
        if (entry.is_directory()) cursor.enter(name + "/");
        if (entry.is_file() && !name.empty() && !name.ends_with('/') && is_wanted(name)) return name;
    }
    return std::nullopt;
}

// Where the paths do not decide: if `outer` contains `inner`, then any file of `inner` appears in it.
bool appears_to_contain(const CopyEnd& outer, const CopyEnd& inner) {
    try {
        const std::optional<std::string> sample = find_file(inner, [](const std::string&) { return true; });
        return sample && find_file(outer, [&](const std::string& name) {
                   if (!("/" + name).ends_with("/" + *sample)) return false;
                   const TreeEntry one = outer.at(name).find(), other = inner.at(*sample).find();
                   if (one.inode != 0 && other.inode != 0) return is_same_file(one, other);
                   return name != *sample && have_same_size_and_second(one, other);
               });
    } catch (const std::runtime_error&) {
        return true;
    }
}

// Listings omit snapshots and the trash, so a copy never reaches them. An ordinary directory can have the same name.
bool is_unlisted(const CopyEnd& directory, const std::string& name) {
    if (name != ".snapshots" && name != ".trash") return false;
    bool is_listed = false;
    directory.tree->list(directory.path, Tree::kEntries,
                         [&](const auto& each, const auto&) { is_listed |= each == name; });
    return !is_listed;
}

}  // namespace

void refuse_overlap(const CopyJob& job) {
    const std::string why = str_cat("the source and the destination overlap: ", job.from.text(), " and ", job.to.text(),
                                    " may be the same files, so the source was not ",
                                    job.destroys() ? "deleted" : "overwritten by its own copy");
    // The exit status is that of a usage error, except where released commands have 1.
    if (job.has_bucket() && !(job.options.moves && (job.from.is_local() || job.to.is_local())))
        throw std::invalid_argument(why);
    throw std::runtime_error(why);
}

std::optional<std::string> check_overlap(const CopyJob& job, const CopyEnd& from, const CopyEnd& to) {
    if (is_on_local_disk(from) || is_on_local_disk(to)) return std::nullopt;
    if (from.is_bucket() && from.tree == to.tree && to.path.starts_with(from.path.substr(0, from.path.find('/') + 1))) {
        if (from.path.starts_with(to.path) || to.path.starts_with(from.path)) refuse_overlap(job);
        return std::nullopt;
    }
    Where source = from.tree->locate(from.path, false), target = to.tree->locate(to.path, false);
    if (from.is_local() && source.space != Where::kFiles && target.space == Where::kFiles)  // A mount's /.buckets.
        source = job.cluster->locate(str_cat("/.buckets/", source.space, "/", source.path), true);
    const auto is_overwritten = [&to](const std::string& name) {
        try {
            return to.at(name).find().exists();
        } catch (const std::runtime_error& why) {
            if (to.tree->copier()->is_outage(why) || is_interrupted()) throw;
            return false;  // Without the permission to list, a missing key is denied too.
        }
    };
    if (job.options.moves && source.space == Where::kFiles && target.is_guess && find_file(from, is_overwritten))
        target = to.tree->locate(to.path, false);
    if (source.space != target.space) return std::nullopt;
    const bool are_files = source.space == Where::kFiles;
    if (are_files && (job.destroys() || job.options.has_servers || source.service != target.service)) {
        if (source.service.empty()) source = from.tree->locate(from.path, true);
        if (target.service.empty()) target = to.tree->locate(to.path, true);
    }
    const bool has_paths = !are_files || (source.service == Where::kOwnCluster && target.service == source.service);
    const bool is_in_source = target.path.starts_with(source.path), is_in_target = source.path.starts_with(target.path);
    if (has_paths && !is_in_source && !is_in_target) return std::nullopt;
    if (!has_paths || source.service != target.service) {
        if (has_paths && source.path == target.path) return std::nullopt;  // At worst, each object replaces itself.
        if (are_files && are_in_two_clusters(source, target)) {
            // A mount is recognized by a change time, which is too little to delete by.
            if (!job.destroys() || (!from.is_local() && !to.is_local())) return std::nullopt;
        } else if (are_files && job.options.deletes && job.has_bucket()) {
            refuse_overlap(job);
        }
        if (!appears_to_contain(to, from) && !appears_to_contain(from, to)) return std::nullopt;
        if (job.destroys()) refuse_overlap(job);
        return has_paths && is_in_target ? source.path.substr(target.path.size()) : "";
    }
    const bool may_nest = are_files && !job.destroys() && job.has_bucket();
    if (is_in_source) {
        if (job.options.in_place) throw PathError(from.path, "cannot be copied into itself");
        if (!may_nest) refuse_overlap(job);
        return job.filter.prunes(target.path.substr(source.path.size())) ? std::optional<std::string>() : "";
    }
    std::string inner = source.path.substr(target.path.size());
    if (are_files && is_unlisted(to, inner.substr(0, inner.find('/')))) return std::nullopt;
    if (!may_nest && !job.options.in_place) refuse_overlap(job);
    return inner;
}

void choose_rename(CopyJob* job) {
    const auto locate = [job](const CopyEnd& end, bool asks_cluster) {
        Where where = end.tree->locate(end.parent().path, asks_cluster);
        if (!job->is_tree) where.path += end.path.substr(end.path.rfind('/') + 1);
        return where;
    };
    const Where first_look = locate(job->from, false);
    job->keeps_top |= first_look.is_top;
    if (first_look.space == Where::kFiles && locate(job->to, false).space == Where::kFiles) {
        const Where source = locate(job->from, true), target = locate(job->to, true);
        if (source.service == Where::kOwnCluster && target.service == Where::kOwnCluster) {
            if (source.path == target.path) refuse_overlap(*job);
            if (job->is_tree && job->from.is_bucket() && !job->cluster->is_directory(source.path)) return;
            for (const CopyEnd& end : {job->from, job->to}) {
                if (end.is_local()) job->mounted_paths.push_back(end.path);
            }
            job->from = {job->cluster, source.path};
            job->to = {job->cluster, target.path};
            job->renames = true;
        } else if (!are_in_two_clusters(source, target)) {
            throw PathError(job->from.text(),
                            "was not moved: a copy would lose its owner and mode, and a rename needs --servers and a "
                            "key for the cluster that has these files; or use cp and rm");
        }
    }
    if (job->from.is_local() && job->to.is_local())
        throw std::invalid_argument("the paths are both local; a path in the cluster starts with :/");
}

bool is_valid_file_name(const std::string& key) {
    const auto has = [all = str_cat("/", key, "/")](auto part) { return all.find(part) != std::string::npos; };
    return !has("//") && !has("/./") && !has("/../") && !has('\0');
}

bool is_same_file(const TreeEntry& one, const TreeEntry& other) {
    const bool has_change_times = one.changed_ns != 0 && other.changed_ns != 0;
    return one.inode != 0 && one.inode == other.inode && have_same_size_and_second(one, other) &&
           (!has_change_times || one.changed_ns == other.changed_ns);
}

bool has_changed(const TreeEntry& seen, const TreeEntry& now) {
    // Removing another hard link of the file moves its change time too.
    const bool was_written = now.changed_ns != seen.changed_ns && now.links == seen.links;
    return now.type != seen.type || now.size != seen.size || now.modified() != seen.modified() ||
           now.etag != seen.etag || now.inode != seen.inode || was_written;
}

}  // namespace sandstore
