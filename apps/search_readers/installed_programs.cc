#include "apps/search_readers/installed_programs.h"

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <set>
#include <system_error>

#include "runtime/text.h"
#include "search/base/values.h"

namespace sandstore {
namespace {

// Debian keeps the models in share/tesseract-ocr/VERSION/tessdata, and other systems in share/tessdata.
std::set<std::string> tesseract_models(const std::filesystem::path& program) {
    const std::filesystem::path share = program.parent_path().parent_path() / "share";
    std::error_code error;
    std::vector<std::filesystem::path> folders = {share / "tessdata"};
    for (const auto& version : std::filesystem::directory_iterator(share / "tesseract-ocr", error))
        folders.push_back(version.path() / "tessdata");
    std::set<std::string> models;
    for (const std::filesystem::path& folder : folders) {
        for (const auto& file : std::filesystem::directory_iterator(folder, error)) {
            if (file.path().extension() == ".traineddata") models.insert(file.path().stem());
        }
    }
    return models;
}

}  // namespace

ReaderCommand installed_command(const std::string& name, std::vector<std::string> arguments) {
    const char* path = std::getenv("PATH");
    for (const std::string& folder : search::split_list(path != nullptr ? path : "/usr/local/bin:/usr/bin", ':')) {
        std::error_code error;
        const std::filesystem::path program = std::filesystem::canonical(std::filesystem::path(folder) / name, error);
        if (error || !folder.starts_with('/') || access(program.c_str(), X_OK) != 0) continue;
        arguments.insert(arguments.begin(), program);
        return arguments;
    }
    return {};
}

Tesseract Tesseract::find(const std::string& wanted) {
    Tesseract found = {installed_command("tesseract", {"-", "-"}), ""};
    if (found.recognize.empty() || wanted == "off") return {};
    std::set<std::string> models = tesseract_models(found.recognize[0]);
    const bool turns_pages = models.erase("osd") > 0;  // This model finds a page's orientation.
    std::vector<std::string> languages = search::split_list(wanted, '+');
    if (wanted.empty()) languages.assign(models.begin(), models.end());
    for (const std::string& language : languages) {
        if (models.contains(language)) str_append(&found.languages, found.languages.empty() ? "" : "+", language);
    }
    if (found.languages.empty()) return {};
    found.recognize.insert(found.recognize.end(), {"-l", found.languages, "--psm", turns_pages ? "1" : "3"});
    return found;
}

}  // namespace sandstore
