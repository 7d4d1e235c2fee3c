#include "apps/setup/rotation_service.h"

#include <unistd.h>

#include <cstring>
#include <deque>
#include <filesystem>
#include <future>
#include <utility>

#include "apps/common/key_flags.h"
#include "apps/gateways/minio_mode.h"
#include "apps/minio/host_keys.h"
#include "apps/setup/cluster_calls.h"
#include "apps/setup/rotation_follower.h"
#include "apps/setup/setup_commands.h"
#include "net/transport.h"
#include "runtime/check.h"
#include "runtime/event_runtime.h"
#include "runtime/flag_environment.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"
#include "services/access/gatekeeper.h"
#include "services/crypto/certificate_chain.h"
#include "services/crypto/certificate_facts.h"
#include "services/crypto/key_rotation.h"

namespace sandstore {
namespace {

constexpr uint64_t kRotationPollUs = 5'000;
constexpr uint64_t kReconnectUs = 200'000;  // A peer is connected again before the next one loses its connection.
constexpr int kKeyFilesLockMs = 10'000;
constexpr size_t kWaitingStepsMax = 8;

// The node's key files. Its functions block, and throw std::runtime_error.
class KeyFiles {
 public:
    struct Outcome {
        KeyRing ring;
        std::string mark;  // key_file_mark()
        std::vector<std::string> withdrawn_cas;
    };

    explicit KeyFiles(std::function<std::string()> renew) : renew_certificate_(std::move(renew)) {}

    Outcome take_step(const std::string& step, const Json::Value& request, uint64_t wall_us) const {
        Outcome outcome = change_files(step, request, wall_us);
        if (minio_mode().store_keys && step != "check") minio_mode().store_keys();
        return outcome;
    }

 private:
    // The ring records a new CA before it is trusted, and otherwise a step only when it is complete.
    Outcome change_files(const std::string& step, const Json::Value& request, uint64_t wall_us) const {
        // The nodes of a host share these files. For all but the first, a step is a repetition.
        const FileDescriptor lock =
            minio_mode().supervisor < 0
                ? FileDescriptor()
                : lock_host_file(std::filesystem::canonical(ring_path_).parent_path(), kKeyFilesLockMs);
        const NodeKeys before{key_ring_at(ring_path_), {read(ca_path_), read(ca_key_path_)}};
        NodeKeys keys = before;
        if (step == "check") {
            check(request["replaces_ca"].asBool());
        } else if (step == "distribute") {
            const Certificate ca{request["ca"].asString(), request["ca_key"].asString()};
            keys.distribute(
                {request["attempt"].asUInt64(), request["purpose"].asString(), request["cluster_key"].asString(), ca},
                static_cast<int64_t>(wall_us / 1'000'000));
            store_ring(before.ring, keys.ring);
            store_authority(before, keys);
        } else if (step == "overlap") {
            keys.note_overlap(request["key_id"].asString());
            store_ring(before.ring, keys.ring);
        } else if (step == "switch" || step == "retire") {
            const std::string key_id = request["key_id"].asString();
            step == "switch" ? keys.switch_to(key_id) : keys.retire_all_but(key_id, wall_us);
            store_authority(before, keys);
            if (!keys.ring.next_ca.key.empty()) throw_if_problem(renew_certificate_());
            store_ring(before.ring, keys.ring);
        } else {
            throw std::runtime_error("unknown step of a key rotation");
        }
        return {keys.ring, key_file_mark(ring_path_),
                step == "retire" ? before.ring.obsolete_cas : std::vector<std::string>()};
    }

    static std::string read(const std::string& path) { return path.empty() ? "" : pem_in(path); }

    static void store(const std::string& path, const std::string& text) {
        const auto mode = static_cast<mode_t>(std::filesystem::status(path).permissions());
        throw_if_problem(replace_file(std::filesystem::canonical(path), text, mode));
    }

    static void check_replaceable(const std::string& path) {
        if (::access(std::filesystem::canonical(path).parent_path().c_str(), W_OK) == 0) return;
        throw std::runtime_error(str_cat("the node cannot replace ", path, ": ", std::strerror(errno),
                                         ". On a host of `init` or `join`, run `sandstore init` once more; otherwise ",
                                         "let the node write to that directory"));
    }

    void check(bool replaces_ca) const {
        check_replaceable(ring_path_);
        if (!replaces_ca) return;
        const std::vector<CertificateFacts> own = read_certificate_facts(read(certificate_path_));
        if (ca_key_path_.empty() || own.empty() || own[0].organization != kNodeOrganization)
            throw std::runtime_error("the node does not issue its own certificate (--tls-ca-key-file); use --keep-ca");
        for (const std::string& path : {ca_path_, ca_key_path_, certificate_path_}) check_replaceable(path);
    }

    void store_ring(const KeyRing& before, const KeyRing& ring) const {
        const std::string text = ring.text();
        // Stored secrets need every key that has ever been in use.
        const KeyRing stored = KeyRing::parse(text);
        SANDSTORE_CHECK(stored.keys.size() >= before.keys.size() && stored.oldest_id() == before.oldest_id(),
                        "keys=", stored.keys.size(), " before=", before.keys.size());
        if (text != before.text()) store(ring_path_, text);
    }

    void store_authority(const NodeKeys& before, const NodeKeys& keys) const {
        const Certificate& authority = keys.authority;
        if (authority.certificate != before.authority.certificate) {
            const std::string rejection =
                verify_certificate(read(certificate_path_), authority.certificate, CertificateUse::kAny, std::nullopt);
            if (!rejection.empty())
                throw std::runtime_error(
                    str_cat("the new CA file would not accept ", certificate_path_, ": ", rejection));
            store(ca_path_, authority.certificate);
        }
        if (authority.key != before.authority.key) store(ca_key_path_, authority.key);
        if (program_security()) throw_if_problem(program_security()->look_at_files().problem);
    }

    const std::function<std::string()> renew_certificate_;
    const std::string ring_path_ = flag_value("cluster_key_file");
    const std::string ca_path_ = flag_value("tls_ca");
    const std::string ca_key_path_ = flag_value("tls_ca_key_file");
    const std::string certificate_path_ = flag_value("tls_cert");
};

pb::NodeKeyState::Stage node_stage_of(const KeyRing& ring) {
    if (ring.stage == KeyRing::Stage::kStable) return pb::NodeKeyState::STABLE;
    if (ring.stage == KeyRing::Stage::kDistributed) return pb::NodeKeyState::DISTRIBUTED;
    return ring.is_overlapping ? pb::NodeKeyState::OVERLAP : pb::NodeKeyState::SWITCHED;
}

class RotationService final : public FollowedKeys {
 public:
    using Done = std::function<void(pb::AccessReply)>;

    RotationService(const NodeDoors& node, std::function<std::string()> renew_certificate)
        : keeper_(node.keeper),
          transport_(node.transport),
          node_id_(node.options.node_id),
          files_(std::move(renew_certificate)),
          follower_(node.runtime, node.transport, node_id_, *this),
          step_timer_(node.runtime.base(), [this] { collect_step(); }),
          closing_timer_(node.runtime.base(), [this] { close_next(); }) {
        keeper_->set_rotation_handler(std::bind_front(&RotationService::on_call, this));
        state_.set_key_id(keeper_->options().key.id());
        // A key that comes through a pipe cannot be read again, or rotated.
        if (const std::string path = flag_value("cluster_key_file"); !key_file_mark(path).empty()) {
            const KeyRing ring = key_ring_at(path);
            state_.set_unconfirmed(ring.stage != KeyRing::Stage::kStable);
            state_.unconfirmed() ? use_ring(ring) : describe(ring);
        }
        follower_.on_keys_changed();
    }
    ~RotationService() override { keeper_->set_rotation_handler(nullptr); }
    RotationService(const RotationService&) = delete;
    RotationService& operator=(const RotationService&) = delete;

    const pb::NodeKeyState& state() const override { return state_; }

    void take_step(KeyStep step) override {
        if (!steps_.empty()) return;
        Json::Value request;
        request["key_id"] = state_.key_id();
        const char* name = step == KeyStep::kSwitch ? "switch" : step == KeyStep::kRetire ? "retire" : "overlap";
        add_step({name, std::move(request), nullptr});
    }

    void confirm_overlap() override {
        if (!state_.unconfirmed()) return;
        state_.set_unconfirmed(false);
        use_ring(ring_);
        follower_.on_keys_changed();
    }

    bool waits_to_close() const override { return waits_to_close_; }

    void begin_closing() override {
        if (std::exchange(waits_to_close_, false)) closing_timer_.start_us(kReconnectUs);
    }

    void set_shut_out(bool is_shut_out) override {
        if (std::exchange(is_shut_out_, is_shut_out) == is_shut_out) return;
        pass_on_doubt();
        Dispatcher& dispatcher = keeper_->dispatcher();
        dispatcher.logger().write(is_shut_out ? LogLevel::kError : LogLevel::kInfo, dispatcher.wall_us(), "access",
                                  is_shut_out
                                      ? "Most voters refuse this node's keys, so it accepts no caller; if it has "
                                        "missed a key rotation, run `sandstore join --refresh-keys TOKEN`"
                                      : "The other members accept this node's keys again",
                                  {});
    }

 private:
    struct Step {
        std::string name;
        Json::Value request;
        Done done;  // Null: the root log has asked for the step, and not a command.
    };

    void on_call(const pb::AccessCall& call, Done done) {
        std::string ignored;
        const Json::Value request = parse_json(call.json(), &ignored).value_or(Json::Value());
        if (!request.isObject() || request["node"] != node_id_)
            return done(access_error(400, str_cat("the request is not for this node, ", node_id_)));
        if (steps_.size() >= kWaitingStepsMax)
            return done(access_error(409, "another step of a key rotation is running"));
        add_step({call.path().substr(call.path().find('/') + 1), request, std::move(done)});
    }

    void add_step(Step step) {
        steps_.push_back(std::move(step));
        if (!work_.valid()) begin_step();
    }

    void begin_step() {
        work_ = std::async(std::launch::async, &KeyFiles::take_step, &files_, steps_.front().name,
                           steps_.front().request, keeper_->dispatcher().wall_us());
        step_timer_.start_us(kRotationPollUs);
    }

    void collect_step() {
        if (work_.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
            return step_timer_.start_us(kRotationPollUs);
        const Step step = std::move(steps_.front());
        steps_.pop_front();
        pb::AccessReply reply;
        try {
            const KeyFiles::Outcome outcome = work_.get();
            adopt(step, outcome);
            reply = reply_with(outcome);
        } catch (const std::exception& why) {
            reply = access_error(409, why.what());
            if (!step.done) state_.set_problem(escape_invalid_utf8(why.what()));
        }
        if (!steps_.empty()) begin_step();
        follower_.on_keys_changed();
        if (step.done) step.done(std::move(reply));
    }

    void adopt(const Step& step, const KeyFiles::Outcome& outcome) {
        if (std::ranges::count(outcome.ring.cluster_key().accepted(0), keeper_->options().key.id(), &ClusterKey::id) ==
            0)
            throw std::runtime_error(
                "the cluster key's file no longer has the key that the node runs with; restore it");
        if (step.name == "check") return;
        if (outcome.ring.stage == KeyRing::Stage::kStable) state_.set_unconfirmed(false);
        state_.clear_problem();
        const std::vector<std::string> known_cas = ring_.obsolete_cas;  // Another node may have changed the file first.
        use_ring(outcome.ring);
        Dispatcher& dispatcher = keeper_->dispatcher();
        dispatcher.logger().write(LogLevel::kInfo, dispatcher.wall_us(), "access", "Took a step of a key rotation",
                                  {{"step", step.name}, {"key_id", outcome.ring.newest_id()}});
        if (!step.done) audit(step.name);
        if (step.name != "retire") return;
        for (const std::string& ca : outcome.withdrawn_cas.empty() ? known_cas : outcome.withdrawn_cas)
            keeper_->withdraw_ca(ca);
        last_to_close_ = transport_.last_inbound();
        state_.set_closing(true);
        waits_to_close_ = true;
        if (step.done) begin_closing();  // The command calls one node at a time.
    }

    void audit(const std::string& step) const {
        Guest node("", true);
        node.access_key = keeper_->options().key.root().id;
        node.route = "root log";
        node.subject = "rotation/" + step;
        keeper_->note(node, "rotation", pb::Status());
    }

    void describe(const KeyRing& ring) {
        state_.set_stage(node_stage_of(ring));
        state_.set_key_id(ring.newest_id());
        state_.set_attempt(ring.attempt);
    }

    void use_ring(const KeyRing& ring) {
        describe(ring);
        // Before the overlap, other members may still connect with the old key.
        keeper_->replace_key(state_.unconfirmed() && ring.is_overlapping ? ring.newest_key() : ring.cluster_key());
        pass_on_doubt();
        ring_ = ring;
    }

    void pass_on_doubt() {
        using Doubt = Gatekeeper::KeyDoubt;
        const Doubt unconfirmed =
            state_.stage() == pb::NodeKeyState::OVERLAP ? Doubt::kCertificates : Doubt::kRotatedKeys;
        keeper_->set_key_doubt(is_shut_out_ ? Doubt::kAll : state_.unconfirmed() ? unconfirmed : Doubt::kNone);
    }

    pb::AccessReply reply_with(const KeyFiles::Outcome& outcome) const {
        Json::Value json;
        json["stage"] = static_cast<int>(outcome.ring.stage);
        json["attempt"] = Json::UInt64{outcome.ring.attempt};
        json["key_id"] = outcome.ring.newest_id();
        json["file"] = outcome.mark;
        if (const std::string path = flag_value("tls_ca_key_file"); !path.empty())
            json["ca_key_file"] = std::filesystem::absolute(path).string();
        json["audit_webhook_uses_ca"] = flag_value("audit_webhook").starts_with("https://");
        json["closing"] = state_.closing();
        pb::AccessReply reply;
        reply.set_code(200);
        reply.set_json(json_line(json));
        return reply;
    }

    void close_next() {
        if (transport_.close_privileged_inbound(last_to_close_)) return closing_timer_.start_us(kReconnectUs);
        state_.set_closing(false);
        follower_.on_keys_changed();
    }

    const std::shared_ptr<Gatekeeper> keeper_;
    Transport& transport_;
    const std::string node_id_;
    const KeyFiles files_;
    KeyRing ring_;  // As of the last use_ring().
    pb::NodeKeyState state_;
    std::deque<Step> steps_;      // The first one is running.
    uint64_t last_to_close_ = 0;  // A connection's number.
    bool waits_to_close_ = false;
    bool is_shut_out_ = false;
    RotationFollower follower_;
    LoopTimer step_timer_;
    LoopTimer closing_timer_;
    std::future<KeyFiles::Outcome> work_;  // Its destructor waits for the thread, which uses files_.
};

}  // namespace

std::shared_ptr<void> start_rotation_service(const NodeDoors& node, std::function<std::string()> renew_certificate) {
    return node.keeper ? std::make_shared<RotationService>(node, std::move(renew_certificate)) : nullptr;
}

}  // namespace sandstore
