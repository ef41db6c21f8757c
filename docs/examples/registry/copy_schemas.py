"""Copies all schemas from one registry to an empty one, with their ids, versions and compatibility levels.

    python3 copy_schemas.py http://old-registry:8081 https://admin:PASSWORD@node1:8081

It uses only Confluent's API and Python's standard library. After a failure, run it again.
"""
import base64
import json
import sys
from urllib.error import HTTPError
from urllib.parse import quote, unquote, urlsplit
from urllib.request import Request, urlopen


def call(registry: str, method: str, path: str, body: object = None) -> bytes:
    url = urlsplit(registry)
    login, _, host = url.netloc.rpartition("@")
    request = Request(f"{url.scheme}://{host}{url.path.rstrip('/')}{path}", method=method)
    request.add_header("Content-Type", "application/vnd.schemaregistry.v1+json")
    if login:
        request.add_header("Authorization", "Basic " + base64.b64encode(unquote(login).encode()).decode())
    with urlopen(request, None if body is None else json.dumps(body).encode()) as response:
        return response.read()


def call_if_found(registry: str, method: str, path: str) -> bytes:
    """Is like call, but answers null in place of the status 404."""
    try:
        return call(registry, method, path)
    except HTTPError as error:
        if error.code != 404:
            raise
        return b"null"


def copy(old: str, new: str) -> None:
    # Records may still use the schemas of soft-deleted versions, so those are copied too.
    subjects = [quote(name, safe="") for name in json.loads(call(old, "GET", "/subjects?deleted=true"))]
    schemas, deleted = [], []
    for subject in subjects:
        versions = f"/subjects/{subject}/versions"
        live = json.loads(call_if_found(old, "GET", versions)) or []
        for version in json.loads(call(old, "GET", f"{versions}?deleted=true")):
            schema = json.loads(call(old, "GET", f"{versions}/{version}?deleted=true"))
            schemas.append((versions, schema))
            if version not in live:
                deleted.append((schema["id"], f"{versions}/{version}"))

    if json.loads(call(new, "GET", "/mode"))["mode"] != "IMPORT":
        call(new, "PUT", "/mode", {"mode": "IMPORT"})
    # A schema has a higher id than the schemas that it refers to.
    for versions, schema in sorted(schemas, key=lambda pair: pair[1]["id"]):
        call(new, "POST", versions, schema)
    for _, version in sorted(deleted, reverse=True):
        call_if_found(new, "DELETE", version)
    for path in ["/config"] + [f"/config/{subject}" for subject in subjects]:
        config = json.loads(call_if_found(old, "GET", path)) or {}
        if "compatibilityLevel" in config:
            call(new, "PUT", path, {"compatibility": config["compatibilityLevel"]})
    call(new, "PUT", "/mode", {"mode": "READWRITE"})
    print(f"copied {len(schemas)} versions of {len(subjects)} subjects")


if len(sys.argv) != 3:
    sys.exit(__doc__)
try:
    copy(sys.argv[1], sys.argv[2])
except HTTPError as error:
    sys.exit(f"{error.url}: {error.read().decode()}")
