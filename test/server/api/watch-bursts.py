# Watches a key from a revision on with one of three clients, and prints the length of each value.
import base64
import sys

name, port, key, revision = sys.argv[1], int(sys.argv[2]), sys.argv[3], int(sys.argv[4])


def with_etcd3gw():
    from etcd3gw.client import Etcd3Client

    events, _ = Etcd3Client("127.0.0.1", port, api_path="/v3/").watch(key, start_revision=revision)
    return (event["kv"]["value"] for event in events)


def with_etcd3():
    import etcd3

    client = etcd3.client("127.0.0.1", port, grpc_options=[("grpc.max_receive_message_length", -1)])
    events, _ = client.watch(key, start_revision=revision)
    return (event.value for event in events)


def with_patroni():
    from patroni.dcs.etcd import DnsCachingResolver
    from patroni.dcs.etcd3 import Etcd3Client
    from patroni.utils import iter_response_objects

    client = Etcd3Client({"host": "127.0.0.1", "port": port, "retry_timeout": 30}, DnsCachingResolver())
    messages = iter_response_objects(client.watchprefix(key, revision))
    return (base64.b64decode(event["kv"]["value"]) for each in messages for event in each["result"].get("events", []))


for value in {"etcd3gw": with_etcd3gw, "python3-etcd3": with_etcd3, "Patroni": with_patroni}[name]():
    print(len(value), flush=True)
