// How a call of the blocking client ended: a status, and a value when it is OK.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "messages/common.pb.h"
#include "runtime/check.h"

namespace sandstore {

// The usual text of a code: "No such file or directory"; "out of time" for Sandstore's own.
std::string text_of(pb::StatusCode code);

// The message of an error that this machine's files gave, not the cluster. Test for the reason LOCAL_FILE.
inline constexpr std::string_view kOnThisMachine = "on this machine";

// How the message of a failed change begins where it is known that nothing came of it, and where it is not.
// Test ClientStatus::changed_nothing.
inline constexpr std::string_view kNothingChanged = "nothing was changed: ";
inline constexpr std::string_view kUploadGivenUp =
    "the upload expired because the cluster heard nothing from the client for a minute; restart the upload";
inline constexpr std::string_view kOutcomeUnknown = "the outcome is unknown: ";

struct [[nodiscard]] ClientStatus {
    pb::StatusCode code = pb::STATUS_OK;
    std::string message;  // What the server or the client said beyond the code; may be empty.
    pb::Status::Reason reason = pb::Status::NO_REASON;  // Servers of earlier releases send none.
    bool changed_nothing = false;  // The failed change is known to have had no effect. False: it is not known.

    ClientStatus() = default;
    explicit ClientStatus(pb::StatusCode status_code, std::string what = {})
        : code(status_code), message(std::move(what)) {}
    explicit ClientStatus(const pb::Status& status)
        : code(status.code()),
          message(status.message()),
          reason(status.reason()),
          changed_nothing(status.changed_nothing()) {}
    static ClientStatus of_local_file(int error);  // Has the reason LOCAL_FILE, and `error`, an errno, as its code.

    bool ok() const { return code == pb::STATUS_OK; }
    // For a person: the code's text, and the message where it says more.
    std::string text() const;
    // Whether the failure has this cause, also if the server runs an earlier release.
    bool has_reason(pb::Status::Reason wanted) const;
    bool is_of_a_given_up_upload() const;  // Of write_file(): it may be begun again.

    // `auto [code, message] = status` binds these two fields, whatever others there are.
    template <size_t kIndex>
    auto& get() {
        return std::get<kIndex>(std::tie(code, message));
    }
    template <size_t kIndex>
    const auto& get() const {
        return std::get<kIndex>(std::tie(code, message));
    }
};

template <typename Value>
class [[nodiscard]] Result {
 public:
    Result(Value value) : value_(std::move(value)) {}
    Result(ClientStatus status) : status_(std::move(status)) {}

    bool ok() const { return status_.ok(); }
    const ClientStatus& status() const { return status_; }
    pb::StatusCode code() const { return status_.code; }
    std::string text() const { return status_.text(); }
    const Value& value() const {
        SANDSTORE_CHECK(ok(), "accessed the value of a failed call: ", status_.text());
        return value_;
    }
    const Value& operator*() const { return value(); }
    const Value* operator->() const { return &value(); }
    Value take() && {
        SANDSTORE_CHECK(ok(), "accessed the value of a failed call: ", status_.text());
        return std::move(value_);
    }

 private:
    ClientStatus status_;
    Value value_{};
};

}  // namespace sandstore

template <>
struct std::tuple_size<sandstore::ClientStatus> : std::integral_constant<size_t, 2> {};
template <size_t kIndex>
struct std::tuple_element<kIndex, sandstore::ClientStatus>
    : std::tuple_element<kIndex, std::tuple<sandstore::pb::StatusCode, std::string>> {};
