"""Measures token latency over many concurrent streams whose tokens carry timestamps.

Usage: token_streams.py PORT STREAMS LIMIT

Opens the streams within a second, reads them to the end or for LIMIT seconds, and prints the
latencies as JSON. One thread reads, and parsing happens afterwards. Latency includes the time spent
reading other streams, which is the same for every server and is measured against the bare provider.
"""

import bisect
import gc
import json
import re
import resource
import select
import socket
import sys
import time

BODY = json.dumps({"model": "constant", "stream": True,
                   "messages": [{"role": "user", "content": "Say something. " * 68}]}).encode()
# The provider writes microseconds of the monotonic clock, which this process shares.
TOKEN = re.compile(rb'"content":\s*"(\d{16}) ')
END = b"0\r\n\r\n"


class Stream:
    def __init__(self, port, head):
        self.parts, self.times, self.tail = [], [], b""
        self.socket = socket.create_connection(("127.0.0.1", port), 30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.sendall(head + BODY)
        self.socket.setblocking(False)

    def read(self):
        """Returns whether the stream has ended."""
        try:
            part = self.socket.recv(65536)
        except BlockingIOError:
            return False
        except OSError:
            part = b""
        self.times.append(time.monotonic_ns())
        self.parts.append(part)
        self.tail = part[-5:] if len(part) >= 5 else (self.tail + part)[-5:]
        return not part or self.tail == END

    def delays(self):
        """The latencies of all tokens, in microseconds."""
        ends, length = [], 0
        for part in self.parts:
            length += len(part)
            ends.append(length)
        for match in TOKEN.finditer(b"".join(self.parts)):
            part = bisect.bisect_left(ends, match.end())
            yield self.times[part] / 1000 - int(match[1])

    @property
    def is_complete(self):
        return self.tail == END and any(b"[DONE]" in part for part in self.parts[-3:])


def main(port, count, limit):
    head = "".join(f"{line}\r\n" for line in (
        "POST /v1/chat/completions HTTP/1.1", f"Host: 127.0.0.1:{port}",
        "Authorization: Bearer sk-benchmark", "Content-Type: application/json",
        f"Content-Length: {len(BODY)}", "")).encode()
    # A collection would delay every stream.
    gc.disable()
    poll = select.epoll()
    streams, open_streams = [], {}
    start = time.monotonic()
    end = start + limit
    while (len(streams) < count or open_streams) and (now := time.monotonic()) < end:
        due = min(int((now - start) * count) + 1, count)
        # Connect in small batches, so that open streams are not delayed.
        for _ in range(min(due - len(streams), 4)):
            stream = Stream(port, head)
            streams.append(stream)
            open_streams[stream.socket.fileno()] = stream
            poll.register(stream.socket, select.EPOLLIN)
        for descriptor, _ in poll.poll(0.001 if len(streams) < count else 1):
            if open_streams[descriptor].read():
                poll.unregister(descriptor)
                del open_streams[descriptor]
    seconds = time.monotonic() - start
    usage = resource.getrusage(resource.RUSAGE_SELF)
    delays = sorted(delay for stream in streams for delay in stream.delays())
    print(json.dumps({
        "tokens": len(delays), "seconds": seconds, "whole": sum(s.is_complete for s in streams),
        "busy": (usage.ru_utime + usage.ru_stime) / seconds,
        "p50": delays[len(delays) // 2] if delays else None,
        "p99": delays[int(len(delays) * 0.99)] if delays else None,
    }))


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]), float(sys.argv[3]))
