#include "apps/config/config_file.h"

#include <gflags/gflags.h>
#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/exceptions.h>
#include <yaml-cpp/parser.h>

#include <algorithm>
#include <array>
#include <sstream>

#include "runtime/input_text.h"
#include "runtime/text.h"

DEFINE_string(config, "",
              "the node's YAML configuration file, with flag names as keys; the command line and the environment "
              "override it");

namespace sandstore {

namespace {

constexpr size_t kConfigFileBytesMax = 1 << 20;

constexpr std::array<std::string_view, 8> kCommaSeparatedFlags = {
    "chunk_dirs", "etcd_endpoints", "http_hosts", "masters", "peers", "racks", "roles", "zones"};

// Takes the parser's events, so that no document tree is built and aliases are never expanded. Throws YAML::Exception.
class SettingsCollector : public YAML::EventHandler {
 public:
    explicit SettingsCollector(std::vector<FileSetting>* settings) : settings_(*settings) {}

    void OnDocumentStart(const YAML::Mark& mark) override {
        if (++documents_ > 1) throw YAML::Exception(mark, "expected one YAML document, but another starts here");
    }
    void OnDocumentEnd() override {}

    void OnMapStart(const YAML::Mark& mark, const std::string&, YAML::anchor_t, YAML::EmitterStyle::value) override {
        if (expected_ != Expected::kMapping) refuse(mark, "a nested mapping");
        expected_ = Expected::kKey;
    }
    void OnMapEnd() override {}

    void OnSequenceStart(const YAML::Mark& mark, const std::string&, YAML::anchor_t,
                         YAML::EmitterStyle::value) override {
        if (expected_ != Expected::kValue) refuse(mark, "a list");
        std::string flag = settings_.back().key;
        std::ranges::replace(flag, '-', '_');
        settings_.back().is_unwanted_list = std::ranges::count(kCommaSeparatedFlags, flag) == 0;
        expected_ = Expected::kItem;
    }
    void OnSequenceEnd() override { expected_ = Expected::kKey; }

    void OnScalar(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t, const std::string& text) override {
        // A tag such as !env would ask for a substitution that does not happen.
        if (tag != "?" && tag != "!" && tag != "tag:yaml.org,2002:str") refuse(mark, str_cat("the tag ", tag));
        if (expected_ == Expected::kMapping) refuse(mark, "plain text");
        if (expected_ == Expected::kKey) {
            settings_.push_back({.key = text, .line = mark.line + 1});
            expected_ = Expected::kValue;
            return;
        }
        std::string& value = settings_.back().value;
        str_append(&value, value.empty() ? "" : ",", text);
        if (expected_ == Expected::kValue) expected_ = Expected::kKey;
    }

    // A value that a template left out must not switch a protection off, so only an empty document may be null.
    void OnNull(const YAML::Mark& mark, YAML::anchor_t) override {
        if (expected_ != Expected::kMapping) refuse(mark, "nothing");
    }
    void OnAlias(const YAML::Mark& mark, YAML::anchor_t) override { refuse(mark, "an alias"); }

 private:
    enum class Expected { kMapping, kKey, kValue, kItem };

    [[noreturn]] void refuse(YAML::Mark mark, std::string_view found) const {
        if (expected_ == Expected::kMapping || expected_ == Expected::kKey) {
            throw YAML::Exception(mark, str_cat("expected \"flag: value\", but found ", found));
        }
        mark.line = settings_.back().line - 1;  // The parser places a missing value at the next token.
        throw YAML::Exception(mark, str_cat("expected a value for ", settings_.back().key, ", but found ", found));
    }

    std::vector<FileSetting>& settings_;
    Expected expected_ = Expected::kMapping;
    int documents_ = 0;
};

}  // namespace

std::string read_config_file(const std::string& path, std::vector<FileSetting>* settings) {
    std::string error;
    const std::optional<std::string> text = read_text_file(path, kConfigFileBytesMax, &error);
    if (!text) return str_cat("cannot read ", path, " for ", flag_with_source("config"), ": ", error);
    if (text->size() > kConfigFileBytesMax) return str_cat(path, ": a configuration file may have at most 1 MiB");
    // The parser would guess the encoding again, and treats a control character as the end of the input.
    const auto control =
        std::ranges::find_if(*text, [](unsigned char c) { return c < ' ' && c != '\t' && c != '\n' && c != '\r'; });
    if (control != text->end()) {
        return str_cat(path, ":", std::count(text->begin(), control, '\n') + 1, ": unexpected control character");
    }
    std::istringstream input(*text);
    SettingsCollector collector(settings);
    try {
        YAML::Parser parser(input);
        while (parser.HandleNextDocument(collector)) continue;
    } catch (const YAML::Exception& problem) {
        return str_cat(path, ":", std::max(problem.mark.line + 1, 1), ": ", problem.msg);
    }
    return "";
}

}  // namespace sandstore
