"""The rows of Benchmarks/features.

Each module has a generator `rows(setup)`. A row is measured before the generator resumes, so the
generator can change its servers between rows. The name of a row is unique among all services.
"""

import contextlib
import dataclasses
import pathlib
import sys
from collections.abc import Callable, Sequence

from measured import MeasuredProcess
from web import Client

Check = Callable[[bytes], bool]


@dataclasses.dataclass
class Setup:
    binaries: pathlib.Path
    directory: pathlib.Path
    # Stops the servers after the last row.
    stack: contextlib.ExitStack
    keys: int


@dataclasses.dataclass
class Work:
    """An operation of one server. `run` and `prepare` receive its number within the sample."""

    # Returns the seconds of CPU that the server has used.
    cpu: Callable[[], float]
    # Ends the benchmark unless the operation succeeds.
    run: Callable[[int], object]
    # Is called for all operations of a sample before the first one, and is not timed.
    prepare: Callable[[int], object] = lambda number: None


@dataclasses.dataclass
class Row:
    name: str
    peer: str
    ours: Work
    theirs: Work


@dataclasses.dataclass
class Request:
    """An HTTP request and its expected response. `{n}` in the path or a header is the operation's number."""

    method: str
    path: str
    body: bytes | None = None
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    status: int | tuple[int, ...] = 200
    check: Check = lambda body: True


def repeats(part: bytes, count: int) -> Check:
    return lambda body: body.count(part) == count


def contains(part: bytes) -> Check:
    return lambda body: part in body


def equals(expected: bytes) -> Check:
    return lambda body: body == expected


class Endpoint:
    """An HTTP server and one connection to it. `prefix` precedes each path."""

    def __init__(self, server: MeasuredProcess, url: str, prefix: str = "") -> None:
        self.server = server
        self.url = url
        self.prefix = prefix
        self.client = Client(url)

    def cpu(self) -> float:
        return self.server.cpu

    def send(self, request: Request, number: int = 0) -> bytes:
        """Returns the body of the response, or ends the benchmark if it is not the expected one."""
        path = self.prefix + request.path.replace("{n}", str(number))
        headers = {name: value.replace("{n}", str(number)) for name, value in request.headers.items()}
        body = self.client.send(request.method, path, request.status, request.body, headers).read()
        if not request.check(body):
            sys.exit(f"invalid run: {request.method} {path} returned {body[:300]!r} … {body[-300:]!r}")
        return body

    def work(self, *requests: Request, prepare: Sequence[Request] = ()) -> Work:
        """Returns an operation that consists of `requests`."""
        # The server may have closed the idle connection since the previous row. The next request opens another.
        self.client.connection.close()
        return Work(self.cpu, lambda number: [self.send(request, number) for request in requests],
                    lambda number: [self.send(request, number) for request in prepare])
