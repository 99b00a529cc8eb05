"""Writers that use redis-py. Usage: redis-py.py MODE WRITES PORT...

Prints a line when they write. After a line on standard input each stops when it has made WRITES more
writes, and the outcome is printed as JSON.
"""

import json
import logging
import sys
import threading
import time

import redis
from redis.cluster import ClusterNode, RedisCluster
from redis.sentinel import Sentinel

HOST = "127.0.0.1"
GIVE_UP = 20

mode, after, *ports = sys.argv[1:]
logging.disable(logging.CRITICAL)
# redis-py 4 destroys objects that it has not finished.
sys.unraisablehook = lambda _: None


def connect():
    if mode == "cluster":
        return RedisCluster(startup_nodes=[ClusterNode(HOST, int(port)) for port in ports])
    if mode == "sentinel":
        return Sentinel([(HOST, int(port)) for port in ports]).master_for("mymaster")
    return redis.Redis(HOST, int(ports[0]))


failed = {}
finishing = threading.Event()
given_up = threading.Event()


def write(client, key):
    left = int(after)
    while left > 0 and not given_up.is_set():
        try:
            client.incr(key)
            if finishing.is_set():
                left -= 1
        except Exception as error:
            what = f"{type(error).__name__}: {error}"[:100]
            failed[what] = failed.get(what, 0) + 1
            time.sleep(0.05)
        time.sleep(0.001)


keys = ["{06S}a", "{06S}b", "{06S}c", "{06S}d"]
# RedisCluster of redis-py 4 takes masters for replicas when two of its threads get the same MOVED.
clients = [connect() for _ in keys] if mode == "cluster" else [connect()] * len(keys)
for client, key in zip(clients, keys):
    client.incr(key)
threads = [threading.Thread(target=write, args=each, daemon=True) for each in zip(clients, keys)]
for thread in threads:
    thread.start()
print("writing", flush=True)
sys.stdin.readline()
finishing.set()
deadline = time.monotonic() + GIVE_UP
for thread in threads:
    thread.join(max(0, deadline - time.monotonic()))
recovered = not any(thread.is_alive() for thread in threads)
given_up.set()
print(json.dumps({"failed": failed, "recovered": recovered}), flush=True)
