#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Derives invalid scenarios and the tables of docs/SCENARIO.md from scenario.schema.json.

--cases prints the scenarios for bad_scenarios_test.cpp. For every field of the schema: a wrong
type, a value below and above its range, the field twice, the field missing where it is required,
and for every object one unknown field. Without a flag the tables are written; --check compares.
"""
import json
import pathlib
import sys

HERE = pathlib.Path(__file__).parent
SCHEMA = HERE.parent / "scenario.schema.json"
DOCUMENT = HERE.parents[2] / "docs" / "SCENARIO.md"
BASE = [("seed", "0x4A2C"), ("nodes", 3), ("steps", 100)]
schema = json.loads(SCHEMA.read_text())


def resolve(field):
    """The field with what its $ref says, its own words first."""
    if "$ref" not in field:
        return field
    return {**schema["$defs"][field["$ref"].rsplit("/", 1)[1]], **field}


def types_of(field):
    if "oneOf" in field:
        return {kind for one in field["oneOf"] for kind in types_of(resolve(one))}
    if "enum" in field or "const" in field:
        return {"string"}
    return {field["type"]}


def wrong_type(field):
    taken = types_of(field)
    for kind, value in (("boolean", True), ("object", {}), ("array", [])):
        if kind not in taken:
            return value
    raise AssertionError(field)


def integer_part(field):
    for one in [field, *map(resolve, field.get("oneOf", []))]:
        if one.get("type") == "integer":
            return one
    return {}


def text(value):
    """JSON of a value; an object is a list of pairs, so that a name can stand twice."""
    if isinstance(value, list) and value and isinstance(value[0], tuple):
        lines = ["    " + json.dumps(name) + ": " + text(item) for name, item in value]
        return "{\n" + ",\n".join(lines) + "\n  }"
    return json.dumps(value)


def document(pairs):
    lines = ["  " + json.dumps(name) + ": " + text(value) for name, value in pairs]
    return "{\n" + ",\n".join(lines) + "\n}\n"


def variants(properties, required, pairs):
    """(what is wrong, pairs) for every field of an object of which pairs is a good one."""
    for name, field in properties.items():
        field = resolve(field)
        rest = [pair for pair in pairs if pair[0] != name]
        value = dict(pairs).get(name)
        yield f"{name} of a wrong type", rest + [(name, wrong_type(field))]
        number = integer_part(field)
        if "minimum" in number:
            yield f"{name} below its range", rest + [(name, number["minimum"] - 1)]
        if "maximum" in number:
            yield f"{name} above its range", rest + [(name, number["maximum"] + 1)]
        if "enum" in field or "const" in field:
            yield f"{name} of an unknown word", rest + [(name, "nothing")]
        if value is not None:
            yield f"{name} twice", pairs + [(name, value)]
        if name in required:
            yield f"{name} missing", rest
    yield "an unknown field", pairs + [("unknown", 1)]


def cases():
    for what, pairs in variants(schema["properties"], schema["required"], BASE):
        yield f"scenario: {what}", document(pairs)
    for group in ("workload", "expect"):
        definition = schema["$defs"][group]
        good = list(definition["examples"][0].items())
        for what, pairs in variants(definition["properties"], [], good):
            yield f"{group}: {what}", document(BASE + [(group, pairs)])
    definition = schema["$defs"]["operation"]
    good = list(definition["examples"][0].items())
    for what, pairs in variants(definition["properties"], definition["required"], good):
        operations = ',\n  "operations": [' + text(pairs) + "]\n}\n"
        yield f"operation: {what}", document(BASE)[:-3] + operations
    yield "settings: a text", document(BASE + [("settings", [("voters", "three")])])
    yield "settings: below 0", document(BASE + [("settings", [("voters", -1)])])
    yield "settings: a name twice", document(BASE + [("settings", [("voters", 3), ("voters", 3)])])
    for one in schema["properties"]["faults"]["items"]["oneOf"]:
        definition = resolve(one)
        kind = definition["properties"]["type"]["const"]
        good = list(definition["examples"][0].items())
        own = {name: field for name, field in definition["properties"].items()
               if kind == "split" or name not in ("start", "end")}  # the window is one for all
        for what, pairs in variants(own, definition["required"], good):
            faults = ',\n  "faults": [' + text(pairs) + "]\n}\n"
            yield f"{kind}: {what}", document(BASE)[:-3] + faults


def unit_of(field):
    number = integer_part(field)
    plain = ", ".join(field["enum"]) if "enum" in field else "/".join(sorted(types_of(field)))
    words = field.get("x-unit", plain)
    if "minimum" in number and "maximum" in number and "oneOf" not in field:
        words += f", {number['minimum']} to {number['maximum']}"
    return words


def table(definition):
    rows = ["| field | unit and range | default | meaning |", "|---|---|---|---|"]
    for name, field in definition["properties"].items():
        field = resolve(field)
        if name in ("type", "start", "end") and "x-runners" in definition:
            continue
        if name in ("workload", "operations", "faults", "expect"):
            rows.append(f"| `{name}` | see below | none | |")
            continue
        default = json.dumps(field.get("default", "none")).strip('"') or "empty"
        if name in definition.get("required", []):
            default = "required"
        about = field.get("description", "")
        rows.append(f"| `{name}` | {unit_of(field)} | {default} | {about} |")
    return "\n".join(rows)


def rendered_tables():
    parts = ["## Top-level fields\n\n" + table(schema)]
    for group in ("workload", "expect"):
        definition = schema["$defs"][group]
        parts.append(f"## {group}\n\n{definition['description']}.\n\n" + table(definition))
    definition = schema["$defs"]["operation"]
    parts.append(f"## operations\n\n{definition['description']}.\n\n" + table(definition))
    parts.append("## Faults\n\nEvery fault has `type`, and a window [`start`, `end`) in steps.")
    for one in schema["properties"]["faults"]["items"]["oneOf"]:
        definition = resolve(one)
        kind = definition["properties"]["type"]["const"]
        about = definition["description"]
        runners = " and ".join(definition["x-runners"])
        parts.append(f"### {kind}\n\n{about[0].upper()}{about[1:]}. Supported by: {runners}.\n\n"
                     + table(definition))
    return "\n\n".join(parts) + "\n"


def rendered_document():
    head = DOCUMENT.read_text().split("<!-- generated -->")[0]
    return head + "<!-- generated -->\n\n" + rendered_tables()


def main():
    if "--cases" in sys.argv:
        sys.stdout.write("".join(f"## {name}\n{body}" for name, body in cases()))
    elif "--check" not in sys.argv:
        DOCUMENT.write_text(rendered_document())
    elif DOCUMENT.read_text() != rendered_document():
        sys.exit(f"{DOCUMENT} does not follow scenario.schema.json: run {sys.argv[0]}")


main()
