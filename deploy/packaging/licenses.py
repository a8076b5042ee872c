#!/usr/bin/env python3
"""Prints the licences of all that is compiled into the program, as they ask for: each text once, after the names of those that it is of."""
import json, pathlib, re, subprocess

IS_LICENCE = re.compile(r"(licen[cs]e|copying|notice|copyright)", re.I)



def run(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


host = re.search("host: (.*)", run("rustc", "--verbose", "--version"))[1]
told = json.loads(run("cargo", "metadata", "--format-version=1", "--locked", "--offline", f"--filter-platform={host}"))
packages = {package["id"]: package for package in told["packages"]}
needs = {node["id"]: [dep["pkg"] for dep in node["deps"] if any(kind["kind"] is None for kind in dep["dep_kinds"])] for node in told["resolve"]["nodes"]}
found, left = set(), [id for id, package in packages.items() if package["name"] == "cairn"]
while left:
    if (id := left.pop()) not in found:
        found.add(id)
        left += needs[id]

texts, names = {}, {}
for package in sorted((packages[id] for id in found if packages[id]["source"]), key=lambda package: package["name"]):
    folder = pathlib.Path(package["manifest_path"]).parent
    # C and C++ libraries are in folders of their own.
    files = sorted(path for path in [*folder.glob("*"), *folder.glob("*/*")] if IS_LICENCE.match(path.name) and path.suffix not in (".rs", ".py"))
    for text in [path.read_text(errors="replace").strip() for path in files if path.is_file()] or ["(no text comes with it)"]:
        # Many differ in their spaces alone.
        key = " ".join(text.split())
        texts.setdefault(key, text)
        names.setdefault(key, {})[f"{package['name']} {package['version']} ({package['license']})"] = None
for key, text in texts.items():
    print("=" * 100, *names[key], "", text, "", sep="\n")
