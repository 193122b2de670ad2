// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <set>

#include <sys/utsname.h>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/sha256.hpp>
#include <promtact/base/text.hpp>

#include "root_image_internal.hpp"
#include "root_path_internal.hpp"

namespace promtact::sandbox {
namespace oci {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view algorithm = "sha256:";
constexpr int index_depth_max = 4;

Error malformed(std::string why) {
    return {Errc::format, 0, std::move(why)};
}

// A member that is missing reads as empty. The formats allow members that we do not know.
const JsonValue& member(const JsonValue& object, std::string_view name) {
    static const JsonValue missing;
    const JsonValue* found = object.find(name);
    return found != nullptr ? *found : missing;
}

std::vector<std::string> texts(const JsonValue& list) {
    std::vector<std::string> all(list.children.size());
    std::ranges::transform(list.children, all.begin(), &JsonValue::text);
    return all;
}

// The first word is "NONE", "CMD" or "CMD-SHELL".
std::vector<std::string>
health_check_of(const JsonValue& config, const std::vector<std::string>& shell) {
    std::vector<std::string> words = texts(member(member(config, "Healthcheck"), "Test"));
    if (words.size() < 2) return {};
    const bool in_shell = words[0] == "CMD-SHELL";
    words.erase(words.begin());
    if (in_shell) words.insert(words.begin(), shell.begin(), shell.end());
    return words;
}

std::string host_platform() {
    const std::map<std::string, std::string> go_names{
        {"x86_64", "amd64"}, {"aarch64", "arm64"}, {"i686", "386"}, {"loongarch64", "loong64"}};
    utsname host{};
    ::uname(&host);
    return "linux/" + (go_names.contains(host.machine) ? go_names.at(host.machine) : host.machine);
}

std::string platform_of(const JsonValue& value) {
    return member(value, "os").text + "/" + member(value, "architecture").text;
}

Result<ImageBlob> blob_of(const JsonValue& descriptor) {
    const std::string& digest = member(descriptor, "digest").text;
    if (!digest.starts_with(algorithm) || !parse_sha256(digest.substr(algorithm.size())))
        return malformed("\"" + digest + "\" is not a SHA-256 digest");
    return ImageBlob{"blobs/sha256/" + digest.substr(algorithm.size()), digest};
}

// Docker names a configuration by its digest, and a layer too if it is among the blobs.
ImageBlob docker_blob(const std::string& file, bool layer) {
    const std::string stem = fs::path(file).stem();
    const bool named = parse_sha256(stem) && (!layer || file.starts_with("blobs/"));
    return {file, named ? std::string(algorithm) + stem : ""};
}

Result<UniqueFd> open_verified(const fs::path& layout, const ImageBlob& blob) {
    const UniqueFd top(::open(layout.c_str(), O_PATH | O_CLOEXEC));
    UniqueFd fd = open_confined(top.get(), blob.file, O_PATH, RESOLVE_BENEATH);
    if (!fd && errno == EXDEV) return malformed("\"" + blob.file + "\" escapes the image");
    if (!fd || file_kind(descriptor_path(fd)) != FileKind::regular)
        return malformed("the image lacks " + blob.file);
    if (blob.digest.empty()) return fd;
    PROMTACT_TRY_ASSIGN(const Sha256Digest digest, sha256_file(descriptor_path(fd)));
    if (std::string(algorithm) + to_hex(digest) == blob.digest) return fd;
    return malformed(blob.file + " is damaged: its digest is sha256:" + to_hex(digest));
}

class Finder {
  public:
    explicit Finder(fs::path layout) : layout_(std::move(layout)) {}

    Result<void> read_docker_manifest() {
        PROMTACT_TRY_ASSIGN(const JsonValue list, json({"manifest.json"}));
        if (list.kind != JsonKind::array)
            return malformed("manifest.json is not the list that `docker save` writes");
        for (const JsonValue& one : list.children) {
            Image image{.names = texts(member(one, "RepoTags"))};
            for (const std::string& file : texts(member(one, "Layers")))
                image.layers.push_back(docker_blob(file, true));
            PROMTACT_TRY(add(std::move(image), docker_blob(member(one, "Config").text, false)));
        }
        return {};
    }

    Result<void> read_oci_index() {
        PROMTACT_TRY_ASSIGN(const JsonValue index, json({"index.json"}));
        for (const JsonValue& descriptor : member(index, "manifests").children) {
            std::vector<std::string> names;
            for (const char* key :
                 {"io.containerd.image.name", "org.opencontainers.image.ref.name"}) {
                const std::string& name = member(member(descriptor, "annotations"), key).text;
                if (!name.empty()) names.push_back(name);
            }
            PROMTACT_TRY(follow(descriptor, names, 0));
        }
        return {};
    }

    std::vector<Image> images{};       // for this machine
    std::set<std::string> platforms{}; // of the others

  private:
    Result<std::string> text(const ImageBlob& blob) const {
        PROMTACT_TRY_ASSIGN(const UniqueFd fd, open_verified(layout_, blob));
        Result<std::string> all = read_text_file(descriptor_path(fd), Bytes{16U << 20});
        if (!all) return malformed(blob.file + " is unreadable, or larger than 16 MiB");
        return all;
    }
    Result<JsonValue> json(const ImageBlob& blob) const {
        PROMTACT_TRY_ASSIGN(const std::string all, text(blob));
        return read_json(all, blob.file);
    }

    bool runs_here(const JsonValue& platform) {
        if (platform_of(platform) == host_platform()) return true;
        platforms.insert(platform_of(platform));
        return false;
    }

    // These return whether they have found an image.
    Result<bool> add(Image image, const ImageBlob& configuration) {
        PROMTACT_TRY_ASSIGN(const std::string all, text(configuration));
        PROMTACT_TRY_ASSIGN(const JsonValue fields, read_json(all, configuration.file));
        if (!runs_here(fields)) return false;
        image.id = to_hex(sha256(all));
        image.configuration = all;
        image.diff_ids = texts(member(member(fields, "rootfs"), "diff_ids"));
        if (image.diff_ids.size() != image.layers.size())
            return malformed(configuration.file + " and its manifest list different layers");
        images.push_back(std::move(image));
        return true;
    }

    Result<bool>
    follow(const JsonValue& descriptor, const std::vector<std::string>& names, int depth) {
        // An archive may lack the blobs of other platforms.
        if (const JsonValue* platform = descriptor.find("platform");
            platform && !runs_here(*platform))
            return false;
        if (depth > index_depth_max) return malformed("its indexes are nested too deeply");
        PROMTACT_TRY_ASSIGN(const ImageBlob blob, blob_of(descriptor));
        PROMTACT_TRY_ASSIGN(const JsonValue manifest, json(blob));
        if (const JsonValue* list = manifest.find("manifests")) {
            for (const JsonValue& one : list->children) {
                PROMTACT_TRY_ASSIGN(const bool found, follow(one, names, depth + 1));
                if (found) return true; // the specification asks for the first match
            }
            return false;
        }
        Image image{.names = names};
        for (const JsonValue& layer : member(manifest, "layers").children) {
            PROMTACT_TRY_ASSIGN(image.layers.emplace_back(), blob_of(layer));
        }
        PROMTACT_TRY_ASSIGN(const ImageBlob configuration, blob_of(member(manifest, "config")));
        return add(std::move(image), configuration);
    }

    fs::path layout_;
};

// "3.5" and "etcd:3.5" both name "quay.io/coreos/etcd:3.5".
bool has_tag(const Image& image, const std::string& tag) {
    return tag.empty() || std::ranges::any_of(image.names, [&tag](const std::string& name) {
               return name == tag || name.ends_with(":" + tag) || name.ends_with("/" + tag);
           });
}

} // namespace
} // namespace oci

Result<Root> read_configuration(std::string_view json) {
    PROMTACT_TRY_ASSIGN(const JsonValue all, read_json(json, "the image's configuration"));
    const JsonValue& fields = oci::member(all, "config");
    ImageDefaults image{
        .entry_point = oci::texts(oci::member(fields, "Entrypoint")),
        .arguments = oci::texts(oci::member(fields, "Cmd")),
        .user = oci::member(fields, "User").text,
        .working_directory = "/" / cleaned(oci::member(fields, "WorkingDir").text),
        .stop_signal = oci::member(fields, "StopSignal").text};
    if (auto shell = oci::texts(oci::member(fields, "Shell")); !shell.empty())
        image.shell = std::move(shell);
    image.health_check = oci::health_check_of(fields, image.shell);
    // ENTRYPOINT [""] removes that of the base image.
    if (image.entry_point.size() == 1 && image.entry_point[0].empty()) image.entry_point.clear();
    for (const JsonValue& volume : oci::member(fields, "Volumes").children)
        image.volumes.push_back(volume.name);
    return Root{.environment = oci::texts(oci::member(fields, "Env")), .image = std::move(image)};
}

std::vector<std::string> ImageDefaults::command(const std::vector<std::string>& given) const {
    std::vector<std::string> words = entry_point;
    if (given.empty() || (words.empty() && given[0].starts_with('-'))) {
        words.insert(words.end(), arguments.begin(), arguments.end());
        if (words.empty()) return {};
    }
    words.insert(words.end(), given.begin(), given.end());
    if (words[0].find('/') != std::string::npos) words[0] = working_directory / words[0];
    return words;
}

bool is_image_layout(const std::filesystem::path& directory) {
    const auto has = [&](const char* name) {
        return file_kind(directory / name) != FileKind::absent;
    };
    return has("oci-layout") || (has("manifest.json") && !has("usr") && !has("bin") && !has("etc"));
}

Result<Image> select_image(const std::filesystem::path& layout, const std::string& tag) {
    oci::Finder finder(layout);
    // Docker 25 and later write both, and their index can be empty.
    const bool docker = file_kind(layout / "manifest.json") != FileKind::absent;
    if (docker) PROMTACT_TRY(finder.read_docker_manifest());
    if (!docker || (finder.images.empty() && file_kind(layout / "index.json") != FileKind::absent))
        PROMTACT_TRY(finder.read_oci_index());
    if (finder.images.empty()) {
        const std::set<std::string>& others = finder.platforms;
        return oci::malformed(
            "it has no image for " + oci::host_platform() +
            (others.empty() ? "" : ", only for " + strings::joined(others, ", ")));
    }
    std::map<std::string, const Image*> matching;
    std::vector<std::string> names;
    // "redis:7" is not ambiguous beside "bitnami/redis:7".
    const auto has_name = [&tag](const Image& image) {
        return std::ranges::count(image.names, tag) > 0 ||
               std::ranges::count(image.names, "docker.io/library/" + tag) > 0;
    };
    const bool exact = std::ranges::any_of(finder.images, has_name);
    for (const Image& image : finder.images) {
        if (exact ? has_name(image) : oci::has_tag(image, tag)) matching.emplace(image.id, &image);
        names.push_back(image.names.empty() ? "one without a tag" : image.names.front());
    }
    if (matching.size() == 1) return *matching.begin()->second;
    const std::string problem = matching.empty() ? "no image has the tag \"" + tag + "\""
                                                 : "it has several images; add :TAG to its path";
    return oci::malformed(problem + " (there are: " + strings::joined(names, ", ") + ")");
}

Result<void> unpack_image(
    const std::filesystem::path& layout, const Image& image,
    const std::filesystem::path& directory) {
    PROMTACT_ASSERT(image.layers.size() == image.diff_ids.size());
    for (std::size_t i = 0; i < image.layers.size(); ++i) {
        PROMTACT_TRY_ASSIGN(const UniqueFd layer, oci::open_verified(layout, image.layers[i]));
        PROMTACT_TRY(unpack_layer(
            descriptor_path(layer), "layer " + std::to_string(i + 1), image.diff_ids[i],
            directory));
    }
    return {};
}

} // namespace promtact::sandbox
