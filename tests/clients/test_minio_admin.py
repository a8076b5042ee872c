"""MinIO's administration API, as MinIO's SDK for Python calls it. test_mc.py has the same with `mc`."""

import hashlib
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from conftest import Cluster, eventually
from minio.credentials import StaticProvider
from minio.error import MinioAdminException
from minio.minioadmin import MinioAdmin


@pytest.fixture(scope="module")
def store(base):
    cluster = Cluster(base / "minio-admin", "--nodes", "1", "--replicas", "1")
    for name in ("media", "other"):
        cluster.boto3().create_bucket(Bucket=name)
    cluster.boto3().put_object(Bucket="media", Key="a", Body=b"abc")
    yield cluster
    cluster.close()


def admin(store, key=None):
    credentials = StaticProvider(*key or (store.access, store.secret))
    return MinioAdmin(endpoint=store.s3.removeprefix("http://"), credentials=credentials, secure=False)


def refusal(call, *arguments, **options):
    """The status and the document of the error that a call ends with."""
    with pytest.raises(MinioAdminException) as raised:
        call(*arguments, **options)
    return int(raised.value._code), json.loads(raised.value._body)


def allow(action, *resources):
    return {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": [action], "Resource": [f"arn:aws:s3:::{name}" for name in resources]}]}


def may(store, key, operation="get_object", **arguments):
    try:
        getattr(store.boto3(key=key), operation)(**arguments or {"Bucket": "media", "Key": "a"})
    except ClientError as error:
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 403, error
        return False
    return True


def signed(store, method, path, body=b"", sent=None):
    """A request that is signed for `body` and has `sent`."""
    request = AWSRequest(method, f"{store.s3}/minio/admin/{path}", data=body)
    S3SigV4Auth(Credentials(store.access, store.secret), "s3", store.region).add_auth(request)
    assert request.headers["X-Amz-Content-SHA256"] == hashlib.sha256(body).hexdigest()
    return requests.request(method, request.url, headers=dict(request.headers), data=body if sent is None else sent)


def test_a_script_that_makes_a_user_with_a_policy_can_run_twice(store):
    root, app = admin(store), ("app", "app-secret-1")
    for _ in range(2):
        root.user_add(*app)
        root.policy_add("media", policy=allow("s3:*", "media/*"))
        root.attach_policy(["media"], user="app")
    assert may(store, app) and may(store, app, "list_objects_v2", Bucket="media"), "in MinIO, media/* is the bucket too"
    assert not may(store, app, "list_objects_v2", Bucket="other")
    assert json.loads(root.user_list())["app"] == {"status": "enabled", "policyName": "media", "memberOf": []}
    assert {"media", "readwrite"} <= json.loads(root.policy_list()).keys()
    assert refusal(root.policy_remove, "media")[0] == 409
    assert json.loads(admin(store, app).user_info("app"))["policyName"] == "media"
    assert refusal(admin(store, app).user_add, "friend", "friend-secret")[1]["Code"] == "AccessDenied"
    assert refusal(admin(store, app).attach_policy, ["consoleAdmin"], user="app")[0] == 403

    root.user_disable("app")
    root.user_add("app", "app-secret-2")
    assert json.loads(root.user_info("app")) == {"status": "disabled", "policyName": "media", "memberOf": []}
    assert not may(store, ("app", "app-secret-2"))
    root.user_enable("app")
    eventually(lambda: may(store, ("app", "app-secret-2")), 5)
    assert not may(store, app)

    root.user_remove("app")
    root.policy_remove("media")
    assert refusal(root.user_info, "app")[1]["Code"] == "XMinioAdminNoSuchUser"
    assert refusal(root.policy_info, "media")[1]["Code"] == "XMinioAdminNoSuchPolicy"


def test_groups_give_their_policies_and_service_accounts_have_at_most_those_of_their_user(store):
    root, ann, job = admin(store), ("ann", "ann-secret"), ("ann-job", "job-secret")
    root.user_add(*ann)
    assert refusal(root.group_add, "team", ["ann", "nobody"])[0] == 404 and json.loads(root.group_list()) == []
    root.group_add("team", ["ann"])
    root.policy_set("readwrite,ManageOwnKeys", group="team")
    entities = json.loads(root.get_policy_entities([], [], ["readwrite"]))
    assert entities["policyMappings"] == [{"policy": "readwrite", "users": [], "groups": ["team"]}]

    own = admin(store, ann)
    assert json.loads(own.user_info("ann")) == {"status": "enabled", "policyName": "", "memberOf": ["team"]}
    assert refusal(own.user_info, "nobody")[0] == 403
    own.add_service_account(access_key=job[0], secret_key=job[1], name="job", description="at night", policy=allow("s3:GetObject", "*"))
    [listed] = json.loads(root.list_service_account("ann"))["accounts"]
    assert (listed["accessKey"], listed["parentUser"], listed["name"], listed["description"]) == ("ann-job", "ann", "job", "at night")
    assert may(store, job) and not may(store, job, "put_object", Bucket="media", Key="b")
    assert refusal(admin(store, job).add_service_account)[0] == 403

    assert refusal(root.group_remove, "team")[0] == 409
    root.group_remove("team", ["ann"])
    eventually(lambda: not may(store, job), 5)
    root.group_remove("team")
    root.delete_service_account("ann-job")
    assert refusal(root.get_service_account, "ann-job")[1]["Code"] == "XMinioAdminServiceAccountNotFound"


def test_a_user_that_cannot_have_its_key_is_not_made(store):
    root = admin(store)
    root.user_add("bob", "bob-secret")
    for name, secret in [("eve", "short"), ("eve+x", "eve-secret"), ("Bob", "bob-secret"), (store.access, "other-secret")]:
        assert refusal(root.user_add, name, secret)[0] in (400, 409), name
    assert not {"eve", "eve+x", "Bob", store.access} & json.loads(root.user_list()).keys()
    assert may(store, (store.access, store.secret))


def test_quota_and_info_are_those_of_the_cluster(store):
    root = admin(store)
    root.bucket_quota_set("other", 1 << 20)
    assert json.loads(store.cli("--json", "bucket", "quota", "other").stdout.splitlines()[0])["quota_bytes"] == 1 << 20
    assert json.loads(root.bucket_quota_get("other"))["size"] == 1 << 20
    info = json.loads(root.info())
    assert (info["buckets"], info["objects"], info["usage"]) == ({"count": 2}, {"count": 1}, {"size": 3})
    assert [(server["state"], [drive["state"] for drive in server["drives"]]) for server in info["servers"]] == [("online", ["ok"])]
    assert {bucket["name"]: bucket["size"] for bucket in json.loads(root.account_info())["Buckets"]} == {"media": 3, "other": 0}

    root.user_add("guest", "guest-secret")
    guest = admin(store, ("guest", "guest-secret"))
    assert refusal(guest.info)[0] == refusal(guest.bucket_quota_set, "other", 0)[0] == 403
    root.policy_set("readwrite", user="guest")
    info = json.loads(guest.info())
    assert info["usage"] == {"size": 3} and "drives" not in info["servers"][0]


def test_what_is_not_signed_or_not_served_is_refused(store):
    text = json.dumps(allow("s3:GetObject", "media/*")).encode()
    assert requests.get(f"{store.s3}/minio/admin/v3/groups").status_code == 403
    assert refusal(admin(store, (store.access, "wrong-secret")).group_list)[1]["Code"] == "SignatureDoesNotMatch"
    assert signed(store, "PUT", "v3/add-canned-policy?name=p", text, text.replace(b"media", b"other")).json()["Code"] == "XAmzContentSHA256Mismatch"
    assert signed(store, "PUT", "v3/add-canned-policy?name=p", b" " * 70_000 + text).json()["Code"] == "EntityTooLarge"
    assert "s3:Fly" in signed(store, "PUT", "v3/add-canned-policy?name=p", text.replace(b"GetObject", b"Fly")).json()["Message"]
    assert "encrypted" in signed(store, "PUT", "v3/add-user?accessKey=plain", b'{"secretKey": "plain-secret"}').json()["Message"]
    assert signed(store, "GET", "v4/info").status_code == 426
    answer = signed(store, "POST", "v3/service?action=restart")
    assert answer.status_code == 501 and "cairn admin" in answer.json()["Message"]


def test_a_bucket_called_minio_has_objects_at_these_paths(store):
    s3 = store.boto3()
    s3.create_bucket(Bucket="minio")
    s3.put_object(Bucket="minio", Key="admin/v3/groups", Body=b"an object")
    assert signed(store, "GET", "v3/groups").content == b"an object"
    s3.delete_object(Bucket="minio", Key="admin/v3/groups")
    s3.delete_bucket(Bucket="minio")
    assert isinstance(signed(store, "GET", "v3/groups").json(), list)


def test_a_new_secret_ends_the_connections_that_were_opened_with_the_old_one(store, tmp_path):
    root, (reading, writing) = admin(store), os.pipe()
    root.user_add("thief", "stolen-secret")
    root.attach_policy(["readwrite"], user="thief")
    (tmp_path / "key").touch(0o600)
    (tmp_path / "key").write_text("thief\nstolen-secret\n")
    with ThreadPoolExecutor() as pool, open(writing, "wb", buffering=0) as pipe:
        put = pool.submit(store.cli, "--key-file", tmp_path / "key", "put", "-", "cairn://media/late", stdin=reading, check=False)
        put.add_done_callback(lambda _: os.close(reading))
        # More than a pipe holds, so the program has connected when this returns.
        pipe.write(bytes(1 << 20))
        root.user_add("thief", "another-secret")
        time.sleep(1.5)
    assert put.result().returncode == 4, put.result().stderr
    assert "Contents" not in store.boto3().list_objects_v2(Bucket="media", Prefix="late")
