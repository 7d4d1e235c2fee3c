#include "apps/minio/mc_event.h"

#include <cstdio>

#include "apps/minio/mc_setup.h"

namespace sandstore {

void mc_event(std::vector<std::string> words, bool may_exist,
              const std::function<s3::BucketCall(const std::string&)>& open) {
    const bool is_forced = std::erase(words, "--force") > 0;
    const std::string action = words.size() > 1 ? words[1] : "";
    if ((action == "ls" || action == "list") && words.size() == 3) return s3::print_event_rules(open(words[2]));
    if ((action == "rm" || action == "remove") && (words.size() == 4 || (words.size() == 3 && is_forced)))
        return s3::remove_event_rules(open(words[2]), words.size() == 4 ? words[3] : "");
    s3::EventRule rule{"", s3::event_names(take_mc_option(&words, "--event", "put,delete,get")),
                       take_mc_option(&words, "--prefix", ""), take_mc_option(&words, "--suffix", "")};
    if (action != "add" || words.size() != 4) {
        throw std::invalid_argument(
            "expected `event add ALIAS/BUCKET ARN [--event LIST] [--prefix TEXT] [--suffix TEXT]`, "
            "`event ls ALIAS/BUCKET` or `event rm ALIAS/BUCKET ARN|--force`");
    }
    rule.arn = words[3];
    if (!s3::add_event_rule(open(words[2]), rule) && !may_exist)
        throw std::runtime_error("the bucket has this rule already; use --ignore-existing to accept that");
    std::puts(("Successfully added " + rule.arn).c_str());
}

}  // namespace sandstore
