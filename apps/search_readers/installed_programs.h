// Finds the other programs that read documents.
#pragma once

#include <string>
#include <vector>

namespace sandstore {

using ReaderCommand = std::vector<std::string>;  // An absolute path and its arguments. Empty: it is not installed.

ReaderCommand installed_command(const std::string& name, std::vector<std::string> arguments);  // Searches PATH.

// Tesseract, which prints the text of the image on its standard input.
struct Tesseract {
    // `wanted` has languages, as in "eng+deu". Empty stands for all that are installed, and "off" for none.
    // Those that are not installed are left out. Without any, `recognize` is empty.
    static Tesseract find(const std::string& wanted);

    ReaderCommand recognize;
    std::string languages;
};

}  // namespace sandstore
