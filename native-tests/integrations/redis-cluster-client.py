"""An application of a Redis Cluster, with redis-py: redis-cluster-client.py SEED POOLED SHORT

Each client learns the members from the seed, and then connects to their addresses. POOLED clients stay idle while
SHORT others come and go. redis-py silently replaces a broken connection, so this compares the servers' client IDs.
"""
import json
import sys

from redis.cluster import RedisCluster

TIMEOUT_SECONDS = 60
seed, pooled, short = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])


def connect():
    return RedisCluster(host=seed, port=6379, socket_timeout=TIMEOUT_SECONDS, decode_responses=True)


def connections_of(client):
    """Bypasses the retries of the cluster client."""
    return {node.host: node.redis_connection.client_info() for node in client.get_primaries()}


def identities_of(client):
    return {host: [info['id'], info['addr']] for host, info in connections_of(client).items()}


pool = [connect() for _ in range(pooled)]
before = [identities_of(client) for client in pool]
for number in range(short):
    client = connect()
    client.set(f'key-{number}', number)
    client.disconnect_connection_pools()
after = [identities_of(client) for client in pool]
values = [int(pool[number % pooled].get(f'key-{number}')) for number in range(short)]
print(json.dumps(dict(before=before, after=after, values=values)))
