apiVersion: v2
name: sandstore
description: A distributed store for files, S3 objects, key-value tables and search
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.30.0-0"
keywords: [storage, s3, key-value, search, raft]
