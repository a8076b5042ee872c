"""OpenTofu with its AWS provider. Both come from conda-forge: `tofu` on PATH, and the provider in `plugins` beside a `bin` of PATH."""

import json
import os
import subprocess
from pathlib import Path

from conftest import Cluster
from iam_accounts import Account, Key

CONFIGURATION = """
variable "endpoint" {}
variable "action" {}

provider "aws" {
  region                  = "us-east-1"
  skip_metadata_api_check = true
  endpoints {
    iam = var.endpoint
    sts = var.endpoint
  }
}

data "aws_caller_identity" "root" {}
data "aws_iam_policy" "built_in" { name = "AmazonS3ReadOnlyAccess" }
data "aws_iam_policy_document" "files" {
  statement {
    actions   = [var.action]
    resources = ["arn:aws:s3:::home/&{aws:username}/*"]
  }
}

resource "aws_iam_account_alias" "account" { account_alias = "acme" }
resource "aws_iam_user" "ann" {
  name          = "ann"
  path          = "/staff/"
  force_destroy = true
  tags          = { may = var.action }
}
resource "aws_iam_access_key" "ann" { user = aws_iam_user.ann.name }
resource "aws_iam_group" "staff" { name = "staff" }
resource "aws_iam_user_group_membership" "ann" {
  user   = aws_iam_user.ann.name
  groups = [aws_iam_group.staff.name]
}
resource "aws_iam_policy" "files" {
  name        = "files"
  description = "One's own folder"
  policy      = data.aws_iam_policy_document.files.json
  tags        = { may = var.action }
}
resource "aws_iam_openid_connect_provider" "ci" {
  url             = "https://ci.example.com/tokens"
  client_id_list  = ["cairn"]
  thumbprint_list = ["ffffffffffffffffffffffffffffffffffffffff"]
  tags            = { may = var.action }
}
resource "aws_iam_role" "ci" {
  name                 = "ci"
  description          = var.action
  max_session_duration = 7200
  tags                 = { may = var.action }
  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      { Effect = "Allow", Action = "sts:AssumeRole", Principal = { AWS = aws_iam_user.ann.arn } },
      {
        Effect    = "Allow"
        Action    = "sts:AssumeRoleWithWebIdentity"
        Principal = { Federated = aws_iam_openid_connect_provider.ci.arn }
        Condition = { StringEquals = { "${aws_iam_openid_connect_provider.ci.url}:sub" = "repo:acme/site" } }
      },
    ]
  })
}

output "account" { value = data.aws_caller_identity.root.account_id }
output "key" {
  value     = { AccessKeyId = aws_iam_access_key.ann.id, SecretAccessKey = aws_iam_access_key.ann.secret }
  sensitive = true
}
"""
POLICIES = """
resource "aws_iam_KIND_policy" "inline" {
  KIND   = aws_iam_KIND.NAME.name
  policy = data.aws_iam_policy_document.files.json
}
resource "aws_iam_KIND_policy_attachment" "managed" {
  for_each   = { own = aws_iam_policy.files.arn, built_in = data.aws_iam_policy.built_in.arn }
  KIND       = aws_iam_KIND.NAME.name
  policy_arn = each.value
}
"""


def plugins():
    found = [Path(folder).with_name("plugins") for folder in os.get_exec_path() if Path(folder).name == "bin"]
    found = [folder for folder in found if (folder / "registry.terraform.io/hashicorp/aws").is_dir()]
    assert found, "install terraform-provider-aws from conda-forge, and put the `bin` of its prefix on PATH"
    return found[0]


def test_opentofu_applies_plans_no_change_and_destroys(base, tmp_path, request):
    cluster = Cluster(base / "opentofu", "--nodes", "1")
    request.addfinalizer(cluster.close)
    root = Account(cluster)
    required = 'terraform {\n  required_providers {\n    aws = { source = "registry.terraform.io/hashicorp/aws" }\n  }\n}\n'
    owners = {"user": "ann", "group": "staff", "role": "ci"}
    policies = "".join(POLICIES.replace("KIND", kind).replace("NAME", name) for kind, name in owners.items())
    (tmp_path / "main.tf").write_text(required + CONFIGURATION + policies)
    environment = cluster.environment() | {"AWS_ACCESS_KEY_ID": root.access, "AWS_SECRET_ACCESS_KEY": root.secret, "TF_VAR_endpoint": cluster.s3}

    def tofu(*arguments, action="s3:GetObject"):
        variables = environment | {"TF_VAR_action": action, "TF_INPUT": "0", "TF_CLI_CONFIG_FILE": os.devnull}
        done = subprocess.run(["tofu", *arguments, "-no-color"], cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout[-4000:] + done.stderr
        return done.stdout

    tofu("init", f"-plugin-dir={plugins()}")
    for action in ["s3:GetObject", "s3:PutObject"]:
        tofu("apply", "-auto-approve", action=action)
        tofu("plan", "-detailed-exitcode", action=action)
    outputs = json.loads(tofu("output", "-json"))
    assert outputs["account"]["value"] == f"{root.tenant:012}"
    root.s3.create_bucket(Bucket="home")
    ann = Key(cluster, outputs["key"]["value"])
    ann.s3.put_object(Bucket="home", Key="ann/file")
    assert ann.assume(root.arn("role/ci")).s3.head_object(Bucket="home", Key="ann/file")
    tofu("destroy", "-auto-approve")
    summary = root.iam.get_account_summary()["SummaryMap"]
    assert [summary[kind] for kind in ["Users", "Groups", "Roles", "Policies", "Providers"]] == [0] * 5
