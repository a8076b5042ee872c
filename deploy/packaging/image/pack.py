#!/usr/bin/env python3
"""Packs a root folder as a container image: pack.py FOLDER TAG CONFIG ARCHIVE

TAG is NAME:VERSION; CONFIG a JSON file with what the image's `config` has (user, entry point, variables). The archive is an OCI layout, and has
the `manifest.json` that `docker load` goes by, as archives of `docker save` do. It is the same for the same content.
"""
import gzip, hashlib, io, json, os, platform, sys, tarfile, time

root, tag, config, archive = sys.argv[1:]
made = int(os.environ["SOURCE_DATE_EPOCH"])
files = {}


def keep(data):
    """Adds a blob, and describes it."""
    digest = hashlib.sha256(data).hexdigest()
    files[f"blobs/sha256/{digest}"] = data
    return {"digest": f"sha256:{digest}", "size": len(data)}


def entry(info):
    """Everything is root's, but for the folder of data: a new volume gets its owner."""
    info.mtime, info.uname, info.gname = made, "", ""
    info.uid = info.gid = 10001 if info.name == "data" else 0
    return info


layer = io.BytesIO()
with tarfile.open(fileobj=layer, mode="w") as tar:
    for name in sorted(os.listdir(root)):
        tar.add(f"{root}/{name}", name, filter=entry)
packed = {"mediaType": "application/vnd.oci.image.layer.v1.tar+gzip", **keep(gzip.compress(layer.getvalue(), 6, mtime=0))}
with open(config) as file:
    described = {
        "created": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(made)),
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()],
        "os": "linux",
        "config": json.load(file),
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer.getvalue()).hexdigest()}"]},
    }
described = {"mediaType": "application/vnd.oci.image.config.v1+json", **keep(json.dumps(described).encode())}
manifest = {"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "config": described, "layers": [packed]}
names = {"org.opencontainers.image.ref.name": tag.partition(":")[2], "io.containerd.image.name": f"docker.io/library/{tag}"}
manifest = {"mediaType": manifest["mediaType"], **keep(json.dumps(manifest).encode()), "annotations": names}
blob = lambda described: described["digest"].replace("sha256:", "blobs/sha256/")
files["oci-layout"] = b'{"imageLayoutVersion":"1.0.0"}'
files["index.json"] = json.dumps({"schemaVersion": 2, "manifests": [manifest]}).encode()
files["manifest.json"] = json.dumps([{"Config": blob(described), "RepoTags": [tag], "Layers": [blob(packed)]}]).encode()

with tarfile.open(archive, "w") as tar:
    for name, data in sorted(files.items()):
        info = entry(tarfile.TarInfo(name))
        info.size = len(data)
        tar.addfile(info, io.BytesIO(data))
