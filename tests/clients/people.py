"""A cluster that people and workloads sign in to, and their browsers."""

import json
import urllib.parse

import boto3
import requests
from botocore.config import Config
from conftest import Cluster

SIGNED_IN = {"X-Signed-In": "1"}


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement} for statement in statements]})


def rule(value, group="staff", claim="groups"):
    return {"claim": claim, "value": value, "group": group}


class Site(Cluster):
    """Its group `staff` has a folder for each member in the bucket `home`."""

    def __init__(self, folder, *options, **settings):
        super().__init__(folder, "--replicas", "1", *options, **settings)
        try:
            self.admin("PUT", "buckets/home")
            own = policy({"Action": "s3:*", "Resource": "arn:aws:s3:::home/${aws:username}/*"})
            self.admin("POST", "groups", name="staff", inline_policies={"home": own})
        except BaseException:
            self.close()
            raise

    def admin(self, method, path, **body):
        answer = requests.request(method, f"{self.api}/v1/{path}", json=body or None, auth=(self.access, self.secret))
        assert answer.ok, answer.text
        return answer.json() if answer.content else None

    def provider(self, name, secret=None, **settings):
        """Registers it, and returns its id if people sign in through it."""
        self.admin("PUT", f"providers/{name}", settings=settings, secret=secret)
        listed = requests.get(f"{self.api}/v1/sign-in/providers").json()["providers"]
        return next((provider["id"] for provider in listed if provider["name"] == name), None)

    def role(self, name, subject, **issuer):
        """The ARN of a role with all rights on `home`, for one subject of a new issuer."""
        ca = issuer.pop("ca", None)
        arn = self.admin("PUT", f"providers/{name}", settings={"openid": {"audiences": ["cairn"], **issuer}, "ca": ca})["arn"]
        condition = {"StringEquals": {f"{arn.partition('oidc-provider/')[2]}:sub": subject}}
        trust = policy({"Action": "sts:AssumeRoleWithWebIdentity", "Principal": {"Federated": arn}, "Condition": condition})
        rights = policy({"Action": "s3:*", "Resource": "arn:aws:s3:::home/*"})
        return self.admin("POST", "roles", name=name, trust=trust, inline_policies={"home": rights})["arn"]

    def sts(self):
        config = Config(retries={"total_max_attempts": 1})
        return boto3.client("sts", endpoint_url=self.s3, region_name=self.region, aws_access_key_id="-", aws_secret_access_key="-", config=config)

    def accepts(self, key):
        """Whether the HTTP API takes an access key and its secret."""
        status = requests.get(f"{self.api}/v1/identity", auth=key).status_code
        assert status in (200, 401, 403), status
        return status == 200


class Browser(requests.Session):
    def __init__(self, site):
        super().__init__()
        self.api = site.api

    def go(self, url, **options):
        """Where a request is redirected to."""
        answer = self.get(url, allow_redirects=False, **options)
        assert answer.is_redirect, answer.text
        return urllib.parse.urljoin(url, answer.headers["Location"])

    def start(self, provider, **parameters):
        return self.go(f"{self.api}/v1/sign-in/start", params={"provider": provider, **parameters})

    def may_write(self, key):
        return self.put(f"{self.api}/v1/objects/home/{key}", data=b"x", headers=SIGNED_IN).ok


def error_in(url):
    """What the console would show at this address."""
    return urllib.parse.unquote(url.partition("/console/#sign-in-error=")[2])
