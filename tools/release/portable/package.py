# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Writes the portable file under its release name, an OCI image archive of it, and their checksums.

usage: package.py PROGRAM DIRECTORY [EMULATOR]

EMULATOR runs a program of another architecture. The same program always gives the same bytes.
"""

import gzip
import hashlib
import io
import json
import subprocess
import sys
import tarfile
from pathlib import Path, PurePosixPath

MEDIA = "application/vnd.oci.image."
PROGRAM = "usr/local/bin/promtact"
# Linux's name for each architecture of OCI.
MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
# A path, its mode, and its content unless it is a directory.
Entry = tuple[str, int, bytes | None]


def tar_of(entries: list[Entry]) -> bytes:
    parents: list[Entry] = [(str(parent), 0o755, None) for path, _, _ in entries
                            for parent in PurePosixPath(path).parents if parent.name]
    members = {entry[0]: entry for entry in parents + entries}
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for path, mode, content in sorted(members.values()):
            member = tarfile.TarInfo(path)
            member.mode = mode
            member.type = tarfile.DIRTYPE if content is None else tarfile.REGTYPE
            member.size = len(content or b"")
            archive.addfile(member, io.BytesIO(content or b""))
    return out.getvalue()


def sha256(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def encoded(value: object) -> bytes:
    return json.dumps(value, sort_keys=True).encode()


def image_archive(program: bytes, licenses: bytes, version: str, revision: str,
                  architecture: str) -> bytes:
    """Source: OCI Image Format Specification 1.0, image layout"""
    blobs: list[Entry] = []

    def blob(kind: str, content: bytes) -> dict[str, object]:
        blobs.append((f"blobs/sha256/{sha256(content)}", 0o644, content))
        return {"mediaType": MEDIA + kind, "digest": f"sha256:{sha256(content)}",
                "size": len(content)}

    files = tar_of([(PROGRAM, 0o755, program), ("usr/share/doc/promtact/LICENSES", 0o644, licenses),
                    *((name, 0o755, None) for name in ("dev", "etc", "proc", "run", "sys")),
                    *((name, 0o1777, None) for name in ("tmp", "var/tmp"))])
    layer = blob("layer.v1.tar+gzip", gzip.compress(files, compresslevel=6, mtime=0))
    labels = {"title": "promtact", "version": version, "revision": revision}
    config = blob("config.v1+json", encoded({
        "architecture": architecture, "os": "linux",
        "config": {"Entrypoint": ["/" + PROGRAM], "Cmd": ["help"], "Env": ["PATH=/usr/local/bin"],
                   "WorkingDir": "/var/tmp",
                   "Labels": {f"org.opencontainers.image.{key}": labels[key] for key in labels}},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{sha256(files)}"]}}))
    name = f"localhost/promtact:{version}"
    # `docker load` before version 25 reads only this file.
    docker = encoded([{"Config": blobs[1][0], "RepoTags": [name], "Layers": [blobs[0][0]]}])
    manifest = blob("manifest.v1+json", encoded({
        "schemaVersion": 2, "mediaType": MEDIA + "manifest.v1+json", "config": config,
        "layers": [layer]}))
    manifest["annotations"] = {"org.opencontainers.image.ref.name": version,
                               "io.containerd.image.name": name}
    index = {"schemaVersion": 2, "mediaType": MEDIA + "index.v1+json", "manifests": [manifest]}
    return tar_of([*blobs, ("index.json", 0o644, encoded(index)), ("manifest.json", 0o644, docker),
                   ("oci-layout", 0o644, encoded({"imageLayoutVersion": "1.0.0"}))])


def publish(path: Path, content: bytes, mode: int) -> None:
    # Renaming also replaces a program that is running.
    partial = path.with_name(path.name + ".partial")
    try:
        partial.write_bytes(content)
        partial.chmod(mode)
        partial.replace(path)
    finally:
        partial.unlink(missing_ok=True)
    print(path)


def package(program: Path, directory: Path, emulator: list[str]) -> None:
    asked = subprocess.run([*emulator, program, "licenses"], capture_output=True)
    if asked.returncode != 0:
        sys.exit(f"package: {program} is not the portable file: it has no `licenses` command")
    build = json.loads(subprocess.check_output([*emulator, program, "version", "--json"]))
    architecture = build["platform"].removeprefix("linux/")
    name = f"promtact-{build['version']}-linux-{MACHINES[architecture]}"
    revision = build["revision"] + ("-modified" if build["modified"] else "")
    content = program.read_bytes()
    image = image_archive(content, asked.stdout, build["version"], revision, architecture)
    sums = f"{sha256(content)}  {name}\n{sha256(image)}  {name}.oci.tar\n"
    directory.mkdir(parents=True, exist_ok=True)
    publish(directory / name, content, 0o755)
    publish(directory / f"{name}.oci.tar", image, 0o644)
    publish(directory / f"{name}.sha256", sums.encode(), 0o644)


if __name__ == "__main__":
    if len(sys.argv) not in (3, 4):
        sys.exit(__doc__)
    try:
        package(Path(sys.argv[1]).absolute(), Path(sys.argv[2]), sys.argv[3:])
    except OSError as error:
        sys.exit(f"package: {error}")
