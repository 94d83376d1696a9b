#!/usr/bin/env python3
"""Compares the schemas and operations of OpenAPI v2 and v3 with those of the Go module, except their prose.

Of that, it checks only that each field whose description mentions a deprecation upstream does so here.

With --record, it writes the keywords that the protobuf messages do not carry to api/facts/kube-openapi.tsv instead.
"""

import csv
import json
import re
import sys
from typing import Any

from harness import COXSWAIN, SOURCE, upstream
from harness.api_servers import LoneApi

FACTS = SOURCE / "api/facts"
# Upstream generates its files with all feature gates on.
GATED_PARAMETERS = ("shardSelector", "stream")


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


def without_cbor(media_types: list[str]) -> list[str]:
    return sorted(name for name in media_types if "cbor" not in name)


def body_of(body: dict[str, Any]) -> Any:
    """The schema in v2, and that of each media type in v3."""
    content = body.get("content", {})
    return body.get("schema") or {name: content[name]["schema"] for name in without_cbor(list(content))}


def operation_facts(document: dict[str, Any], item: dict[str, Any], operation: dict[str, Any]) -> dict[str, Any]:
    out = {
        key: operation.get(key)
        for key in ("operationId", "tags", "x-kubernetes-action", "x-kubernetes-group-version-kind")
    }
    out |= {key: without_cbor(operation.get(key, [])) for key in ("consumes", "produces")}
    out |= {f"response {code}": body_of(response) for code, response in operation["responses"].items()}
    if body := operation.get("requestBody"):
        out["body"] = body_of(body), body.get("required")
    for one in item.get("parameters", []) + operation.get("parameters", []):
        parameter = document["parameters"][one["$ref"].rpartition("/")[2]] if "$ref" in one else one
        schema = parameter.get("schema", parameter)
        if parameter["name"] not in GATED_PARAMETERS:
            out[f"{parameter['in']} {parameter['name']}"] = (
                schema.get("type") or schema["$ref"],
                parameter.get("required"),
            )
    return out


def facts_of(documents: list[dict[str, Any]], schemas: dict[str, Any], roots: list[str]) -> dict[tuple[str, ...], Any]:
    out = {(name, *key): value for name, schema in schemas.items() for key, value in flatten(schema).items()}
    for document in documents:
        for path, item in document["paths"].items():
            # Coxswain serves the deprecated watch paths, but does not list them.
            if "/watch/" not in path and path.startswith(tuple(f"/{root}/" for root in roots)):
                for method in item.keys() - {"parameters"}:
                    out |= {
                        (path, method, key): value
                        for key, value in operation_facts(document, item, item[method]).items()
                    }
    return out


def count_differences(title: str, expected: dict[tuple[str, ...], Any], found: dict[tuple[str, ...], Any]) -> int:
    different = [key for key in sorted(expected | found) if expected.get(key) != found.get(key)]
    for key in different:
        print(title, *key, f"is {found.get(key)}, expected {expected.get(key)}")
    print(f"{title}: {len(expected)} values, {len(different)} different")
    return len(different)


def deprecated_fields(schemas: dict[str, Any]) -> set[tuple[str, str]]:
    return {
        (name, field)
        for name, schema in schemas.items()
        for field, facts in schema.get("properties", {}).items()
        if "deprecated" in facts.get("description", "").lower()
    }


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
    different = count_differences(
        "v3", facts_of(documents, schemas, paths), facts_of(served, schemas_of(served), paths)
    )
    theirs, ours = (
        json.loads((source / "api/openapi-spec/swagger.json").read_text()),
        api.expect(200, "GET", "/openapi/v2"),
    )
    # Upstream's file also has the beta and alpha versions.
    definitions = {name: schema for name, schema in theirs["definitions"].items() if name in schemas}
    add_enums(definitions, source)
    different += count_differences(
        "v2", facts_of([theirs], definitions, paths), facts_of([ours], ours["definitions"], paths)
    )
    unmarked = deprecated_fields(schemas) - deprecated_fields(schemas_of(served))
    print(f"fields that are deprecated only upstream: {sorted(unmarked)}")
    return bool(different or unmarked)


sys.exit(main())
