#include "apps/minio/drive_set.h"

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <map>
#include <stdexcept>
#include <utility>

#include "actors/cluster/member_record.h"
#include "apps/minio/mounts.h"
#include "net/address.h"
#include "runtime/check.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

using HostForm = HostWishes::Form;
using GreetingState = HostGreeting::State;

constexpr size_t kJointFoundersMin = 3;  // Two voters would fail if either does.
constexpr uint32_t kPortsOfHost = 100;

// Returns 0 unless `id` is `prefix` and a number.
uint32_t number_after_prefix(std::string_view id, std::string_view prefix) {
    uint32_t number = 0;
    if (!id.starts_with(prefix)) return 0;
    return std::from_chars(id.begin() + prefix.size(), id.end(), number).ptr == id.end() ? number : 0;
}

std::string advice_on_empty(const std::string& path) {
    return str_cat("Mount it, or if it is a new drive, give it to the server's user and run `touch ",
                   new_drive_mark(path), "`");
}

}  // namespace

DriveSet::DriveSet(HostWishes wishes)
    : wishes_(std::move(wishes)), drives_(wishes_.paths.size()), news_(wishes_.configured) {}

// --- Events

void DriveSet::note(size_t drive, DriveContents contents) {
    drives_[drive].contents = std::move(contents);
    if (is_ours(drives_[drive])) confirm(drive);
}

void DriveSet::confirm(size_t drive) {
    const std::optional<DriveContents>& found = drives_[drive].contents;
    if (found && found->label.number == 1) lacks_founder_ = false;
}

void DriveSet::note_greetings(std::vector<HostGreeting> greetings) {
    greetings_ = std::move(greetings);
}

void DriveSet::note_keys(const HostKeys& keys) {
    if (keys.is_newer_than(keys_)) keys_ = keys;
    if (keys_.has_ca() || (!keys_.is_empty() && wishes_.form == HostForm::kAlone)) must_create_keys_ = false;
}

void DriveSet::note_members(const ClusterNews& news) {
    if (!record_) return;
    news_ = news;
    std::set<uint32_t> retired;
    for (uint32_t number = 1; number <= record_->highest; ++number) {
        const std::string id = record_->node_id(number);
        // The cluster forgets old removals, and `cluster add` undoes one.
        const bool was_removed = record_->retired.contains(number) || std::ranges::count(news.removed, id) > 0;
        if (std::ranges::count(news.members, id, &KnownMember::id) > 0) {
            joining_.erase(number);
        } else if (was_removed && !joining_.contains(number)) {
            retired.insert(number);
        }
    }
    if (std::exchange(record_->retired, retired) != retired) ++record_->revision;
}

// --- Which host is this?

bool DriveSet::is_ours(const Drive& drive) const {
    return drive.contents && record_ && drive.contents->label.record.server == record_->server;
}

bool DriveSet::knows_all() const {
    return std::ranges::all_of(drives_, [](const Drive& drive) { return drive.contents.has_value(); });
}

bool DriveSet::decide(bool may_hurry) {
    waits_for_.clear();
    choose_server(may_hurry);
    const bool is_new = !record_ && knows_all() && begin();
    if (!record_) return false;
    check_labels();
    settle_keys();
    if (!is_new) return false;
    for (Drive& drive : drives_) {
        SANDSTORE_CHECK(drive.contents && drive.contents->is_empty(), "creating a server on a drive that is not empty");
        if (drive.contents) drive.contents->is_marked_new = true;
    }
    return true;
}

// A majority decides, so that a drive that hangs does not prevent the start.
void DriveSet::choose_server(bool may_hurry) {
    std::map<std::string, size_t> votes;
    const HostRecord* chosen = nullptr;
    bool has_majority = false;
    for (const Drive& drive : drives_) {
        if (!drive.contents || !drive.contents->has_label() || has_majority) continue;
        chosen = &drive.contents->label.record;
        has_majority = ++votes[chosen->server] > drives_.size() / 2;
    }
    if (record_) {
        // Mounts have hidden a server that was created below them.
        if (has_majority && chosen->server != record_->server && std::ranges::none_of(drives_, &Drive::is_running))
            throw std::runtime_error("the directories now hold the drives of another server; start again to serve it");
        return;
    }
    if (!knows_all() && !(has_majority && may_hurry)) return;
    if (!has_majority && votes.size() > 1)
        throw std::runtime_error("the drives belong to different servers; nothing was changed");
    if (chosen == nullptr) return;
    record_ = *chosen;
    check_labels();
    if (const size_t active = record_->active().size(); drives_.size() <= active / 2) {
        throw std::runtime_error(str_cat(wishes_.paths[0], " is one of several drives: the host has ", active, ", but ",
                                         drives_.size(), " are named. Name them all, also one that has failed"));
    }
}

void DriveSet::check_labels() {
    if (!record_) return;
    for (size_t i = 0; i < drives_.size(); ++i) {
        const std::optional<DriveContents>& found = drives_[i].contents;
        if (!found || !(is_ours(drives_[i]) || (lacks_founder_ && found->is_single))) continue;
        // Otherwise the node of a new drive would open the data to everyone.
        if (wishes_.has_default_credentials && found->has_own_credentials) {
            throw std::runtime_error(str_cat(wishes_.paths[i], " was last served with its own credentials, but none ",
                                             "are set now; set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD"));
        }
        note_keys(found->keys);
        if (found->is_single) continue;
        record_->merge(found->label.record);
        founders_ = std::max(founders_, found->label.founders);
    }
    if (record_->is_shared && wishes_.form == HostForm::kAlone) {
        throw std::runtime_error(
            "these drives belong to a cluster of several hosts; name them as URLs, or start the service that "
            "`sandstore init` or `join` has set up");
    }
    if (wishes_.form == HostForm::kConfigured && record_->cluster_id() != wishes_.configured.cluster) {
        throw std::runtime_error(str_cat("the drives belong to the cluster ", record_->cluster_id(), ", not to ",
                                         wishes_.configured.cluster, "; nothing was changed"));
    }
}

// No drive has a label. Returns whether this is a new host whose drives need no mark from the operator.
bool DriveSet::begin() {
    std::set<std::pair<uint64_t, uint64_t>> directories;
    std::vector<size_t> singles;
    for (size_t i = 0; i < drives_.size(); ++i) {
        const DriveContents& found = drives_[i].contents.value();
        if (!found.error.empty()) throw std::runtime_error(found.error);
        if (found.inode != 0 && !directories.emplace(found.device, found.inode).second)
            throw std::runtime_error(str_cat(wishes_.paths[i], " is the same directory as another drive"));
        if (found.is_single) singles.push_back(i);
    }
    if (singles.size() > 1) throw std::runtime_error("the drives belong to different servers; nothing was changed");
    if (!singles.empty()) {
        adopt_single(singles[0]);
        return false;
    }
    waits_for_ = why_not_new();
    if (!waits_for_.empty()) return false;
    if (wishes_.form == HostForm::kConfigured && !wishes_.is_first) return join(wishes_.configured);
    if (const HostGreeting* running = running_greeting()) return join(running->news);
    auto drives = static_cast<uint32_t>(drives_.size());
    HostRecord record{.server = wishes_.new_server, .highest = drives, .cluster = wishes_.configured.cluster};
    if (wishes_.form == HostForm::kListed) {
        waits_for_ = why_others_are_not(GreetingState::kEmpty);
        if (waits_for_.empty() && !wishes_.is_first) waits_for_ = "the first host has not created the cluster yet";
        if (!waits_for_.empty()) return false;
        for (const HostGreeting& other : greetings_.value()) drives += other.drives;
        if (drives > kDrivesMax) throw std::runtime_error(too_many_drives());
    }
    record.is_shared = wishes_.form != HostForm::kAlone;
    // Alone, it is not the host name, which changes with each container.
    record.host = record.is_shared ? wishes_.name : str_cat("host-", record.server.substr(0, 8));
    if (record.is_shared) record.prefix = wishes_.name + "-";
    founders_ = record.is_shared || drives < kJointFoundersMin ? 1 : drives;
    lacks_founder_ = founders_ == 1;
    if (lacks_founder_) news_.forming = drives;
    must_create_keys_ = wishes_.form != HostForm::kConfigured;
    record_ = std::move(record);
    return wishes_.form != HostForm::kConfigured;
}

void DriveSet::adopt_single(size_t drive) {
    const auto is_marked = [](const Drive& other) { return other.contents && other.contents->is_marked_new; };
    if (wishes_.form == HostForm::kConfigured ||
        (wishes_.form == HostForm::kAlone && std::ranges::none_of(drives_, is_marked))) {
        throw std::runtime_error(
            str_cat(wishes_.paths[drive], " holds the data of a single directory, and has no drive ",
                    "label. To add drives to it with `sandstore server`, create the file new-disk ",
                    "in each; nothing was changed"));
    }
    const std::string& id = wishes_.single_node;
    record_ = {.server = wishes_.new_server,
               .highest = 1,
               .host = wishes_.name.empty() ? str_cat("host-", wishes_.new_server.substr(0, 8)) : wishes_.name,
               .cluster = derived_cluster_id("static", {id}),
               .prefix = id.ends_with("-1") ? id.substr(0, id.size() - 1) : id + "-",
               .first_node = id.ends_with("-1") ? "" : id};
    founders_ = 1;
    lacks_founder_ = true;
}

// Returns why the empty directories may hide drives with data. The operator's mark overrules every sign.
std::string DriveSet::why_not_new() const {
    const auto is_beside_mount = [this](size_t drive) {
        const auto parent_of = [this](size_t i) {
            return (std::filesystem::path(wishes_.paths[i]) / "..").lexically_normal();
        };
        for (size_t i = 0; i < drives_.size(); ++i) {
            if (drives_[i].contents.value().is_mount_point && parent_of(i) == parent_of(drive)) return true;
        }
        return false;
    };
    // A trial begins with one directory such as /data, or with several below the same one, such as /tmp.
    const auto has_own_bare_mount_point = [this](const DriveContents& found) {
        const auto is_same = [&found](const Drive& other) {
            return other.contents.value().bare_mount_point == found.bare_mount_point;
        };
        return !found.bare_mount_point.empty() && std::ranges::count_if(drives_, is_same) == 1 &&
               (drives_.size() > 1 || wishes_.form == HostForm::kListed);
    };
    for (size_t i = 0; i < drives_.size(); ++i) {
        const DriveContents& found = drives_[i].contents.value();
        if (found.is_marked_new) continue;
        if (found.is_hidden) return str_cat(wishes_.paths[i], ": ", advice_on_hidden_server(wishes_.paths[i]));
        std::string sign = found.missing_mount;
        if (sign.empty()) sign = why_system_disk(found.bytes, wishes_.system_disk_bytes_max);
        if (sign.empty() && wishes_.form == HostForm::kConfigured) sign = "it is one of this host's drives";
        if (sign.empty() && !wishes_.mixes_mounts && !found.is_mount_point && is_beside_mount(i))
            sign = "the drives beside it are mount points";
        if (sign.empty() && !wishes_.mixes_mounts && has_own_bare_mount_point(found))
            sign = str_cat(found.bare_mount_point, " looks like a mount point, and is on the system's disk");
        if (!sign.empty())
            return str_cat(wishes_.paths[i], " is empty, but ", sign, ". ", advice_on_empty(wishes_.paths[i]));
    }
    return "";
}

// Members at this host's addresses, or with its name, had drives that are lost or not mounted. The new drives take
// their places.
bool DriveSet::join(const ClusterNews& news) {
    HostRecord record{.server = wishes_.new_server,
                      .host = wishes_.name,
                      .cluster = news.cluster,
                      .prefix = wishes_.name + "-",
                      .is_shared = true};
    std::set<uint32_t> former;
    for (const KnownMember& member : news.members) {
        std::string ignored;
        const HostPort address = parse_address(member.address, &ignored).value_or(HostPort());
        const uint32_t offset = address.port - wishes_.first_address.port;
        uint32_t number = number_after_prefix(member.id, wishes_.name + "-");
        if (wishes_.form == HostForm::kListed && address.host == wishes_.first_address.host && offset < kPortsOfHost) {
            number = offset + 1;
            const std::string suffix = str_cat("-", number);
            if (member.id.ends_with(suffix)) record.prefix = member.id.substr(0, member.id.size() - suffix.size() + 1);
            if (number == 1 && !member.id.ends_with(suffix)) record.first_node = member.id;
            record.host = member.host;
        } else if (!member.host.empty() && member.host != wishes_.name) {
            continue;
        }
        if (number != 0) former.insert(number);
    }
    const auto is_marked = [](const Drive& drive) { return drive.contents && drive.contents->is_marked_new; };
    if (!former.empty() && !std::ranges::all_of(drives_, is_marked)) {
        const std::string& path = wishes_.paths[std::ranges::find_if_not(drives_, is_marked) - drives_.begin()];
        waits_for_ = str_cat(path, " is empty, but this host is a member of the cluster. ", advice_on_empty(path));
        return false;
    }
    if (news.members.size() - former.size() + drives_.size() > kDrivesMax) throw std::runtime_error(too_many_drives());
    record.highest = former.empty() ? 0 : *former.rbegin();
    for (const std::string& id : news.removed)
        record.highest = std::max(record.highest, number_after_prefix(id, record.prefix));
    for (uint32_t number = 1; number <= record.highest; ++number) {
        if (!former.contains(number)) record.retired.insert(number);
    }
    record_ = std::move(record);
    news_ = news;
    return wishes_.form == HostForm::kListed;
}

const HostGreeting* DriveSet::running_greeting() const {
    if (!greetings_) return nullptr;
    const auto found = std::ranges::find_if(
        *greetings_, [](const HostGreeting& other) { return other.state == GreetingState::kRunning; });
    return found == greetings_->end() ? nullptr : &*found;
}

std::string DriveSet::why_others_are_not(GreetingState state) const {
    if (!greetings_) return "it asks the other hosts";
    std::string why;
    for (const HostGreeting& other : *greetings_) {
        if (other.state == state && other.list == wishes_.list) continue;
        // With different lists, two hosts could each take themselves for the first.
        str_append(&why, why.empty() ? "it waits for " : "; ", other.problem,
                   other.state == state ? str_cat(", and names other hosts: ", other.list) : "");
    }
    return why;
}

void DriveSet::settle_keys() {
    if (!record_ || wishes_.form == HostForm::kConfigured) return;
    if (wishes_.form == HostForm::kAlone) {
        if (keys_.is_empty() && !must_create_keys_) waits_for_ = "no drive has the file .sandstore/cluster.key";
        return;
    }
    for (size_t i = 0; greetings_ && i < greetings_->size(); ++i) {
        const HostGreeting& other = (*greetings_)[i];
        if (other.news.cluster != record_->cluster_id()) continue;
        note_keys(other.keys);
        if (news_.members.empty() && other.state == GreetingState::kRunning) news_ = other.news;
    }
    if (keys_.has_ca() || must_create_keys_) {
        record_->is_shared = true;
    } else if (keys_.is_empty()) {
        waits_for_ = why_others_are_not(GreetingState::kKeyless);
        must_create_keys_ = waits_for_.empty() && wishes_.is_first;
        if (!must_create_keys_)
            waits_for_ = "no drive has the cluster's keys, and " +
                         (waits_for_.empty() ? "the first host has not created new ones yet" : waits_for_);
    } else if (greetings_ && knows_all()) {  // A server becomes the first of several hosts.
        for (const HostGreeting& other : *greetings_) {
            if (other.news.cluster.empty()) continue;
            throw std::runtime_error(str_cat("these drives hold the cluster ", record_->cluster_id(), ", and another ",
                                             "host has ", other.news.cluster, ". Two cannot be merged; copy the ",
                                             "buckets with `sandstore migrate`. Nothing was changed"));
        }
        must_create_keys_ = record_->is_shared = true;
    }
    if (record_->is_shared && record_->host.empty()) record_->host = wishes_.name;
}

bool DriveSet::may_run() const {
    if (!record_ || wishes_.form == HostForm::kConfigured) return record_.has_value();
    return wishes_.form == HostForm::kAlone ? !keys_.is_empty() : keys_.has_ca() && record_->is_shared;
}

bool DriveSet::needs_greetings() const {
    return wishes_.form == HostForm::kListed && !may_run() && !must_create_keys_ && (record_ || knows_all());
}

HostGreeting DriveSet::own_greeting() const {
    HostGreeting own{.problem = waits_for_.empty() ? "its nodes are not running" : waits_for_, .list = wishes_.list};
    if (!knows_all()) return own;
    const auto is_empty = [](const Drive& drive) { return drive.contents && drive.contents->is_empty(); };
    if (!record_ && std::ranges::all_of(drives_, is_empty) && why_not_new().empty()) {
        own.state = GreetingState::kEmpty;
        own.problem = "it is empty";
        own.drives = static_cast<uint32_t>(drives_.size());
    } else if (keys_.is_empty() &&
               std::ranges::all_of(drives_, [this](const Drive& drive) { return is_ours(drive); })) {
        own.state = GreetingState::kKeyless;
        own.problem = "it has no keys";
    }
    return own;
}

// --- Which node runs on a drive?

bool DriveSet::is_for_metadata(size_t drive) const {
    if (!wishes_.metadata_drives.empty()) return wishes_.metadata_drives.contains(drive);
    const auto count = [this](bool spins) {
        return std::ranges::count_if(
            drives_, [spins](const Drive& other) { return other.contents && other.contents->is_rotational == spins; });
    };
    return drives_[drive].contents.value().is_rotational == false && count(true) > count(false);
}

// Gives a marked drive, or the single directory that becomes number 1, its label.
bool DriveSet::number_new_drive(size_t drive, std::string* reason) {
    HostRecord& record = record_.value();
    std::set<uint32_t> taken;
    DriveContents& found = drives_[drive].contents.value();
    for (size_t i = 0; i < drives_.size() && !found.is_single; ++i) {
        const std::optional<DriveContents>& other = drives_[i].contents;
        if (other && (other->is_marked_new || (is_ours(drives_[i]) && taken.insert(other->label.number).second)))
            continue;
        if (other && other->is_single && lacks_founder_) return false;
        *reason =
            str_cat("it is new, and is used once ", wishes_.paths[i], " is back or replaced too, or no longer named");
        return false;
    }
    // Otherwise a crash could leave only drives that wait for a cluster to join.
    if (lacks_founder_ && std::ranges::any_of(drives_, &Drive::is_running)) return false;
    const std::vector<uint32_t> active = record.active();
    const auto lost = std::ranges::find_if(active, [&taken](uint32_t number) { return !taken.contains(number); });
    if (lost == active.end()) {
        const auto is_elsewhere = [&](const KnownMember& member) {
            return std::ranges::none_of(active, [&](uint32_t number) { return record.node_id(number) == member.id; });
        };
        if (active.size() + std::ranges::count_if(news_.members, is_elsewhere) >= kDrivesMax) {
            *reason = too_many_drives();
            return false;
        }
        joining_.insert(++record.highest);
        if (record.host.empty()) record.host = str_cat("host-", record.server.substr(0, 8));
    }
    // While a server is as it was created, its creation may be unfinished, and need this drive as a founder.
    const bool is_as_created =
        founders_ == record.highest && founders_ >= kJointFoundersMin && !record.is_shared && record.retired.empty();
    found.label = {record, lost == active.end() ? record.highest : *lost,
                   lacks_founder_ || is_as_created ? founders_ : 0, !found.is_single && is_for_metadata(drive)};
    found.is_marked_new = found.is_single = false;
    return true;
}

std::optional<DriveLabel> DriveSet::admit(size_t drive, std::string* reason) {
    std::optional<DriveContents>& found = drives_[drive].contents;
    if (!found) return std::nullopt;
    if (!record_ || !may_run()) {
        if (greetings_ || !needs_greetings()) *reason = waits_for_;
        return std::nullopt;
    }
    if (found->is_marked_new || (found->is_single && lacks_founder_)) {
        if (!number_new_drive(drive, reason)) return std::nullopt;
    }
    const auto twin = std::ranges::find_if(drives_, [number = found->label.number](const Drive& other) {
        return other.is_running && other.contents && other.contents->label.number == number;
    });
    if (!found->error.empty()) {
        *reason = found->error;
    } else if (found->is_hidden) {
        *reason = advice_on_hidden_server(wishes_.paths[drive]);
    } else if (found->is_empty()) {
        *reason = "it is empty. " + advice_on_empty(wishes_.paths[drive]);
    } else if (!is_ours(drives_[drive])) {
        *reason = "it belongs to another server";
    } else if (is_retired(drive)) {
        *reason = "it is retired";
    } else if (twin != drives_.end()) {
        *reason = str_cat("it has the same label as ", wishes_.paths[twin - drives_.begin()]);
    } else {
        drives_[drive].is_running = true;
        found->label.record = *record_;
        return found->label;
    }
    return std::nullopt;
}

std::optional<DriveLabel> DriveSet::take_new_label(size_t drive) {
    std::optional<DriveContents>& found = drives_[drive].contents;
    if (!found || !record_ || !is_ours(drives_[drive]) || !may_run() || found->label.record == *record_)
        return std::nullopt;
    found->label.record = *record_;
    return found->label;
}

bool DriveSet::has_label(size_t drive) const {
    const std::optional<DriveContents>& found = drives_[drive].contents;
    return found && found->has_label();
}

bool DriveSet::is_marked_new(size_t drive) const {
    const std::optional<DriveContents>& found = drives_[drive].contents;
    return found && found->is_marked_new;
}

bool DriveSet::is_retired(size_t drive) const {
    const std::optional<DriveContents>& found = drives_[drive].contents;
    return found && record_ && is_ours(drives_[drive]) && record_->retired.contains(found->label.number);
}

std::vector<uint32_t> DriveSet::numbers_without_node() const {
    std::vector<uint32_t> numbers = record_ ? record_->active() : std::vector<uint32_t>();
    for (const Drive& drive : drives_) {
        if (drive.is_running && drive.contents) std::erase(numbers, drive.contents->label.number);
    }
    return numbers;
}

std::string DriveSet::shared_file_system(size_t drive) const {
    const std::optional<DriveContents>& own = drives_[drive].contents;
    for (size_t i = 0; own && i < drives_.size(); ++i) {
        const std::optional<DriveContents>& other = drives_[i].contents;
        if (i != drive && drives_[i].is_running && other && other->device == own->device) return wishes_.paths[i];
    }
    return "";
}

}  // namespace sandstore
