#!/usr/bin/env python3
"""Compares the OpenAPI v3 documents with those of the Go module: all schemas except descriptions, and operation IDs.

With --record, it writes the keywords that the protobuf messages do not carry to api/facts/kube-openapi.tsv instead.
"""

import csv
import json
import re
import sys

from harness import COXSWAIN, SOURCE, upstream
from harness.api_servers import LoneApi

FACTS = SOURCE / "api/facts"


def flatten(schema, pointer=""):
    """Each keyword's value, by the pointer of its schema and its name."""
    out = {}
    for key, value in schema.items():
        if key == "properties":
            for name, child in value.items():
                out |= flatten(child, f"{pointer}/properties/{name}")
        elif key in ("items", "additionalProperties"):
            out |= flatten(value, f"{pointer}/{key}")
        elif key == "allOf":
            out |= flatten(value[0], pointer)
        elif key not in ("description", "x-kubernetes-group-version-kind"):
            out[pointer, key] = sorted(value) if key == "required" else value
    return out


def add_enums(schemas, source):
    """A running server has them, but the module's documents do not."""
    code = (source / "pkg/generated/openapi/zz_generated.openapi.go").read_text()
    functions = dict(re.findall(r"^func schema_(\w+)\((.*?)^}", code, re.M | re.S))
    for name, schema in schemas.items():
        body = functions.get("_".join(name.replace("io.k8s.", "k8sio.").split(".")[-5:]), "")
        for field, text in re.findall(r'^\t{5}"(\w+)": {(.*?)^\t{5}}', body, re.M | re.S):
            if values := re.search(r"Enum: +\[\]interface{}{(.*)}", text):
                target = schema["properties"][field]
                target.get("items", target.get("additionalProperties", target))["enum"] = json.loads(f"[{values[1]}]")


def server_defaults(schemas):
    """(schema, pointer, value) of the unconditional rows of kube-defaults.tsv."""
    for row in csv.DictReader((FACTS / "kube-defaults.tsv").open(), delimiter="\t", quoting=csv.QUOTE_NONE):
        group, version = row["group_version"].split("/")
        suffix = f".{group.split('.')[0]}.{version}.{row['kind_or_type']}"
        name = next((name for name in schemas if name.endswith(suffix)), None)
        *parents, field = row["json_path"].split(".")
        for parent in parents:
            name = flatten(schemas.get(name, {})).get((f"/properties/{parent}", "$ref"), "").rpartition("/")[2]
        if field in schemas.get(name, {}).get("properties", {}) and row["condition"] in ("unset", "0", "empty"):
            yield name, f"/properties/{field}", row["default_value"]


def record(schemas):
    rows = {(name, at, "description", json.dumps(f"Default: {value}.")) for name, at, value in server_defaults(schemas)}
    for name, schema in schemas.items():
        for (pointer, key), value in flatten(schema).items():
            if key in ("default", "enum", "x-kubernetes-map-type", "x-kubernetes-unions"):
                rows.add((name, pointer, key, json.dumps(value, separators=(",", ":"))))
    lines = ["\t".join(row) for row in [("schema", "pointer", "keyword", "value"), *sorted(rows)]]
    (FACTS / "kube-openapi.tsv").write_text("\n".join(lines) + "\n")


def schemas_of(documents):
    return {name: schema for document in documents for name, schema in document["components"]["schemas"].items()}


def facts_of(documents, schemas):
    out = {(name, *key): value for name, schema in schemas.items() for key, value in flatten(schema).items()}
    for path, item in (entry for document in documents for entry in document["paths"].items()):
        # Coxswain serves the deprecated watch paths, but does not list them.
        if "/watch/" not in path:
            out |= {(path, method): one["operationId"] for method, one in item.items() if method != "parameters"}
    return out


def main():
    upstream.DIRECTORY.mkdir(parents=True, exist_ok=True)
    source, api = upstream.source(), LoneApi("openapi", COXSWAIN)
    paths = api.expect(200, "GET", "/openapi/v3")["paths"]
    files = [source / f"api/openapi-spec/v3/{path.replace('/', '__')}_openapi.json" for path in paths]
    documents = [json.loads(file.read_text()) for file in files]
    schemas = schemas_of(documents)
    del schemas["io.k8s.apimachinery.pkg.apis.meta.v1.WatchEvent"]
    add_enums(schemas, source)
    if sys.argv[1:] == ["--record"]:
        return record(schemas)
    served = [api.expect(200, "GET", f"/openapi/v3/{path}") for path in paths]
    expected, found = facts_of(documents, schemas), facts_of(served, schemas_of(served))
    different = [key for key in sorted(expected | found) if expected.get(key) != found.get(key)]
    for key in different:
        print(*key, f"is {found.get(key)}, expected {expected.get(key)}")
    print(f"{len(expected)} values, {len(different)} different")
    return bool(different)


sys.exit(main())
