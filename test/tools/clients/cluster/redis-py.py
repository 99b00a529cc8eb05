"""redis-py 5 or later in Cluster mode. The application itself renews its subscription."""

import sys
import time

from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisClusterException, RedisError

CHANNEL = "{news}feed"
name, library, keys, *ports = sys.argv[1:]


def connect():
    seeds = [ClusterNode("127.0.0.1", int(port)) for port in ports]
    return RedisCluster(startup_nodes=seeds, decode_responses=True)


def receive_until_unsubscribed(cluster):
    pubsub = cluster.pubsub()
    pubsub.ssubscribe(CHANNEL)
    owner = cluster.get_node_from_key(CHANNEL)
    while True:
        message = pubsub.get_sharded_message(timeout=1, target_node=owner) or {}
        if message.get("type") == "sunsubscribe":
            return
        if message.get("type") == "smessage":
            print(message["data"])


with connect() as cluster:
    cluster.function_load(library)
    for key in keys.split(","):
        print(cluster.fcall(name, 1, key))
    cluster.config_set("set-max-intset-entries", 77, target_nodes=cluster.ALL_NODES)
    cluster.acl_setuser(name, enabled=True, passwords=["+secret"], target_nodes=cluster.ALL_NODES)
print("ready")

while True:
    try:
        with connect() as cluster:
            receive_until_unsubscribed(cluster)
    except (RedisError, RedisClusterException) as error:
        print(error, file=sys.stderr)
        time.sleep(0.5)
