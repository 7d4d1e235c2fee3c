#include "apps/s3/aws_profile.h"

#include "runtime/flags.h"
#include "runtime/input_text.h"
#include "runtime/text.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kAwsFileBytesMax = size_t{4} << 20;

void read_profile_section(const std::string& path, std::string_view name, AwsProfile* profile) {
    std::string error;
    const std::string text = read_text_file(path, kAwsFileBytesMax, &error).value_or("");
    bool is_inside = false;
    size_t parent_indent = SIZE_MAX;  // Lines that are indented below "NAME =" are the settings of one service.
    for (std::string_view rest = text; !rest.empty();) {
        const std::string_view whole = take_until(&rest, "\n");
        std::string_view line = trimmed(whole);
        if (line.empty() || line.starts_with('#') || line.starts_with(';')) continue;
        if (line.starts_with('[')) {
            std::string_view section = trimmed(line.substr(1, line.find(']') - 1));
            if (section.starts_with("profile ")) take_until(&section, " ");
            is_inside = trimmed(section, " \t\"") == name;
            parent_indent = SIZE_MAX;
        } else if (const size_t indent = whole.find_first_not_of(" \t"); is_inside && indent <= parent_indent) {
            const std::string key(trimmed(take_until(&line, "=")));
            (*profile)[key] = trimmed(line);
            parent_indent = line.empty() ? indent : SIZE_MAX;
        }
    }
}

}  // namespace

AwsProfile read_aws_profile() {
    Environment aws = process_environment();
    const auto variable_or = [&aws](const char* name, const std::string& otherwise) {
        return aws[name].empty() ? otherwise : aws[name];
    };
    const std::string name = variable_or("AWS_PROFILE", "default");
    AwsProfile profile;
    read_profile_section(variable_or("AWS_CONFIG_FILE", aws["HOME"] + "/.aws/config"), name, &profile);
    read_profile_section(variable_or("AWS_SHARED_CREDENTIALS_FILE", aws["HOME"] + "/.aws/credentials"), name, &profile);
    return profile;
}

}  // namespace sandstore::s3
