apiVersion: v2
name: helios
description: A highly available Redis-protocol store on Raft, with optional SMTP nodes
type: application
version: 0.14.0
appVersion: 0.14.0
keywords: [redis, valkey, raft, smtp]
