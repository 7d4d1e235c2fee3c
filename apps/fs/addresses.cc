#include "apps/fs/addresses.h"

#include "apps/fs/fs_tools.h"
#include "apps/fs/selection_flags.h"

namespace sandstore {
namespace {

// As with cp(1) and rm(1), -r also accepts a single file. For the AWS CLI it always means a prefix.
bool means_contents(const CopyEnd& end, const CopyOptions& options) {
    if (options.follows_aws_cli && !FLAGS_recursive && !FLAGS_exclude.empty())
        throw std::invalid_argument("--exclude needs --recursive");
    return FLAGS_recursive && (options.follows_aws_cli || end.path.ends_with('/') || end.tree->is_directory(end.path));
}

// Returns the name itself: a final slash would lead through a symbolic link.
CopyEnd name_to_unlink(CopyEnd end, const std::string& verb) {
    if (tidy_path(end.path) == "/" && (!end.is_local() || end.path.starts_with('/')))
        throw PathError(end.path, "refusing to " + verb + " the root directory");
    if (ends_with_dots(end.path)) throw PathError(end.path, "refusing to " + verb + " \".\" or \"..\"");
    while (end.path.ends_with('/')) end.path.pop_back();
    return end;
}

}  // namespace

CopyEnd AddressTrees::open(const std::string& address) {
    if (address.starts_with(':')) return {&cluster, address.substr(1)};
    if (!address.starts_with("s3://")) return {local.get(), address};
    const std::string path = address.substr(buckets->scheme().size());
    if (path.empty() || path.starts_with('/')) throw std::invalid_argument("s3:// needs a bucket");
    return {buckets.get(), path.find('/') == std::string::npos ? path + "/" : path};
}

CopyCounts AddressTrees::run(const CopyEnd& from, const CopyEnd& to, CopyOptions options, bool is_tree) {
    options.has_servers = !FLAGS_servers.empty();
    options.dry_run |= FLAGS_sync_dry_run;
    options.quiet = FLAGS_quiet;
    options.exclude = FLAGS_exclude;
    options.include = FLAGS_include;
    return run_job({from, to, is_tree, std::move(options), &cluster});
}

CopyCounts AddressTrees::copy_contents(const CopyEnd& from, const CopyEnd& to, const CopyOptions& options) {
    // ":$DIR" in a script whose DIR is not set would otherwise mean everything.
    if (from.path.empty() || to.path.empty())
        throw std::runtime_error("the path is empty; use :/ for the cluster's root directory");
    if (from.is_stream() || to.is_stream())
        throw std::invalid_argument("- is a single stream and cannot be used as a directory");
    return run(from.as_directory(), to.as_directory(), options, true);
}

void AddressTrees::copy(const CopyEnd& from, CopyEnd to, const CopyOptions& options) {
    const bool is_mv = options.moves && !options.follows_aws_cli;
    const bool is_link = is_mv && !from.is_bucket() && name_to_unlink(from, "move").find().is_link();
    if (is_mv && from.is_bucket() && from.path.ends_with('/') && !from.tree->is_directory(from.path))
        throw PathError(from.text(), "no such object or prefix (404)");
    if (!is_link && means_contents(from, options)) return static_cast<void>(copy_contents(from, to, options));
    const bool has_slash = from.path.ends_with('/');
    if (has_slash && is_link) throw PathError(from.path, ClientStatus(pb::STATUS_ENOTDIR));
    if (has_slash && !is_mv && (from.is_bucket() || to.is_bucket()))
        throw std::invalid_argument("a directory needs --recursive");
    if (to.path.ends_with('/') || (!to.is_bucket() && to.tree->is_directory(to.path))) {
        if (from.is_stream()) throw std::invalid_argument("copying from standard input needs a name as destination");
        if (!to.is_bucket() && from.is_bucket() && ends_with_dots(from.path))
            throw PathError(from.text(), "the key is not a valid file name");
        to = to.as_directory().at(base_name(from.path));
    }
    if (options.moves && (from.text() == to.text() || from.is_stream() || to.is_stream()))
        throw std::invalid_argument("cannot move a file onto itself, or from or to -");
    const bool is_object = from.is_bucket() && !has_slash && (!options.moves || from.find().exists());
    if (is_object || is_link || !from.tree->is_directory(from.path)) {
        if (from.is_bucket() && !is_object) throw PathError(from.text(), "no such object or prefix (404)");
        run(from, to, options);
        return;
    }
    if (!is_mv) throw PathError(from.text(), "is a directory; use -r");
    if (to.tree->is_directory(to.path)) throw PathError(to.text(), "exists; use -r to merge the contents into it");
    copy_contents(from, to, options);
}

void AddressTrees::remove(CopyEnd end, CopyOptions options) {
    options.deletes = true;
    bool is_directory = false;
    if (end.is_bucket()) {
        is_directory = means_contents(end, options);
        if (!is_directory && end.path.find('/') + 1 == end.path.size())
            throw std::invalid_argument(end.text() + " is a bucket; add a key, or see --help");
        if (!is_directory && !options.follows_aws_cli && !end.find().exists()) {
            if (end.tree->is_directory(end.path)) throw PathError(end.text(), "is a directory; use -r");
            if (FLAGS_force) return;
            throw PathError(end.text(), "no such object");
        }
    } else {
        const CopyEnd given = std::exchange(end, name_to_unlink(end, "remove"));
        const TreeEntry found = end.find();
        if (!found.exists() || (given.path != end.path && !given.find(true).is_directory())) {
            if (FLAGS_force) return;
            end.tree->describe(given.path);
            throw PathError(given.path, ClientStatus(pb::STATUS_ENOTDIR));
        }
        is_directory = found.is_directory();
        if ((is_directory || given.path != end.path) && !FLAGS_recursive)
            throw PathError(given.path, ClientStatus(pb::STATUS_EISDIR));
    }
    run({}, is_directory ? end.as_directory() : end, options, is_directory);
}

}  // namespace sandstore
