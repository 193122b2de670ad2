// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The conformance suite on a device of our own: custom_suite <empty directory>. Each property gets
// a file of its own in it.
#include <cstdio>
#include <string>

#include <promtact/wal/testing/device_suite.hpp>

#include "append_file.hpp"

namespace {

namespace suite = promtact::wal_testing;

class FilePlace final : public suite::DevicePlace {
  public:
    FilePlace(std::string directory, int number)
        : directory_(std::move(directory)), name_("device-" + std::to_string(number)) {}
    ~FilePlace() override { static_cast<void>(::unlink((directory_ + "/" + name_).c_str()) == 0); }
    promtact::Result<std::unique_ptr<promtact::wal::Device>> open() override {
        return AppendFile::open(directory_, name_);
    }
    void end(std::unique_ptr<promtact::wal::Device> device, suite::End how) override {
        // open() makes no other.
        if (how == suite::End::crashed) static_cast<AppendFile&>(*device).crash();
        device.reset();
    }
    [[nodiscard]] bool models_crashes() const override { return true; }
    [[nodiscard]] bool outlives_processes() const override { return true; }

  private:
    std::string directory_;
    std::string name_;
};

} // namespace

int main(int argc, char** argv) {
    if (argc != 2) {
        std::fputs("usage: custom_suite <empty directory>\n", stderr);
        return 2;
    }
    int places = 0;
    const suite::DevicePlaceFactory factory = [&]() -> std::unique_ptr<suite::DevicePlace> {
        return std::make_unique<FilePlace>(argv[1], ++places);
    };
    return suite::run_device_suite(suite::device_suite(factory));
}
