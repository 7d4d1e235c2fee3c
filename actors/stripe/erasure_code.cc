#include "actors/stripe/erasure_code.h"

#include <isa-l/erasure_code.h>

#include <algorithm>

#include "runtime/block_crcs.h"
#include "runtime/check.h"

namespace sandstore {

namespace {

using Matrix = std::vector<unsigned char>;  // Row by row.

// A row for each part: how it is made of those with data. Any `data` rows can be inverted.
Matrix generator(uint32_t data, uint32_t parts) {
    Matrix matrix(static_cast<size_t>(parts) * data);
    gf_gen_cauchy1_matrix(matrix.data(), static_cast<int>(parts), static_cast<int>(data));
    return matrix;
}

// isa-l takes pointers to what it only reads.
std::vector<unsigned char*> pointers_to(const std::vector<std::string_view>& parts) {
    std::vector<unsigned char*> pointers;
    for (const std::string_view part : parts) {
        SANDSTORE_CHECK(part.size() == parts.front().size(), "parts of different lengths");
        pointers.push_back(reinterpret_cast<unsigned char*>(const_cast<char*>(part.data())));
    }
    return pointers;
}

std::vector<std::string> combine(const std::vector<std::string_view>& parts, Matrix rows) {
    const size_t count = rows.size() / parts.size();
    std::vector<std::string> made(count, std::string(parts.front().size(), '\0'));
    std::vector<unsigned char*> from = pointers_to(parts);
    std::vector<unsigned char*> to;
    for (std::string& part : made) to.push_back(reinterpret_cast<unsigned char*>(part.data()));
    Matrix tables(32 * rows.size());
    ec_init_tables(static_cast<int>(parts.size()), static_cast<int>(count), rows.data(), tables.data());
    ec_encode_data(static_cast<int>(parts.front().size()), static_cast<int>(parts.size()), static_cast<int>(count),
                   tables.data(), from.data(), to.data());
    return made;
}

}  // namespace

std::vector<std::string> parity_of(const std::vector<std::string_view>& data, uint32_t parity) {
    const auto parts = static_cast<uint32_t>(data.size());
    Matrix all = generator(parts, parts + parity);
    return combine(data, Matrix(all.begin() + static_cast<ptrdiff_t>(size_t{parts} * parts), all.end()));
}

std::vector<Payload> fragments_of(const Payload& bytes, uint32_t data, uint32_t parity) {
    const size_t length = (bytes.size() + data - 1) / data;
    Payload padded = bytes;
    if (length * data > bytes.size()) padded.append(Payload(std::string(length * data - bytes.size(), '\0')));
    std::vector<Payload> fragments;
    fragments.reserve(data + parity);
    for (uint32_t i = 0; i < data; ++i) fragments.push_back(padded.slice(i * length, length));
    Matrix all = generator(data, data + parity);
    Matrix tables(size_t{32} * data * parity);
    ec_init_tables(static_cast<int>(data), static_cast<int>(parity), all.data() + size_t{data} * data, tables.data());
    std::vector<ChecksummedBuffer> made;
    for (uint32_t i = 0; i < parity; ++i) made.emplace_back(length);
    // Each step takes a run that is contiguous in all fragments, so that none of them is copied.
    std::vector<std::string_view> unread(data);
    std::vector<size_t> next_piece(data);
    std::vector<unsigned char*> from(data);
    std::vector<unsigned char*> to(parity);
    for (size_t done = 0, run = 0; done < length; done += run) {
        run = kCrcBlockBytes;
        for (uint32_t i = 0; i < data; ++i) {
            if (unread[i].empty()) unread[i] = fragments[i].pieces()[next_piece[i]++].bytes;
            from[i] = reinterpret_cast<unsigned char*>(const_cast<char*>(unread[i].data()));
            run = std::min(run, unread[i].size());
        }
        for (uint32_t i = 0; i < parity; ++i) to[i] = reinterpret_cast<unsigned char*>(made[i].space().data());
        ec_encode_data(static_cast<int>(run), static_cast<int>(data), static_cast<int>(parity), tables.data(),
                       from.data(), to.data());
        for (std::string_view& rest : unread) rest.remove_prefix(run);
        for (ChecksummedBuffer& fragment : made) fragment.note_filled(run);
    }
    for (ChecksummedBuffer& fragment : made) fragments.push_back(fragment.take());
    return fragments;
}

std::string rebuild_part(uint32_t part, uint32_t data, uint32_t parts,
                         const std::map<uint32_t, std::string_view>& known) {
    SANDSTORE_CHECK(known.size() == data && part < parts && known.rbegin()->first < parts, "part=", part);
    const Matrix all = generator(data, parts);
    const auto row_of = [&](uint32_t which) { return all.begin() + static_cast<ptrdiff_t>(size_t{which} * data); };
    Matrix known_rows;
    std::vector<std::string_view> from;
    for (const auto& [which, bytes] : known) {
        known_rows.insert(known_rows.end(), row_of(which), row_of(which) + data);
        from.push_back(bytes);
    }
    Matrix inverse(known_rows.size());  // How the data is made of what is known.
    const int error = gf_invert_matrix(known_rows.data(), inverse.data(), static_cast<int>(data));
    SANDSTORE_CHECK(error == 0, "the parts known do not determine the others");
    Matrix row(data);
    for (uint32_t column = 0; column < data; ++column) {
        for (uint32_t i = 0; i < data; ++i) row[column] ^= gf_mul(row_of(part)[i], inverse[i * data + column]);
    }
    return std::move(combine(from, std::move(row)).front());
}

}  // namespace sandstore
