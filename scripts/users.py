"""Fills a cluster with identities for scripts/bench, and prints the access key and the secret of one user.

users.py API USERS POLICIES, with an administrator's key in CAIRN_ACCESS_KEY and CAIRN_SECRET_KEY.
Each policy has a group, and the users are spread over the groups.
"""

import base64
import http.client
import json
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import urlsplit

CONNECTIONS = 64


class Api(threading.local):
    """The HTTP API, with a connection for each thread."""

    def __init__(self, url: str) -> None:
        self.connection = http.client.HTTPConnection(urlsplit(url).netloc, timeout=60)
        key = f"{os.environ['CAIRN_ACCESS_KEY']}:{os.environ['CAIRN_SECRET_KEY']}"
        self.headers = {"Authorization": f"Basic {base64.b64encode(key.encode()).decode()}", "Content-Type": "application/json"}

    def post(self, path: str, document: dict[str, object]) -> Any:
        self.connection.request("POST", f"/v1/{path}", json.dumps(document).encode(), self.headers)
        response = self.connection.getresponse()
        body = response.read()
        if response.status >= 300:
            raise RuntimeError(f"POST {path}: {response.status} {body.decode()}")
        return json.loads(body)


def policy(number: int) -> str:
    statements = [
        {"Effect": "Allow", "Action": "s3:*", "Resource": ["arn:aws:s3:::bench", "arn:aws:s3:::bench/*"]},
        {"Effect": "Allow", "Action": "s3:*", "Resource": f"arn:aws:s3:::team-{number}/${{aws:username}}/*"},
        {"Effect": "Deny", "Action": "s3:DeleteObject", "Resource": f"arn:aws:s3:::team-{number}/kept/*"},
    ]
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def main() -> None:
    api, users, policies = Api(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])

    def add_team(number: int) -> None:
        api.post("policies", {"name": f"team-{number}", "text": policy(number)})
        api.post("groups", {"name": f"team-{number}", "attach": [f"team-{number}"]})

    def add_user(number: int) -> None:
        api.post("users", {"name": f"user-{number}", "join": [f"team-{number % policies}"]})

    with ThreadPoolExecutor(CONNECTIONS) as pool:
        list(pool.map(add_team, range(policies)))
        list(pool.map(add_user, range(users)))
    key = api.post(f"users/user-{users // 2}/keys", {})
    print(key["access_key"], key["secret_key"])


if __name__ == "__main__":
    main()
