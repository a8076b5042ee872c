apiVersion: v2
name: cairn
description: Cairn, a distributed file store with an S3 interface
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.27.0-0"
