#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Derives invalid scenarios and the manual's tables of fields from scenario.schema.json.

--cases prints the scenarios for bad_scenarios_test.cpp. For every field of the schema: a wrong
type, a value below and above its range, the field twice, the field missing where it is required,
and for every object one unknown field. Without a flag the tables are written; --check compares.
"""
import json
import pathlib
import re
import sys

HERE = pathlib.Path(__file__).parent
SCHEMA = HERE.parent / "scenario.schema.json"
DOCUMENT = HERE.parents[2] / "docs" / "reference" / "scenario.md"
CLUSTER_PAGE = HERE.parents[2] / "docs" / "chaos" / "cluster.md"
BASE = [("seed", "0x4A2C"), ("nodes", 3), ("steps", 100)]
NODE_FIELDS = ("a", "b", "nodes", "from", "to")
# The page explains these once, above its tables.
SHORT_UNITS = {
    "parts per million, 0 to 1000000": "ppm",
    "steps, or text such as `25ms`": "time",
    "bytes, or text such as `64KiB`": "size",
    **{f"{unit}, {least} to {2**40}": unit for unit in ("step", "steps") for least in (0, 1)},
}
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
        if kind in ("quiet", "dns", "port", "cpu", "connection"):  # refused even if good
            continue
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
    return SHORT_UNITS.get(words, words)


def cells(definition, name):
    """The unit, default and meaning of a field."""
    field = resolve(definition["properties"][name])
    default = json.dumps(field.get("default", "none")).strip('"') or "empty"
    if name in definition.get("required", []):
        default = "required"
    return f"{unit_of(field)} | {default} | {field.get('description', '')}"


def common_fields(definition):
    """The fields that the manual's tables show. Only the schema describes those with x-rare."""
    return {name: field for name, field in definition["properties"].items()
            if not field.get("x-rare")}


def table(definition):
    rows = ["| field | unit | default | meaning |", "|---|---|---|---|"]
    rows += [f"| `{name}` | {cells(definition, name)} |" for name in common_fields(definition)
             if name not in ("workload", "operations", "faults", "expect")]  # they have sections
    return "\n".join(rows)


def fault_tables():
    """One table of the types, and one of their parameters, in which equal rows are merged."""
    types = ["| type | nodes | effect |", "|---|---|---|"]
    parameters = {}
    for one in schema["properties"]["faults"]["items"]["oneOf"]:
        definition = resolve(one)
        kind = f"`{definition['properties']['type']['const']}`"
        names = [name for name in common_fields(definition) if name not in ("type", "start", "end")]
        nodes = ", ".join(f"`{name}`" if name in definition["required"] else f"[`{name}`]"
                          for name in names if name in NODE_FIELDS)
        only = "" if "simulator" in definition["x-runners"] else "; chaos only"
        types.append(f"| {kind} | {nodes} | {definition['description']}{only} |")
        for name in names:
            if name not in NODE_FIELDS:
                parameters.setdefault((name, cells(definition, name)), []).append(kind)
    rows = ["| type | field | unit | default | meaning |", "|---|---|---|---|---|"]
    rows += [f"| {', '.join(kinds)} | `{name}` | {rest} |"
             for (name, rest), kinds in parameters.items()]
    return "\n".join(types) + "\n\n" + "\n".join(rows)


def rendered_tables():
    parts = ["## Top-level fields\n\n" + table(schema)]
    for title, group in (("workload",) * 2, ("expect",) * 2, ("operations", "operation")):
        definition = schema["$defs"][group]
        parts.append(f"## {title}\n\n{definition['description']}.\n\n" + table(definition))
    parts.append("## Faults\n\nEvery fault has `type`, `start` and `end`. It names nodes by one id "
                 "or a list. A field in brackets defaults to all nodes.\n\n" + fault_tables())
    return "\n\n".join(parts) + "\n"


def rendered_document():
    head = DOCUMENT.read_text().split("<!-- generated -->")[0]
    return head + "<!-- generated -->\n\n" + rendered_tables()


def cluster_table(definition):
    rows = ["| Field | Meaning |", "|---|---|"]
    for name, field in common_fields(definition).items():
        default = field.get("x-default")
        if "default" in field:
            default = "`" + json.dumps(field["default"]).strip('"') + "`"
        ending = f" Default: {default}." if default else ""
        rows.append(f"| `{name}` | {field['description']}{ending} |")
    return "\n".join(rows)


def rendered_cluster_page():
    """Replaces the table below each comment that names a definition of the schema."""
    return re.sub(r"(<!-- schema:(\w+) -->\n\n)(?:\|.*\n)+",
                  lambda found: found[1] + cluster_table(schema["$defs"][found[2]]) + "\n",
                  CLUSTER_PAGE.read_text())


def main():
    if "--cases" in sys.argv:
        sys.stdout.write("".join(f"## {name}\n{body}" for name, body in cases()))
        return
    for page, wanted in ((DOCUMENT, rendered_document()), (CLUSTER_PAGE, rendered_cluster_page())):
        if "--check" not in sys.argv:
            page.write_text(wanted)
        elif page.read_text() != wanted:
            sys.exit(f"{page} does not follow scenario.schema.json: run {sys.argv[0]}")


main()
