"""Checks responses against /openapi.json."""
import json
import re

TYPES = {"object": [dict], "array": [list], "string": [str], "boolean": [bool], "integer": [int],
         "number": [int, float], "null": [type(None)]}


class OpenApi:
    """`unseen` has the operations under `prefixes` that have not succeeded yet."""

    def __init__(self, text, *prefixes):
        self.document = json.loads(text)
        self.unseen = {(method, path) for path, item in self.document["paths"].items() for method in item
                       if method != "parameters" and path.startswith(prefixes)}

    def resolved(self, part):
        if "$ref" not in part:
            return part
        kind, name = part["$ref"].split("/")[2:]
        return self.document["components"][kind][name]

    def problems(self, value, schema):
        schema = self.resolved(schema)
        if "oneOf" in schema:
            return min((self.problems(value, one) for one in schema["oneOf"]), key=len)
        if "enum" in schema:
            return [] if value in schema["enum"] else [f"{value!r} is none of {schema}"]
        if not any(type(value) in kinds for name, kinds in TYPES.items() if name in schema["type"]):
            return [f"{value!r} is no {schema['type']}"]
        if isinstance(value, list):
            return [problem for item in value for problem in self.problems(item, schema["items"])]
        found = [f"{name} is missing" for name in schema.get("required", []) if name not in value]
        for name, member in value.items() if isinstance(value, dict) else ():
            rule = schema.get("properties", {}).get(name, schema.get("additionalProperties"))
            found += [f"{name} is not described"] if rule is False else self.problems(member, rule) if rule else []
        return found

    def check(self, method, path, status, value):
        """`value` is parsed JSON, or bytes where the document allows any content."""
        [pattern] = [each for each in self.document["paths"]
                     if re.fullmatch(re.sub(r"{\w+}", "[^/]+", each.replace("{rest}", ".*")), path)]
        answers = self.document["paths"][pattern][method.lower()]["responses"]
        content = self.resolved(answers.get(str(status), answers["default"]))["content"]
        problems = [] if "*/*" in content else self.problems(value, content["application/json"]["schema"])
        assert not problems, f"{method} {path}: {status}: {problems}"
        if status < 300:
            self.unseen.discard((method.lower(), pattern))
