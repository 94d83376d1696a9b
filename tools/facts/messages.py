"""Reads messages and fields: the wire format from generated.proto, and the JSON form from Go's tags and markers."""

import dataclasses
import functools
import re
from collections.abc import Iterator

from tools.facts import go_types
from tools.facts.go_types import Declaration
from tools.facts.modules import FactsError, Release, find_all, match, without_comments
from tools.facts.tables import Row

# The stable packages. Of other packages, only the messages that these refer to are read.
PACKAGES = (
    r"api/\w+/v\d+",
    "apimachinery/pkg/api/resource",
    "apimachinery/pkg/apis/meta/v1",
    "apimachinery/pkg/runtime",
    "apimachinery/pkg/util/intstr",
    r"apiextensions-api(server)?/pkg/apis/apiextensions/v\d+",
    r"kube-aggregator/pkg/apis/apiregistration/v\d+",
)
SCALARS = ("bool", "bytes", "double", "int32", "int64", "uint32", "uint64", "string")
# The types with a MarshalJSON method, and two without a JSON form. api/codec/ implements each form.
JSON_FORMS = {
    "Duration": "Go duration string",
    "FieldsV1": "inline JSON object",
    "IntOrString": "integer or string",
    "JSON": "inline JSON value",
    "JSONSchemaPropsOrArray": "object or array of objects",
    "JSONSchemaPropsOrBool": "object or boolean",
    "JSONSchemaPropsOrStringArray": "object or array of string",
    "MicroTime": "RFC3339 UTC string, 6 fraction digits; null when zero",
    "Quantity": "string (canonical quantity)",
    "QuantityValue": "string (quantity)",
    "RawExtension": "inline JSON value",
    "Time": "RFC3339 UTC string, seconds; null when zero",
    "Timestamp": "(wire form of Time only)",
    "Unknown": "(envelope; not JSON)",
    # No served object contains it.
    "GroupVersion": "",
}


@dataclasses.dataclass
class Field:
    number: str
    label: str
    type: str
    name: str
    target: str  # The type of its values, without the map.
    go: Declaration


@dataclasses.dataclass
class Message:
    package: str
    go: Declaration
    json_form: str
    fields: list[Field]


def directory_of(package: str) -> str:
    return package.removeprefix("k8s.io.").replace("_", "-").replace(".", "/")


def parse_field(line: str, message: Message) -> Field:
    where = f"{message.package}.{message.go.name}"
    pattern = r"(?:(optional|repeated) |map<string, )([\w.]+)>? (\w+) = (\d+);"
    label, target, name, number = match(pattern, line, where).groups("map")
    if target not in SCALARS and not target.startswith("."):
        target = f".{message.package}.{target}"
    tagged = [go for go in message.go.fields if go.tags.get("protobuf", "").split(",")[1:2] == [number]]
    named = [go for go in message.go.fields if go.name.lower() == name.lower()]
    if not (tagged or named or message.json_form):
        raise FactsError(f"{where}: no Go field has the number {number}")
    kind = f"map<string,{target}>" if label == "map" else target
    return Field(number, label, kind, name, target, (tagged or named or [Declaration()])[0])


@functools.cache
def read_package(release: Release, directory: str) -> dict[str, Message]:
    path = f"{directory}/generated.proto"
    proto, code = without_comments(release.text(path)), release.package(directory)
    # 1.38 renames this package. The name is not on the wire, so the tables and the C++ namespace keep the old one.
    proto = proto.replace("k8s.io.apiextensions_api.", "k8s.io.apiextensions_apiserver.")
    package = find_all(r"^package (.*);", proto, path)[0]
    types, custom = go_types.parse(code), re.findall(r"^func \(\w+ \*?(\w+)\) MarshalJSON\(", code, re.M)
    messages = {}
    for text in find_all(r"^(?!syntax |package |import |option )\w[^}]*", proto, path):
        name, body = match(r"(?s)message (\w+) \{(.*)", text, path).groups()
        if name not in types:
            raise FactsError(f"{path}: the message {name} has no Go type")
        go = types[name]
        if go.type.startswith("metav1."):
            meta = go_types.parse(release.package("apimachinery/pkg/apis/meta/v1"))
            go.fields = meta[go.type.removeprefix("metav1.")].fields
        if name in custom and name not in JSON_FORMS:
            raise FactsError(f"{path}: {name} has its own JSON encoding, which JSON_FORMS does not list")
        message = Message(package, go, "array of string" if go.type == "[]string" else JSON_FORMS.get(name, ""), [])
        message.fields = [parse_field(line.strip(), message) for line in body.splitlines() if line.strip()]
        messages[f".{package}.{name}"] = message
    return messages


@functools.cache
def read(release: Release) -> dict[str, Message]:
    """The messages by their full names, with a leading dot."""
    messages: dict[str, Message] = {}
    for pattern in PACKAGES:
        for path in release.find(pattern + "/generated.proto"):
            messages |= read_package(release, path.rpartition("/")[0])
    pending = list(messages.values())
    while pending:
        for field in pending.pop().fields:
            if field.target not in SCALARS and field.target not in messages:
                directory = directory_of(field.target[1:].rpartition(".")[0])
                messages[field.target] = read_package(release, directory)[field.target]
                pending.append(messages[field.target])
    return messages


def all_fields(release: Release) -> Iterator[tuple[Message, Field]]:
    return ((message, field) for message in read(release).values() for field in message.fields)


def message_rows(release: Release) -> Iterator[Row]:
    for message in read(release).values():
        go = message.go
        type_meta = any(f.type.endswith("TypeMeta") and not f.name and "protobuf" not in f.tags for f in go.fields)
        count = str(len(message.fields))
        yield message.package, go.name, count, go.type, f"{type_meta:d}", message.json_form, go.marker("structType")


def field_rows(release: Release) -> Iterator[Row]:
    for message, field in all_fields(release):
        go, target = field.go, read(release).get(field.target)
        json_name, *options = go.tags.get("json", "").split(",")
        inline = bool(go.type) and not go.name and not json_name
        # api/schema/apply/message_types.cc lists the atomic types that occur in lists or in other packages.
        local = field.label == "optional" and field.target.startswith(f".{message.package}.")
        inherited = target.go.marker("structType") if target and local else ""
        yield (
            *(message.package, message.go.name, field.number, field.label, field.type, field.name, go.type, json_name),
            *(f"{flag:d}" for flag in ("omitempty" in options, inline, "omitzero" in options)),
            *(go.tags.get(tag, "") for tag in ("patchStrategy", "patchMergeKey")),
            *map(go.marker, ("listType", "listMapKey", "mapType")),
            go.marker("structType") or (inherited and f"{inherited}(type)"),
            next((f"+{marker}" for marker in ("required", "optional") if marker in go.markers), "none"),
        )


def gated_field_rows(release: Release) -> Iterator[Row]:
    for message, field in all_fields(release):
        for gate in filter(None, field.go.marker("featureGate").split(",")):
            yield message.package, message.go.name, field.name, gate.split()[0]


def default_rows(release: Release) -> Iterator[Row]:
    for message, field in all_fields(release):
        value = field.go.marker("default")
        if constant := re.fullmatch(r"ref\((\w+)\)", value):
            code = release.package(directory_of(message.package))
            value = find_all(rf'^\t{constant[1]} [ \w]*= (".*?")', code, message.package)[0]
        if value:
            yield message.package, message.go.name, field.name, value
