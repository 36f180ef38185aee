"""redis-proxy beside nutcracker (twemproxy).

nutcracker has no transactions, blocking commands or subscriptions, so it gets the nearest plain commands.
It does not speak to a cluster either, and shards the keys over three separate servers instead.
"""

import hashlib
import socket
import sys
from collections.abc import Iterator

from feature_rows import Row, Setup, Work
from measured import install
from redis_subjects import Server, Servers

# What a client sends, and the exact reply.
Exchange = tuple[bytes, bytes]
OK, SMALL, LARGE = b"+OK\r\n", "x" * 64, "x" * (1 << 20)


def bulk(text: str) -> bytes:
    return f"${len(text)}\r\n{text}\r\n".encode()


def array(*words: str) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(map(bulk, words))


def pipeline(*exchanges: Exchange) -> Exchange:
    return b"".join(sent for sent, _ in exchanges), b"".join(reply for _, reply in exchanges)


def connect(server: Server) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", server.port), timeout=60)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def send(connection: socket.socket, *exchanges: Exchange) -> None:
    """Performs the exchanges in turn, and ends the benchmark at the first unexpected byte."""
    for sent, reply in exchanges:
        connection.sendall(sent)
        offset = 0
        while offset < len(reply):
            received = connection.recv(1 << 18)
            if not received or not reply.startswith(received, offset):
                sys.exit(f"invalid run: {sent[:100]!r} got {received[:300]!r}")
            offset += len(received)


def multi_key_commands() -> Iterator[tuple[str, Exchange]]:
    for count in 10, 1000:
        keys = [f"key-{number}" for number in range(count)]
        yield f"MSET of {count:,} keys", (array("MSET", *(word for key in keys for word in (key, SMALL))), OK)
        yield f"MGET of {count:,} keys", (array("MGET", *keys), array(*[SMALL] * count))


def rows(setup: Setup) -> Iterator[Row]:
    install("redis-server", "nutcracker")
    servers = Servers(setup.binaries, setup.directory, setup.stack)
    proxy, nutcracker = servers.ours(), servers.nutcracker()

    def work(server: Server, *exchanges: Exchange) -> Work:
        connection = setup.stack.enter_context(connect(server))
        return Work(lambda: server.cpu, lambda _: send(connection, *exchanges))

    def reconnecting(server: Server) -> Work:
        def run(_: int) -> None:
            with connect(server) as connection:
                send(connection, read)
        return Work(lambda: server.cpu, run)

    read, write = (array("GET", "small"), bulk(SMALL)), (array("SET", "small", SMALL), OK)
    script, items = "return redis.call('GET', KEYS[1])", [SMALL] * 10_000
    with connect(servers.primary) as direct:
        send(direct, (array("RPUSH", "list", *items), b":10000\r\n"))
    for name, exchange in [
        ("SET of 64 bytes", write), ("GET of 64 bytes", read),
        ("SET of 1 MiB", (array("SET", "large", LARGE), OK)), ("GET of 1 MiB", (array("GET", "large"), bulk(LARGE))),
        ("A pipeline of 100 GETs", pipeline(*[read] * 100)),
        *multi_key_commands(),
        ("LRANGE of 10,000 items", (array("LRANGE", "list", "0", "-1"), array(*items))),
        ("EVAL", (array("EVAL", script, "1", "small"), bulk(SMALL))),
        ("EVALSHA", (array("EVALSHA", hashlib.sha1(script.encode()).hexdigest(), "1", "small"), bulk(SMALL))),
    ]:
        yield Row(name, "nutcracker", work(proxy, exchange), work(nutcracker, exchange))
    yield Row("A new connection and one GET", "nutcracker", reconnecting(proxy), reconnecting(nutcracker))

    def transaction(count: int) -> Exchange:
        return pipeline((array("MULTI"), OK), *[(write[0], b"+QUEUED\r\n")] * count,
                        (array("EXEC"), b"*%d\r\n" % count + OK * count))

    push, pop = (array("RPUSH", "queue", SMALL), b":1\r\n"), (array("LPOP", "queue"), bulk(SMALL))
    for name, ours, equivalent, theirs in [
        *((f"MULTI with {count} SETs", [transaction(count)], "a pipeline", [pipeline(*[write] * count)]) for count in (2, 100)),
        ("WATCH, GET and MULTI", [(array("WATCH", "small"), OK), read, transaction(1)], "GET, GET and SET", [read, read, write]),
        ("RPUSH and BLPOP", [push, (array("BLPOP", "queue", "1"), array("queue", SMALL))], "RPUSH and LPOP", [push, pop]),
    ]:
        yield Row(name, f"nutcracker with {equivalent}", work(proxy, *ours), work(nutcracker, *theirs))

    publisher, subscriber = (setup.stack.enter_context(connect(proxy)) for _ in range(2))
    send(subscriber, (array("SUBSCRIBE", "news"), b"*3\r\n" + bulk("subscribe") + bulk("news") + b":1\r\n"))

    def publish(_: int) -> None:
        send(publisher, (array("PUBLISH", "news", SMALL), b":1\r\n"))
        send(subscriber, (b"", array("message", "news", SMALL)))

    yield Row("PUBLISH to one subscriber", "nutcracker with RPUSH and LPOP",
              Work(lambda: proxy.cpu, publish), work(nutcracker, push, pop))

    nodes = servers.shards()
    clustered, sharding = servers.ours(server=nodes[0]), servers.nutcracker(*(servers.redis() for _ in nodes))
    # The proxy holds this command until the cluster is up, which would distort the calibration.
    work(clustered, write).run(0)
    for name, exchange in multi_key_commands():
        yield Row(f"{name} on three shards", "nutcracker", work(clustered, exchange), work(sharding, exchange))
