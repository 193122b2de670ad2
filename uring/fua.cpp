// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <string>

#include <sys/stat.h>

#include <promtact/base/host/block_folder.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/uring/fua.hpp>

namespace promtact::uring {

bool lacks_fua(const std::filesystem::path& directory) {
    struct stat status {};
    if (::stat(directory.c_str(), &status) != 0) return false;
    const auto device = block_folder(device_number(status.st_dev));
    if (!device) return false;
    for (const char* name : {"queue/fua", "../queue/fua"}) { // a disk, a partition
        if (const auto text = read_text_file(*device / name, Bytes{1U << 16}))
            return *text == "0\n";
    }
    return false;
}

} // namespace promtact::uring
