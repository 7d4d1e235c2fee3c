#include "runtime/text/log_text.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

TEST(LogText, every_form_of_a_credential_is_redacted) {
    const std::string secret(48, 'x');
    const std::pair<std::string, std::string> forms[] = {{"/b/k?X-Amz-Signature=", "&a=1"},
                                                         {"/b/k%3FX-AMZ-SIGNATURE%3d", " failed"},
                                                         {"/b/k%253FSignature%253D", ""},
                                                         {"X-Amz-Security-Token=", ""},
                                                         {"?a=1&WebIdentityToken=", "\""},
                                                         {"/blob?sv=1&sig=", ""},
                                                         {"/oauth_callback?code=", "&state=1"},
                                                         {"aws_secret_access_key=", ""},
                                                         {"https://ada:", "@host/path"},
                                                         {"https%3A%2F%2Fada%3A", "%40host%2Fa%40b"},
                                                         {"Authorization: Bearer ", ""},
                                                         {"Authorization: Basic ", ""},
                                                         {"/ASIA0123456789ABCDEF~", "/rest"},
                                                         {"/api/shared/", ""},
                                                         {"%2Fapi%2Fshared%2F", ""}};
    for (const auto& [before, after] : forms) {
        const std::string redacted = str_cat(before, "REDACTED", after);
        EXPECT_EQ(redact_secrets(str_cat(before, secret, after)), redacted);
        EXPECT_EQ(redact_secrets(redacted), redacted);
    }
    EXPECT_EQ(redact_secrets("a eyJhbGciOiJFUzI1NiJ9.eyJzdWIiOiIxIn0.c2ln b"), "a REDACTED b");
    EXPECT_EQ(redact_secrets("?password=a&token=b/c"), "?password=REDACTED&token=REDACTED");
}

TEST(LogText, ordinary_names_stay_readable) {
    for (const char* text : {"", "=", "%3d", "/lake/token=eur/day=2027-01-05/part-00000.parquet", "/api/shared/util.js",
                             "/zip_code=1234567890123456789", "http://host:9000/a@b", "Basic Accounting-Principles.pdf",
                             "send Authorization: Bearer KEY:SECRET", "ASIA0123456789ABCDEF", "/ASIA/eyJ.txt"})
        EXPECT_EQ(redact_secrets(text), text);
}

TEST(LogText, direction_characters_are_escaped_and_letters_are_not) {
    EXPECT_EQ(one_line("a\xe2\x80\x8f"
                       "b\xd8\x9c"
                       "c\xe2\x80\xa8"),
              R"(a\u200fb\u061cc\u2028)");
    for (const char* text : {"\xd7\xa9\xd7\x9c", "\xe2\x80\x93", "\xe2\x80\x8d", "\xe2\x80"})
        EXPECT_EQ(one_line(text), text);
}

}  // namespace
}  // namespace sandstore
