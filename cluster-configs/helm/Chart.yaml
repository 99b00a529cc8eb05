apiVersion: v2
name: helios
description: A highly available Redis-protocol store on Raft, with optional SMTP nodes
type: application
version: 0.10.0
appVersion: 0.10.0
keywords: [redis, valkey, raft, smtp]
