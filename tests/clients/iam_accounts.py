"""Accounts, users and roles for tests, made through the IAM API with boto3."""

import itertools
import json

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError

TENANTS = itertools.count(7001)
# One session reads the model of each service once.
SESSION = boto3.Session()


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def allow(action, resource="*"):
    return {"Effect": "Allow", "Action": action, "Resource": resource}


def trust(arn, **more):
    return policy({"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": arn}, **more})


def refusal(call, **parameters):
    """The code of the error that a call must end with."""
    with pytest.raises(ClientError) as refused:
        call(**parameters)
    return refused.value.response["Error"]["Code"]


class Key:
    """An access key, from the fields that IAM and STS have for one."""

    def __init__(self, cluster, fields):
        self.cluster, self.fields, self.clients = cluster, fields, {}
        self.access, self.secret, self.token = fields["AccessKeyId"], fields["SecretAccessKey"], fields.get("SessionToken")

    def client(self, service, **settings):
        config = Config(s3={"addressing_style": "path"}, **{"retries": {"total_max_attempts": 1}, **settings})
        credentials = {"aws_access_key_id": self.access, "aws_secret_access_key": self.secret, "aws_session_token": self.token}
        # IAM and STS take any region.
        region = self.cluster.region if service == "s3" else "eu-north-7"
        return SESSION.client(service, endpoint_url=self.cluster.s3, region_name=region, verify=self.cluster.ca, config=config, **credentials)

    def __getattr__(self, service):
        """Its client for `s3`, `iam` or `sts`."""
        if service not in ("s3", "iam", "sts"):
            raise AttributeError(service)
        if service not in self.clients:
            self.clients[service] = self.client(service)
        return self.clients[service]

    def session(self, **parameters):
        return Key(self.cluster, self.sts.get_session_token(**parameters)["Credentials"])

    def assume(self, arn, **parameters):
        return Key(self.cluster, self.sts.assume_role(RoleArn=arn, RoleSessionName="test", **parameters)["Credentials"])


class Account(Key):
    """The key that manages the identities of a tenant: a new one, unless it is named."""

    def __init__(self, cluster, *options, tenant=None):
        self.tenant = tenant or next(TENANTS)
        done = cluster.cli("--json", "admin", "key", "create", "root", "--tenant", self.tenant, "--iam", *options)
        key = json.loads(done.stdout.splitlines()[0])
        super().__init__(cluster, {"AccessKeyId": key["access_key"], "SecretAccessKey": key["secret_key"]})

    def arn(self, resource):
        return f"arn:aws:iam::{self.tenant:012}:{resource}"

    def user(self, name, *statements):
        """Makes a user with a policy of these statements, and returns its key."""
        self.iam.create_user(UserName=name)
        if statements:
            self.iam.put_user_policy(UserName=name, PolicyName="own", PolicyDocument=policy(*statements))
        return Key(self.cluster, self.iam.create_access_key(UserName=name)["AccessKey"])

    def remove_user(self, name):
        for key in self.iam.list_access_keys(UserName=name)["AccessKeyMetadata"]:
            self.iam.delete_access_key(UserName=name, AccessKeyId=key["AccessKeyId"])
        for inline in self.iam.list_user_policies(UserName=name)["PolicyNames"]:
            self.iam.delete_user_policy(UserName=name, PolicyName=inline)
        self.iam.delete_user(UserName=name)

    def role(self, name, trusted, *statements):
        """Makes a role for the principal of an ARN, and returns its own."""
        arn = self.iam.create_role(RoleName=name, AssumeRolePolicyDocument=trust(trusted))["Role"]["Arn"]
        if statements:
            self.iam.put_role_policy(RoleName=name, PolicyName="own", PolicyDocument=policy(*statements))
        return arn

    def bucket(self):
        """Makes the account's bucket, with a file `file`."""
        name = f"account-{self.tenant}"
        self.s3.create_bucket(Bucket=name)
        self.s3.put_object(Bucket=name, Key="file", Body=b"bytes")
        return name
