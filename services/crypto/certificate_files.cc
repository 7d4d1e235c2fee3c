// The files of certificates.h.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "runtime/input_text.h"
#include "runtime/text.h"
#include "services/crypto/certificates.h"

namespace sandstore {

namespace {

// Stands under a name that nobody looks for until it is whole, and then takes its own, unless that is taken.
class NewFile {
 public:
    explicit NewFile(std::string path) : path_(std::move(path)), temporary_(str_cat(path_, ".XXXXXX")) {}
    ~NewFile() {
        if (written_) ::unlink(temporary_.c_str());
    }
    NewFile(const NewFile&) = delete;
    NewFile& operator=(const NewFile&) = delete;

    // Both give 0 or an errno.
    int write(std::string_view bytes, mode_t mode) {
        const int descriptor = ::mkostemp(temporary_.data(), O_CLOEXEC);  // For its owner alone.
        if (descriptor < 0) return errno;
        written_ = true;
        int error = 0;
        while (error == 0 && !bytes.empty()) {
            const ssize_t count = ::write(descriptor, bytes.data(), bytes.size());
            if (count < 0 && errno != EINTR) error = errno;
            if (count > 0) bytes.remove_prefix(static_cast<size_t>(count));
        }
        if (error == 0 && (::fchmod(descriptor, mode) != 0 || ::fsync(descriptor) != 0)) error = errno;
        ::close(descriptor);
        return error;
    }
    int take_name() { return ::link(temporary_.c_str(), path_.c_str()) == 0 ? 0 : errno; }
    int replace() {
        if (::rename(temporary_.c_str(), path_.c_str()) != 0) return errno;
        written_ = false;
        return 0;
    }
    void give_name_back() { ::unlink(path_.c_str()); }

 private:
    std::string path_;
    std::string temporary_;
    bool written_ = false;
};

int sync_directory(const std::string& prefix) {
    const size_t slash = prefix.rfind('/');
    const std::string directory = slash == std::string::npos ? "." : prefix.substr(0, slash + 1);
    const int descriptor = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (descriptor < 0) return errno;
    const int error = ::fsync(descriptor) == 0 ? 0 : errno;
    ::close(descriptor);
    return error;
}

std::string cannot_write(const std::string& path, int error) {
    if (error == EEXIST) return str_cat(path, " already exists and will not be overwritten: move it away first");
    return str_cat("cannot write ", path, ": ", strerror(error));
}

bool read_file(const std::string& path, std::string* text, std::string* error) {
    const std::optional<std::string> pem = read_pem_file(path, error);
    *text = pem.value_or("");
    if (!pem) *error = str_cat("cannot read ", path, ": ", *error);
    return pem.has_value();
}

}  // namespace

std::string write_certificate(const std::string& prefix, const Certificate& certificate) {
    const std::string certificate_path = str_cat(prefix, ".crt");
    const std::string key_path = str_cat(prefix, ".key");
    NewFile certificate_file(certificate_path);
    NewFile key_file(key_path);
    if (const int error = key_file.write(certificate.key, 0600); error != 0) return cannot_write(key_path, error);
    if (const int error = certificate_file.write(certificate.certificate, 0644); error != 0) {
        return cannot_write(certificate_path, error);
    }
    if (const int error = key_file.take_name(); error != 0) return cannot_write(key_path, error);
    if (const int error = certificate_file.take_name(); error != 0) {
        key_file.give_name_back();
        return cannot_write(certificate_path, error);
    }
    if (const int error = sync_directory(prefix); error != 0) return cannot_write(certificate_path, error);
    return "";
}

std::string write_secret_file(const std::string& path, std::string_view text) {
    NewFile file(path);
    int error = file.write(text, 0600);
    if (error == 0) error = file.take_name();
    if (error == 0) error = sync_directory(path);
    return error == 0 ? "" : cannot_write(path, error);
}

std::string replace_file(const std::string& path, std::string_view text, mode_t mode) {
    NewFile file(path);
    int error = file.write(text, mode);
    if (error == 0) error = file.replace();
    if (error == 0) error = sync_directory(path);
    return error == 0 ? "" : cannot_write(path, error);
}

std::optional<Certificate> read_certificate(const std::string& prefix, std::string* error) {
    Certificate certificate;
    if (!read_file(str_cat(prefix, ".crt"), &certificate.certificate, error)) return std::nullopt;
    if (!read_file(str_cat(prefix, ".key"), &certificate.key, error)) return std::nullopt;
    return certificate;
}

}  // namespace sandstore
