"""Builds upstream's integration tests and the shim into one program, in .cache/integration."""

import json
import os
import pathlib
import re
import subprocess

from conformance.integration import patches
from harness.upstream import LIBRARIES, QUICK_BUILD, VERSION

HERE = pathlib.Path(__file__).resolve().parent
SOURCE = HERE.parents[2]
DIRECTORY = SOURCE / ".cache/integration" / VERSION
PROGRAM = DIRECTORY / "suite"
KEYS = DIRECTORY / "keys"
TESTS = "test/integration/"


def go(*arguments, cwd):
    env = {**os.environ, "CGO_ENABLED": "0", "GOFLAGS": "-mod=mod -buildvcs=false", "GOGC": "400"}
    return subprocess.run(["go", *arguments], cwd=cwd, env=env, check=True, stdout=subprocess.PIPE).stdout


def module(name):
    return pathlib.Path(json.loads(go("mod", "download", "-json", name, cwd="/"))["Dir"])


def read_tree(root, prefix):
    """Latin-1 keeps any bytes."""
    return {prefix + str(f.relative_to(root)): f.read_bytes().decode("latin1") for f in root.rglob("*") if f.is_file()}


def read_sources():
    kubernetes, extensions = module(f"k8s.io/kubernetes@{VERSION}"), "k8s.io/apiextensions-apiserver"
    files = read_tree(module(f"{extensions}@{LIBRARIES}") / TESTS, TESTS + "apiextensions/")
    for name in "api", "cmd", "pkg", "plugin", "test", "third_party":
        files |= read_tree(kubernetes / name, name + "/")
    moved = f'"{extensions}/test/integration', f'"k8s.io/kubernetes/{TESTS}apiextensions'
    files |= {path: text.replace(*moved) for path, text in files.items() if path.startswith(TESTS)}
    files["go.mod"] = re.sub(r"\./staging/src/(\S+)", rf"\1 {LIBRARIES}", (kubernetes / "go.mod").read_text())
    return files | read_tree(HERE / "shim", "shim/")


def link_tests(files, is_excluded):
    """Turns test files into ordinary ones, and adds their table. Returns the functions, as PACKAGE:FUNCTION."""
    names, imports, rows = [], {}, []
    for path in sorted(p for p in files if p.startswith(TESTS) and p.endswith("_test.go")):
        text, (directory, file) = files.pop(path), os.path.split(path)
        package = directory.removeprefix(TESTS)
        functions = re.findall(r"^func (Test\w*)\(\w+ \*testing\.T\)", text, re.M)
        names += [f"{package}:{function}" for function in functions]
        if is_excluded(package):
            continue
        if re.search(r"^package \w+_test$", text, re.M):
            directory += "/external"
        files[f"{directory}/{file.removesuffix('.go')}_.go"] = text
        for function in functions:
            alias = imports.setdefault(directory, f"p{len(imports)}")
            rows.append(f'"{package}:{function}": {{"{function}", {alias}.{function}}},')
    head = ["package main", 'import "testing"', *(f'import {a} "k8s.io/kubernetes/{d}"' for d, a in imports.items())]
    files["shim/table.go"] = "\n".join([*head, "var tests = map[string]testing.InternalTest{", *rows, "}"])
    return names


def write_tree(files):
    for file in DIRECTORY.rglob("*.go"):
        if str(file.relative_to(DIRECTORY)) not in files:
            file.unlink()
    for path, text in files.items():
        file, contents = DIRECTORY / path, text.encode("latin1")
        if not file.exists() or (path != "go.mod" and file.read_bytes() != contents):
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(contents)
        if path.endswith(".sh"):
            file.chmod(0o644 if "not-executable" in path else 0o755)


def make_keys():
    if (KEYS / "serving/apiserver.crt").exists():
        return
    (KEYS / "serving").mkdir(parents=True, exist_ok=True)
    serving = """req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 -subj /CN=apiserver
        -addext subjectAltName=IP:127.0.0.1,DNS:localhost -keyout serving/apiserver.key -out serving/apiserver.crt"""
    for command in [*(f"genrsa -out {i}.key 2048" for i in range(16)), serving]:
        subprocess.run(["openssl", *command.split()], cwd=KEYS, check=True, capture_output=True)


def build(is_excluded):
    """Returns the names of all test functions, including those of the packages that it leaves out."""
    files = read_sources()
    patches.apply(files, int(VERSION.split(".")[1]))
    names = link_tests(files, is_excluded)
    write_tree(files)
    make_keys()
    linker = f"-ldflags=-s -w -X testing.testBinary=1 -X k8s.io/component-base/version.gitVersion={VERSION}"
    go("build", *QUICK_BUILD, linker, "-o", PROGRAM, "./shim", cwd=DIRECTORY)
    return names
