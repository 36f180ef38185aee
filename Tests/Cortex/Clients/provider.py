"""A scripted provider that speaks OpenAI's protocol over HTTP/1.1.

A script is the response to one request: raw bytes and the steps of steps.py. The provider uses the
next queued script, else the script for the request's model, else a realistic default. It records
every request byte for byte, and when and in which phase the peer disconnected.

The gateway's own requests for the limits of models are kept in `lookups`, and get the list `listed`.
"""

import asyncio
import json
import socket
import struct
import threading
import time

import realtime
import shapes
from steps import CLOSE, RESET, Endless, Gate, PeerClosed, Slowly
from testbed import TIMEOUT, eventually


class Request:
    """A received request and its progress.

    The phase is "reading" until the request is complete, "waiting" until the first byte of the
    response, "responding" until its last, and then "done".
    """

    def __init__(self, head, connection):
        self.head = head
        self.connection = connection
        first, *fields = head.decode("latin-1").split("\r\n")
        self.method, self.target, self.version = first.split(" ", 2)
        self.path, _, self.query = self.target.partition("?")
        self.headers = [(name, value.strip()) for name, _, value in
                        (field.partition(":") for field in fields if field)]
        self.is_lookup = self.value("user-agent") == "cortex-api-limits"
        self.body = b""
        self.phase = "reading"
        self.complete = threading.Event()
        self.ended = threading.Event()
        self.disconnected = threading.Event()
        self.disconnected_at = self.disconnected_phase = None

    def values(self, name):
        return [value for key, value in self.headers if key.lower() == name.lower()]

    def value(self, name):
        return next(iter(self.values(name)), None)

    @property
    def json(self):
        return json.loads(self.body)

    def disconnect(self):
        if self.phase != "done":
            self.disconnected_at, self.disconnected_phase = time.monotonic(), self.phase
            self.disconnected.set()


class Connection(asyncio.Protocol):
    """One connection. Reads requests in sequence and plays their scripts."""

    def __init__(self, provider):
        self.provider = provider
        self.buffer = bytearray()
        self.request = None

    def connection_made(self, transport):
        loop = asyncio.get_running_loop()
        self.transport = transport
        self.number = self.provider.connected()
        self.provider.open.add(self)
        self.lost = loop.create_future()
        self.more, self.writable = asyncio.Event(), asyncio.Event()
        self.writable.set()
        transport.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.task = loop.create_task(self.run())

    def data_received(self, data):
        self.buffer += data
        self.more.set()

    def eof_received(self):
        self.disconnect()

    def connection_lost(self, _):
        self.disconnect()

    def pause_writing(self):
        self.writable.clear()

    def resume_writing(self):
        self.writable.set()

    def disconnect(self):
        if not self.lost.done():
            self.lost.set_result(None)
            self.provider.open.discard(self)
            if self.request:
                self.request.disconnect()
            self.more.set()
            self.writable.set()

    async def run(self):
        try:
            while True:
                self.request = await self.read()
                respond = self.provider.list_models if self.request.is_lookup else self.provider.script
                await self.play(respond(self.request))
                self.finish()
        except PeerClosed:
            pass
        except Exception as error:
            self.provider.errors.append(error)
            self.transport.abort()

    def finish(self):
        self.request.phase = "done"
        self.request.ended.set()

    # Reading.

    async def receive(self):
        if self.lost.done():
            raise PeerClosed()
        self.more.clear()
        await self.more.wait()

    async def until(self, end):
        while (at := self.buffer.find(end)) < 0:
            await self.receive()
        return self.take(at + len(end))

    async def exactly(self, count):
        while len(self.buffer) < count:
            await self.receive()
        return self.take(count)

    def take(self, count):
        data = bytes(self.buffer[:count])
        del self.buffer[:count]
        return data

    async def read(self):
        head = await self.until(b"\r\n\r\n")
        request = self.request = Request(head[:-4], self.number)
        self.provider.received(request)
        lengths, codings = request.values("content-length"), request.values("transfer-encoding")
        if len(lengths) + len(codings) > 1:
            raise ValueError(f"ambiguous framing: {head}")
        if request.value("expect"):
            self.transport.write(b"HTTP/1.1 100 Continue\r\n\r\n")
        if codings:
            request.body = await self.chunked()
        elif lengths:
            request.body = await self.exactly(int(lengths[0]))
        request.phase = "waiting"
        request.complete.set()
        return request

    async def chunked(self):
        chunks = []
        while size := int((await self.until(b"\r\n")).split(b";")[0], 16):
            chunks.append(await self.exactly(size))
            if await self.exactly(2) != b"\r\n":
                raise ValueError("a chunk has no trailing CRLF")
        await self.until(b"\r\n")
        return b"".join(chunks)

    # Responding.

    async def play(self, script):
        if callable(script):
            script = script(self.request)
        if script is shapes.REALTIME:
            return await realtime.serve_session(self)
        for step in script:
            await self.step(step)
        await self.writable.wait()

    async def step(self, step):
        if isinstance(step, (bytes, bytearray)):
            await self.write(step)
        elif isinstance(step, Gate):
            step.reached.set()
            await asyncio.wait([asyncio.wrap_future(step.future), self.lost],
                               return_when=asyncio.FIRST_COMPLETED)
            if self.lost.done():
                raise PeerClosed()
        elif isinstance(step, Slowly):
            for piece in step.pieces:
                await self.write(piece)
                await asyncio.sleep(step.pause)
        elif isinstance(step, Endless):
            while True:
                await self.write(step.data)
                step.repeats += 1
                await asyncio.sleep(0)
        elif step in (CLOSE, RESET):
            self.finish()
            if step == RESET:
                self.transport.get_extra_info("socket").setsockopt(
                    socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                self.transport.abort()
            else:
                self.transport.close()
            raise PeerClosed()
        else:
            raise TypeError(f"not a step: {step!r}")

    async def write(self, data):
        if self.lost.done():
            raise PeerClosed()
        self.request.phase = "responding"
        self.transport.write(data)
        await self.writable.wait()


class Provider:
    """The provider, on its own thread and by default on a free port. Tests may read its records at any time."""

    def __init__(self, port=0):
        self.changed = threading.Condition()
        self.connections, self.open = 0, set()
        self.reset()
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()
        listening = self.loop.create_server(lambda: Connection(self), "127.0.0.1", port, backlog=4096)
        self.server = asyncio.run_coroutine_threadsafe(listening, self.loop).result(TIMEOUT)
        self.port = self.server.sockets[0].getsockname()[1]
        self.url = f"http://127.0.0.1:{self.port}/v1"

    def reset(self):
        with self.changed:
            self.requests, self.errors = [], []
            self.queued, self.models = [], {}
            self.lookups, self.listed = [], []

    def stop(self):
        async def end():
            self.server.close()
            tasks = asyncio.all_tasks() - {asyncio.current_task()}
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

        asyncio.run_coroutine_threadsafe(end(), self.loop).result(TIMEOUT)
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()

    def connected(self):
        self.connections += 1
        return self.connections

    def received(self, request):
        with self.changed:
            (self.lookups if request.is_lookup else self.requests).append(request)
            self.changed.notify_all()

    def list_models(self, _):
        return shapes.buffered({"object": "list", "data": self.listed})

    def script(self, request):
        with self.changed:
            if self.queued:
                return self.queued.pop(0)
            return self.models.get(shapes.model(request), shapes.default_response)

    # For tests.

    def enqueue(self, *scripts):
        """Queues one script for each of the next requests."""
        with self.changed:
            self.queued += scripts

    def script_model(self, model, script):
        """Sets the script for every request for a model."""
        with self.changed:
            self.models[model] = script

    def request(self, index=0, timeout=TIMEOUT):
        """Waits until a request is complete and returns it. `index` counts from the last reset."""
        with self.changed:
            if not self.changed.wait_for(lambda: len(self.requests) > index, timeout):
                raise AssertionError(f"the provider got {len(self.requests)} requests")
            request = self.requests[index]
        if not request.complete.wait(timeout):
            raise AssertionError("the request to the provider is incomplete")
        return request

    def wait_until_closed(self, request):
        """Returns once the socket on which `request` arrived is closed."""
        eventually(lambda: all(one.number != request.connection for one in list(self.open)),
                   "the connection has ended")
        # asyncio closes the socket just after it has reported the end.
        asyncio.run_coroutine_threadsafe(asyncio.sleep(0), self.loop).result(TIMEOUT)
