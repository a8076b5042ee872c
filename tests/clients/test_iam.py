"""The query APIs of IAM and STS, and temporary keys in S3."""

import contextlib
import http.client
import json
import os
import re
import signal
from datetime import UTC, datetime, timedelta
from urllib.parse import urlencode, urlsplit

import pytest
import requests
from botocore import xform_name
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from conftest import TOP, Cluster, eventually
from iam_accounts import Account, Key, allow, policy, refusal, trust
from minio.credentials import AssumeRoleProvider

DENIED = "AccessDenied"
# A gateway remembers a key for a second, and the masters refuse its calls meanwhile.
ENDED = {DENIED, "InvalidAccessKeyId", "ExpiredToken"}
READ_ONLY = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"
# The APIs that no user or role needs a right for, or that have tests of their own.
STS = {"GetCallerIdentity", "GetSessionToken", "AssumeRole", "AssumeRoleWithWebIdentity", "AssumeRoleWithLDAPIdentity"}


@pytest.fixture(scope="module")
def server(base):
    """Of its own: one test needs the last administrator, and one keeps the masters busy."""
    cluster = Cluster(base / "iam", "--nodes", "1")
    yield cluster
    cluster.close()


@pytest.fixture
def root(server):
    return Account(server)


def signed(key, service, **parameters):
    """The headers and the body of a request."""
    body = urlencode(parameters)
    request = AWSRequest("POST", key.cluster.s3, {"Content-Type": "application/x-www-form-urlencoded"}, body)
    SigV4Auth(Credentials(key.access, key.secret, key.token), service, "anywhere").add_auth(request)
    return dict(request.headers), body


def code_of(response):
    return response.status_code, re.search("<Code>(.*)</Code>", response.text)[1]


class Walk:
    """Calls operations as a user that is allowed one action on one resource, after trying each as a user that is allowed all but that."""

    def __init__(self, root):
        self.root, self.called = root, set()
        self.narrow, self.wide = root.user("narrow"), root.user("wide")

    def __call__(self, operation, resource, action=None, also=(), **parameters):
        action, arn = f"iam:{action or operation}", resource if resource == "*" else self.root.arn(resource)
        others = [{"Effect": "Allow", "NotAction": action, "Resource": "*"}]
        others += [] if arn == "*" else [{"Effect": "Allow", "Action": action, "NotResource": arn}]
        for user, statements in [("wide", others), ("narrow", [allow(action, arn), *also])]:
            self.root.iam.put_user_policy(UserName=user, PolicyName="own", PolicyDocument=policy(*statements))
        self.called.add(operation)
        assert refusal(getattr(self.wide.iam, xform_name(operation)), **parameters) == DENIED, operation
        return getattr(self.narrow.iam, xform_name(operation))(**parameters)

    def tags(self, kind, resource, **name):
        kept = {"Key": "team", "Value": "<a&b> é"}
        self(f"Tag{kind}", resource, **name, Tags=[kept, {"Key": "gone", "Value": ""}])
        self(f"Untag{kind}", resource, **name, TagKeys=["gone"])
        assert self(f"List{kind}Tags", resource, **name)["Tags"] == [kept]

    def policies(self, kind, resource, **name):
        text = policy(allow("s3:GetObject", "arn:aws:s3:::b/100% + more/*"))
        self(f"Put{kind}Policy", resource, **name, PolicyName="p", PolicyDocument=text)
        assert self(f"Get{kind}Policy", resource, **name, PolicyName="p")["PolicyDocument"] == json.loads(text)
        assert self(f"List{kind}Policies", resource, **name)["PolicyNames"] == ["p"]
        self(f"Delete{kind}Policy", resource, **name, PolicyName="p")
        self(f"Attach{kind}Policy", resource, **name, PolicyArn=READ_ONLY)
        assert [it["PolicyArn"] for it in self(f"ListAttached{kind}Policies", resource, **name)["AttachedPolicies"]] == [READ_ONLY]
        self(f"Detach{kind}Policy", resource, **name, PolicyArn=READ_ONLY)


def walk_users(do, root):
    ann, name = "user/ann", {"UserName": "ann"}
    made = do("CreateUser", "user/staff/ann", **name, Path="/staff/")["User"]
    do("UpdateUser", "user/*ann", **name, NewPath="/")
    assert do("GetUser", ann, **name)["User"] == made | {"Path": "/", "Arn": root.arn(ann)}
    assert [user["UserName"] for user in do("ListUsers", "*")["Users"]] == ["ann", "narrow", "wide"]
    do.tags("User", ann, **name)
    do.policies("User", ann, **name)
    key = {"AccessKeyId": do("CreateAccessKey", ann, **name)["AccessKey"]["AccessKeyId"]}
    do("UpdateAccessKey", ann, **key, Status="Inactive")
    assert [key["Status"] for key in do("ListAccessKeys", ann, **name)["AccessKeyMetadata"]] == ["Inactive"]
    do("DeleteAccessKey", ann, **name, **key)
    for what in ["MFADevices", "SSHPublicKeys", "SigningCertificates", "ServiceSpecificCredentials"]:
        assert do(f"List{what}", ann, "GetUser", **name)[what.removeprefix("Signing")] == []
    for operation in ["GetLoginProfile", "DeleteLoginProfile"]:
        assert refusal(lambda operation=operation: do(operation, ann, "GetUser", **name)) == "NoSuchEntity"
    assert do.narrow.iam.list_virtual_mfa_devices()["VirtualMFADevices"] == []
    do.called.add("ListVirtualMFADevices")


def walk_groups(do, root):
    group, name = "group/staff", {"GroupName": "staff"}
    do("CreateGroup", "group/old-staff", GroupName="old-staff")
    do("UpdateGroup", "group/*staff", GroupName="old-staff", NewGroupName="staff")
    do("AddUserToGroup", group, **name, UserName="ann")
    assert [user["Arn"] for user in do("GetGroup", group, **name)["Users"]] == [root.arn("user/ann")]
    groups = do("ListGroups", "*")["Groups"]
    assert [it["Arn"] for it in groups] == [root.arn(group)] and do("ListGroupsForUser", "user/ann", UserName="ann")["Groups"] == groups
    do("RemoveUserFromGroup", group, **name, UserName="ann")
    do.policies("Group", group, **name)
    do("DeleteGroup", group, **name)


def walk_roles(do, root):
    role, name, text = "role/ci", {"RoleName": "ci"}, trust(root.arn("user/ann"))
    do("CreateRole", role, **name, AssumeRolePolicyDocument=trust(root.arn("root")))
    do("UpdateRole", role, **name, MaxSessionDuration=7200)
    assert do("UpdateRoleDescription", role, "UpdateRole", **name, Description="builds")["Role"]["Description"] == "builds"
    do("UpdateAssumeRolePolicy", role, **name, PolicyDocument=text)
    got = do("GetRole", role, **name)["Role"]
    assert (got["MaxSessionDuration"], got["Description"], got["AssumeRolePolicyDocument"]) == (7200, "builds", json.loads(text))
    assert do("ListRoles", "*")["Roles"] == [got]
    assert do("ListInstanceProfilesForRole", role, "GetRole", **name)["InstanceProfiles"] == []
    do.tags("Role", role, **name)
    do.policies("Role", role, **name)
    do("DeleteRole", role, **name)


def walk_managed_policies(do, root):
    managed, text = "policy/read", policy(allow("s3:ListBucket"))
    name = {"PolicyArn": do("CreatePolicy", managed, PolicyName="read", PolicyDocument=policy(allow("s3:GetObject")))["Policy"]["Arn"]}
    version = do("CreatePolicyVersion", managed, **name, PolicyDocument=text)["PolicyVersion"]
    assert (version["VersionId"], version["IsDefaultVersion"]) == ("v2", False)
    do("SetDefaultPolicyVersion", managed, **name, VersionId="v2")
    versions = do("ListPolicyVersions", managed, **name)["Versions"]
    assert [(it["VersionId"], it["IsDefaultVersion"]) for it in versions] == [("v2", True), ("v1", False)]
    assert do("GetPolicyVersion", managed, **name, VersionId="v2")["PolicyVersion"]["Document"] == json.loads(text)
    do("DeletePolicyVersion", managed, **name, VersionId="v1")
    root.iam.attach_user_policy(UserName="ann", **name)
    got = do("GetPolicy", managed, **name)["Policy"]
    assert (got["DefaultVersionId"], got["AttachmentCount"]) == ("v2", 1) and do("ListPolicies", "*", Scope="Local")["Policies"] == [got]
    assert [user["UserName"] for user in do("ListEntitiesForPolicy", managed, **name)["PolicyUsers"]] == ["ann"]
    root.iam.detach_user_policy(UserName="ann", **name)
    do.tags("Policy", managed, **name)
    do("DeletePolicy", managed, **name)


def walk_providers(do, root):
    kind, provider = "OpenIDConnectProvider", "oidc-provider/id.example.com/realm"
    name = {f"{kind}Arn": do(f"Create{kind}", provider, Url="https://id.example.com/realm", ClientIDList=["a"])[f"{kind}Arn"]}
    do(f"AddClientIDTo{kind}", provider, **name, ClientID="b")
    do(f"RemoveClientIDFrom{kind}", provider, **name, ClientID="a")
    do(f"Update{kind}Thumbprint", provider, **name, ThumbprintList=["f" * 40])
    got = do(f"Get{kind}", provider, **name)
    assert (got["Url"], got["ClientIDList"], got["ThumbprintList"]) == ("id.example.com/realm", ["b"], ["f" * 40])
    assert do(f"List{kind}s", "*")[f"{kind}List"] == [{"Arn": root.arn(provider)}]
    do.tags(kind, provider, **name)
    do(f"Delete{kind}", provider, **name)


def test_each_operation_works_and_demands_its_own_action_and_target(root):
    do = Walk(root)
    for walk in [walk_users, walk_groups, walk_roles, walk_managed_policies, walk_providers]:
        walk(do, root)
    do("DeleteUser", "user/ann", UserName="ann")
    do("CreateAccountAlias", "*", AccountAlias="acme")
    assert do("ListAccountAliases", "*")["AccountAliases"] == ["acme"]
    assert refusal(root.iam.delete_account_alias, AccountAlias="other") == "NoSuchEntity"
    do("DeleteAccountAlias", "*", also=[allow("iam:ListAccountAliases")], AccountAlias="acme")
    summary = do("GetAccountSummary", "*")["SummaryMap"]
    assert [summary[kind] for kind in ["Users", "Groups", "Roles", "Policies", "Providers"]] == [2, 0, 0, 0, 0]
    table = (TOP / "client/gateway/src/s3/iam/operation.rs").read_text()
    assert do.called | STS == set(re.findall(r"^ {8}([A-Z]\w+)\(.*\) =>", table, flags=re.MULTILINE))


def test_callers_learn_who_they_are(root):
    ann = root.user("ann")
    role = root.role("ci", root.arn("user/ann"))
    assumed = ann.sts.assume_role(RoleArn=role, RoleSessionName="job")
    session = f"arn:aws:sts::{root.tenant:012}:assumed-role/ci/job"
    keys = [root, root.session(), ann, ann.session(), Key(root.cluster, assumed["Credentials"])]
    expected = [root.arn("root"), root.arn(f"user/{root.access}"), root.arn("user/ann"), root.arn("user/ann"), session]
    assert [key.sts.get_caller_identity()["Arn"] for key in keys] == expected
    assert (root.iam.get_user()["User"]["Arn"], assumed["AssumedRoleUser"]["Arn"]) == (root.arn("root"), session)


def test_lists_come_in_pages_and_built_in_policies_last(root):
    for name in "cab":
        root.iam.create_policy(PolicyName=name, PolicyDocument=policy(allow("s3:GetObject")), Tags=[{"Key": key, "Value": ""} for key in "zxy"])

    def listed(operation, member, field, size=2, **parameters):
        pages = list(root.iam.get_paginator(operation).paginate(PaginationConfig={"PageSize": size}, **parameters))
        assert all(len(page[member]) <= size for page in pages)
        return [item[field] for page in pages for item in page[member]]

    built_in = listed("list_policies", "Policies", "PolicyName", Scope="AWS")
    assert "AmazonS3ReadOnlyAccess" in built_in and len(set(built_in)) == len(built_in)
    for size in [2, 3, 100]:
        assert listed("list_policies", "Policies", "PolicyName", size) == ["a", "b", "c", *built_in]
    assert listed("list_policy_tags", "Tags", "Key", PolicyArn=root.arn("policy/a")) == ["x", "y", "z"]
    root.user("ann")
    for arn in [READ_ONLY, root.arn("policy/b")]:
        root.iam.attach_user_policy(UserName="ann", PolicyArn=arn)
    assert listed("list_policies", "Policies", "Arn", OnlyAttached=True) == [root.arn("policy/b"), READ_ONLY]


def test_what_cannot_be_honoured_is_refused(root):
    root.user("ann")
    root.iam.create_policy(PolicyName="own", PolicyDocument=policy(allow("s3:*")))
    role = {"RoleArn": root.role("ci", root.arn("root")), "RoleSessionName": "job"}
    assert refusal(root.iam.create_user, UserName="bounded", PermissionsBoundary=READ_ONLY) == "ValidationError"
    assert refusal(root.iam.get_user, UserName="bounded") == "NoSuchEntity"
    factor = {"SerialNumber": "123456789", "TokenCode": "123456"}
    assert refusal(root.sts.get_session_token, **factor) == "ValidationError"
    misspelt = {"RoleArn": root.arn("rol/ci")}
    for more in [factor, misspelt, {"PolicyArns": [{"arn": READ_ONLY}]}, {"Tags": [{"Key": "a", "Value": "b"}]}, {"SourceIdentity": "me"}]:
        assert refusal(root.sts.assume_role, **role | more) == "ValidationError", more
    for arn in ["arn:aws:iam::aws:policy/own", "arn:aws:iam::000000000001:policy/own", root.arn("policy/AdministratorAccess")]:
        assert refusal(root.iam.attach_user_policy, UserName="ann", PolicyArn=arn) == "NoSuchEntity", arn
    assert refusal(root.iam.put_user_policy, UserName="ann", PolicyName="p", PolicyDocument="{}") == "MalformedPolicyDocument"
    assert refusal(root.iam.get_access_key_last_used, AccessKeyId=root.access) == "InvalidAction"


def test_a_signature_covers_the_service_the_body_and_the_token(root):
    def post(headers, body):
        return requests.post(root.cluster.s3, body, headers=headers, timeout=30)

    headers, body = signed(root, "iam", Action="CreateUser", UserName="ann")
    assert code_of(post(headers, body + "a")) == (403, "SignatureDoesNotMatch")
    assert code_of(post({"Content-Type": headers["Content-Type"]}, body)) == (403, "MissingAuthenticationToken")
    for service in ["s3", "sts"]:
        assert code_of(post(*signed(root, service, Action="CreateUser", UserName="ann"))) == (400, "IncompleteSignature")
    assert code_of(post(*signed(root, "iam", Action="CreateUser", UserName="a" * 200_000))) == (400, "ValidationError")
    assert post(headers, body).status_code == 200
    session = root.session()
    for token in [None, "0" * 64]:
        assert refusal(Key(root.cluster, session.fields | {"SessionToken": token}).sts.get_caller_identity) == "InvalidClientTokenId"
    url = session.sts.generate_presigned_url("get_caller_identity", HttpMethod="GET")
    assert f"<Account>{root.tenant:012}</Account>" in requests.get(url, timeout=30).text


def test_a_limited_or_temporary_key_gets_no_wider_one_and_no_longer_life(root):
    bucket, ann = root.bucket(), root.user("ann", allow("*"))
    role = root.role("wide", root.arn("root"), allow("*"))
    limit = policy(allow(["s3:GetObject", "iam:*", "sts:*"]))
    # As MinIO's clients ask: without a role, or with an ARN that means nothing.
    minio = AssumeRoleProvider(sts_endpoint=root.cluster.s3, access_key=ann.access, secret_key=ann.secret, policy=limit, region="us-east-1").retrieve()
    without_role = Key(root.cluster, {"AccessKeyId": minio.access_key, "SecretAccessKey": minio.secret_key, "SessionToken": minio.session_token})
    limited = [without_role, ann.assume("arn:xxx:xxx:xxx:xxxx", Policy=limit), ann.assume(role, Policy=limit)]
    for key in limited:
        assert key.s3.get_object(Bucket=bucket, Key="file")["Body"].read() == b"bytes"
        assert refusal(key.s3.put_object, Bucket=bucket, Key="new") == DENIED
        assert refusal(key.assume, arn=role) == DENIED
    for key in [*limited, ann.session()]:
        assert refusal(key.session) == refusal(key.assume, arn="arn:xxx:xxx:xxx:xxxx") == DENIED
        assert refusal(key.iam.create_access_key, UserName="ann") == DENIED
        assert refusal(key.iam.attach_user_policy, UserName="ann", PolicyArn=READ_ONLY) == DENIED
    of_minio = ann.assume("arn:xxx:xxx:xxx:xxxx", DurationSeconds=604800, Policy=policy(allow("s3:*", f"arn:aws:s3:::{bucket}/*")))
    assert of_minio.s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 1
    assert of_minio.fields["Expiration"] <= datetime.now(UTC) + timedelta(hours=12)
    short = ann.assume(role, DurationSeconds=900)
    assert short.fields["Expiration"] <= datetime.now(UTC) + timedelta(seconds=900)
    assert short.assume(role, DurationSeconds=3600).fields["Expiration"] == short.fields["Expiration"]
    assert refusal(short.iam.attach_role_policy, RoleName="wide", PolicyArn=READ_ONLY) == DENIED
    assert refusal(ann.assume, arn=role, DurationSeconds=3601) == refusal(ann.session, DurationSeconds=43201) == "ValidationError"


def test_rotating_ones_own_key_changes_nothing_else(root):
    bucket, old, other = root.bucket(), root.user("ann", allow("s3:GetObject")), root.user("anna")
    root.iam.attach_user_policy(UserName="ann", PolicyArn="arn:aws:iam::aws:policy/ManageOwnKeys")
    before = old.iam.get_user()["User"]
    new = Key(root.cluster, old.iam.create_access_key()["AccessKey"])
    new.iam.update_access_key(AccessKeyId=old.access, Status="Inactive")
    assert refusal(old.s3.get_object, Bucket=bucket, Key="file") in ENDED
    new.iam.delete_access_key(AccessKeyId=old.access)
    assert [key["AccessKeyId"] for key in new.iam.list_access_keys()["AccessKeyMetadata"]] == [new.access]
    assert new.iam.get_user()["User"] == before and new.s3.get_object(Bucket=bucket, Key="file")["Body"].read() == b"bytes"
    assert refusal(new.s3.put_object, Bucket=bucket, Key="new") == refusal(new.iam.create_access_key, UserName="anna") == DENIED
    for access in [other.access, root.access]:
        assert refusal(new.iam.delete_access_key, AccessKeyId=access) == DENIED
        assert refusal(new.iam.delete_access_key, UserName="ann", AccessKeyId=access) == "NoSuchEntity"


def test_no_right_on_identities_leads_to_one_on_the_cluster(server):
    def administers(key):
        return requests.get(f"{server.api}/v1/admin/status", auth=(key.access, key.secret), timeout=30).status_code != 403

    administrator, root = Key(server, {"AccessKeyId": server.access, "SecretAccessKey": server.secret}), Account(server, tenant=1)
    assert refusal(administrator.iam.update_access_key, AccessKeyId=server.access, Status="Inactive") == "ValidationError"
    assert refusal(administrator.iam.delete_access_key, AccessKeyId=server.access) == "ValidationError"
    ann = root.user("ann", allow("*"))
    made = [Key(server, key.iam.create_access_key()["AccessKey"]) for key in [administrator, root, ann]]
    session = administrator.assume(root.role("all", root.arn("root"), allow("*")))
    assert administers(administrator) and not any(map(administers, [root, ann, session, administrator.session(), *made]))
    server.cli("admin", "group", "create", "operators", "--cluster", "admin")
    server.cli("admin", "user", "create", "boss", "--cluster", "admin")
    for key in [root, ann, session]:
        assert refusal(key.iam.update_access_key, AccessKeyId=server.access, Status="Inactive") == DENIED
        assert refusal(key.iam.add_user_to_group, GroupName="operators", UserName="ann") == DENIED
        assert refusal(key.iam.create_access_key, UserName="boss") == refusal(key.iam.delete_user, UserName="boss") == DENIED


def test_a_recreated_user_or_role_inherits_nothing(root):
    bucket, ann, bob = root.bucket(), root.user("ann"), root.user("bob")
    file = {"Bucket": bucket, "Key": "file"}
    role, reader = root.role("for-ann", root.arn("user/ann")), root.role("reader", root.arn("user/bob"))
    named = {"Principal": {"AWS": [root.arn("user/ann"), reader]}}
    root.s3.put_bucket_policy(Bucket=bucket, Policy=policy(allow("s3:GetObject", f"arn:aws:s3:::{bucket}/*") | named))
    before = [ann, ann.session(), bob.assume(reader)]
    assert all(key.s3.head_object(**file) for key in before) and ann.assume(role)
    root.remove_user("ann")
    root.iam.delete_role(RoleName="reader")
    new = root.user("ann")
    assert root.role("reader", root.arn("user/bob")) == reader
    assert all(refusal(key.s3.get_object, **file) in ENDED for key in before)
    assert refusal(new.s3.get_object, **file) == refusal(bob.assume(reader).s3.get_object, **file) == refusal(new.assume, arn=role) == DENIED


def test_a_flood_of_assume_role_is_throttled_while_files_are_served(root):
    bucket, ann = root.bucket(), root.user("ann")
    role = root.role("ci", root.arn("user/ann"))
    headers, body = signed(ann, "sts", Action="AssumeRole", RoleArn=role, RoleSessionName="flood")
    connections = [http.client.HTTPConnection(urlsplit(root.cluster.s3).netloc, timeout=60) for _ in range(200)]
    answers = set()

    def flood():
        # However slowly they are sent, they arrive at once.
        os.kill(server := int(root.cluster.pids[0]), signal.SIGSTOP)
        try:
            for connection in connections:
                connection.request("POST", "/", body, headers)
        finally:
            os.kill(server, signal.SIGCONT)
        content = str(len(answers)).encode()
        root.s3.put_object(Bucket=bucket, Key="file", Body=content)
        assert root.s3.get_object(Bucket=bucket, Key="file")["Body"].read() == content
        for connection in connections:
            response = connection.getresponse()
            answers.add((response.status, *re.findall("<Code>(.*)</Code>", response.read().decode())))
        return (400, "Throttling") in answers

    for connection in connections:
        connection.connect()
    eventually(flood)
    for connection in connections:
        connection.close()
    assert answers == {(200,), (400, "Throttling")}
    assert ann.assume(role)


def test_a_temporary_key_expires_and_its_row_goes(server):
    def is_stored():
        done = server.cli("admin", "explain", "s3:ListAllMyBuckets", "*", "--key", session.access, check=False)
        return b"there is no access key" not in done.stderr

    # No life under 15 minutes can be asked for, but a key ends with the one that it was got with. A busy machine needs more time to see it alive.
    for seconds in (3, 15, 60):
        asked = {"name": "brief", "grants": ["*=list"], "expires": f"{datetime.now(UTC) + timedelta(seconds=seconds):%Y-%m-%dT%H:%M:%SZ}"}
        brief = requests.post(f"{server.api}/v1/admin/keys", json=asked, auth=(server.access, server.secret), timeout=30).json()
        with contextlib.suppress(ClientError, KeyError):
            session = Key(server, {"AccessKeyId": brief["access_key"], "SecretAccessKey": brief["secret_key"]}).session()
            if is_stored():
                break
    else:
        pytest.fail("no temporary key was seen in the state")
    eventually(lambda: not is_stored())
    assert refusal(session.s3.list_buckets) == refusal(session.sts.get_caller_identity) == "ExpiredToken"


def test_an_upload_survives_the_renewal_of_its_key_and_not_the_removal_of_its_user(root):
    bucket, ann = root.bucket(), root.user("ann", allow("s3:PutObject"))
    role = root.role("writer", root.arn("user/ann"), allow("s3:PutObject"))

    def begin(renew):
        upload = {"Bucket": bucket, "Key": "large"}
        upload["UploadId"] = renew().s3.create_multipart_upload(**upload)["UploadId"]
        part = {"PartNumber": 1, "ETag": renew().s3.upload_part(**upload, PartNumber=1, Body=upload["UploadId"])["ETag"]}
        return renew(), upload, {"MultipartUpload": {"Parts": [part]}}

    unfinished = []
    for renew in [ann.session, lambda: ann.assume(role)]:
        key, upload, parts = begin(renew)
        key.s3.complete_multipart_upload(**upload, **parts)
        assert root.s3.get_object(Bucket=bucket, Key="large")["Body"].read().decode() == upload["UploadId"]
        unfinished.append(begin(renew))
    root.remove_user("ann")
    for key, upload, parts in unfinished:
        assert refusal(key.s3.upload_part, **upload, PartNumber=2, Body=b"more") in ENDED
        assert refusal(key.s3.complete_multipart_upload, **upload, **parts) in ENDED


RETAINED = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": datetime(2100, 1, 1, tzinfo=UTC)}


@pytest.mark.parametrize("holder", ["bucket", "user"])
@pytest.mark.parametrize(
    "key, value, headers",
    [
        ("s3:x-amz-server-side-encryption", "AES256", {"ServerSideEncryption": "AES256"}),
        ("s3:x-amz-server-side-encryption-aws-kms-key-id", "key1", {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "key1"}),
        ("s3:x-amz-storage-class", "STANDARD", {"StorageClass": "STANDARD"}),
        ("s3:RequestObjectTag/team", "red", {"Tagging": "team=red"}),
        ("s3:object-lock-mode", "GOVERNANCE", RETAINED),
    ],
)
def test_a_header_that_a_policy_demands_counts_for_the_parts_of_the_upload_that_began_with_it(root, holder, key, value, headers):
    place = {"Bucket": f"parts-{root.tenant}", "Key": "large"}
    root.s3.create_bucket(Bucket=place["Bucket"], ObjectLockEnabledForBucket=True)
    without = {"UploadId": root.s3.create_multipart_upload(**place)["UploadId"], **place}
    demand = {"Effect": "Deny", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{place['Bucket']}/*", "Condition": {"StringNotEquals": {key: value}}}
    if holder == "bucket":
        root.s3.put_bucket_policy(Bucket=place["Bucket"], Policy=policy({**demand, "Principal": "*"}))
    s3 = root.user("ann", allow("s3:*"), *[demand] * (holder == "user")).s3
    assert refusal(s3.put_object, **place) == refusal(s3.create_multipart_upload, **place) == "AccessDenied"
    # Nothing is stored of the class STANDARD, so every upload has it.
    assert "StorageClass" in headers or refusal(s3.upload_part, **without, PartNumber=1, Body=b"x") == "AccessDenied"
    upload, body = {"UploadId": s3.create_multipart_upload(**place, **headers)["UploadId"], **place}, bytes(1 << 20)
    parts = [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=body)["ETag"]}]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    assert s3.get_object(**place)["Body"].read() == body


def test_a_tag_that_is_forbidden_meanwhile_stops_its_upload(root):
    place = {"Bucket": root.bucket(), "Key": "large"}
    upload = {"UploadId": root.s3.create_multipart_upload(**place, Tagging="team=red")["UploadId"], **place}
    parts = [{"PartNumber": 1, "ETag": root.s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]}]
    denial = {"Effect": "Deny", "Principal": "*", "Condition": {"StringEquals": {"s3:RequestObjectTag/team": "red"}}}
    root.s3.put_bucket_policy(Bucket=place["Bucket"], Policy=policy(allow("s3:PutObject", f"arn:aws:s3:::{place['Bucket']}/*") | denial))
    assert refusal(root.s3.complete_multipart_upload, **upload, MultipartUpload={"Parts": parts}) == DENIED


def test_the_end_of_an_upload_may_repeat_its_encryption_and_name_no_other(root):
    place, s3 = {"Bucket": root.bucket(), "Key": "large"}, root.client("s3")
    s3.meta.events.register("before-sign.s3.CompleteMultipartUpload", lambda request, **_: request.headers.add_header("x-amz-server-side-encryption", "AES256"))

    def complete(**headers):
        upload = {"UploadId": s3.create_multipart_upload(**place, **headers)["UploadId"], **place}
        parts = [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]}]
        return s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})

    assert refusal(complete) == refusal(complete, ServerSideEncryption="aws:kms", SSEKMSKeyId="key1") == "InvalidArgument"
    assert complete(ServerSideEncryption="AES256")["ServerSideEncryption"] == "AES256"


@pytest.mark.parametrize("version", ["s3v4", "s3"])
def test_urls_and_forms_of_a_temporary_key_need_its_token_and_end_with_it(root, version):
    bucket, ann = root.bucket(), root.user("ann", allow("s3:*"))
    session = ann.session()

    def statuses(token):
        s3 = Key(root.cluster, session.fields | {"SessionToken": token}).client("s3", signature_version=version)
        get, put = (s3.generate_presigned_url(f"{verb}_object", {"Bucket": bucket, "Key": "file"}) for verb in ["get", "put"])
        form = s3.generate_presigned_post(bucket, "posted")
        posted = requests.post(form["url"], form["fields"], files={"file": b"posted"}, timeout=30)
        return [response.status_code for response in [requests.get(get, timeout=30), requests.put(put, b"put", timeout=30), posted]]

    assert statuses(None) == statuses(ann.session().token) == [400] * 3
    assert statuses(session.token) == [200, 200, 204]
    assert [root.s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in ["file", "posted"]] == [b"put", b"posted"]
    root.iam.update_access_key(AccessKeyId=ann.access, Status="Inactive")
    assert set(statuses(session.token)) <= {400, 403}
