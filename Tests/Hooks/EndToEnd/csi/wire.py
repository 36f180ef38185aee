"""As much of Protocol Buffers and gRPC as a CSI node plugin needs."""

import socket
from collections.abc import Callable

import h2.config
import h2.connection
import h2.events

#: Takes a method's name and the string fields of its request, and returns the encoded response.
Handler = Callable[[str, dict[int, str]], bytes]
INTERNAL, UNIMPLEMENTED = "13", "12"


def field(number: int, value: int | str | bytes) -> bytes:
    """Encodes an integer, a string or a nested message."""
    if isinstance(value, int):
        return _varint(number << 3) + _varint(value)
    content = value.encode() if isinstance(value, str) else value
    return _varint(number << 3 | 2) + _varint(len(content)) + content


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + _varint(number >> 7)


def _read_varint(data: bytes) -> tuple[int, bytes]:
    size = next(index for index, byte in enumerate(data) if byte < 128) + 1
    return sum((byte & 127) << 7 * index for index, byte in enumerate(data[:size])), data[size:]


def _strings(message: bytes) -> dict[int, str]:
    """The requests have no fields of a fixed width."""
    found = {}
    while message:
        tag, message = _read_varint(message)
        value, message = _read_varint(message)
        if tag & 7 == 2:
            found[tag >> 3], message = message[:value].decode(errors="replace"), message[value:]
    return found


def serve(client: socket.socket, handle: Handler) -> None:
    """Answers the unary calls of one connection, in turn."""
    connection = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False, header_encoding="utf-8"))
    connection.initiate_connection()
    methods: dict[int, str] = {}
    bodies: dict[int, bytes] = {}
    with client:
        while data := client.recv(65536):
            for event in connection.receive_data(data):
                if isinstance(event, h2.events.RequestReceived):
                    methods[event.stream_id] = str(dict(event.headers)[":path"]).rpartition("/")[2]
                    bodies[event.stream_id] = b""
                elif isinstance(event, h2.events.DataReceived):
                    bodies[event.stream_id] += event.data
                    connection.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
                elif isinstance(event, h2.events.StreamEnded):
                    # A message follows a flag and its length.
                    request = _strings(bodies.pop(event.stream_id)[5:])
                    _respond(connection, event.stream_id, methods.pop(event.stream_id), request, handle)
            client.sendall(connection.data_to_send())


def _respond(connection: h2.connection.H2Connection, stream: int, method: str, request: dict[int, str], handle: Handler) -> None:
    connection.send_headers(stream, [(":status", "200"), ("content-type", "application/grpc")])
    try:
        response = handle(method, request)
    except Exception as error:
        status = UNIMPLEMENTED if isinstance(error, NotImplementedError) else INTERNAL
        trailers = [("grpc-status", status), ("grpc-message", ascii(error))]
    else:
        connection.send_data(stream, b"\0" + len(response).to_bytes(4) + response)
        trailers = [("grpc-status", "0")]
    connection.send_headers(stream, trailers, end_stream=True)
