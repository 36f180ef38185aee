"""Writes the files of a directory store of http-kvs directly, because so many synced writes take too long."""

import ctypes
import hashlib
import os
import pathlib
import struct

# The disk space that the size limit counts for a small value.
BLOCK_BYTES = 4096


def plant_values(store: pathlib.Path, count: int) -> None:
    """Creates a store with `count` empty values named like Bazel's blobs. ValueHeader.swift has the format."""
    xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
    xxh3.argtypes, xxh3.restype = (ctypes.c_char_p, ctypes.c_size_t), ctypes.c_uint64
    never, missing = 2 ** 63 - 1, 0xffff
    (store / "values/cas").mkdir(parents=True)
    for number in range(count):
        digest = hashlib.sha256(str(number).encode()).hexdigest()
        key, etag = f"cas/{digest}".encode(), digest[:32].encode()
        checked = struct.pack("<4q5H", 0, 1_750_000_000, never, never, len(key), len(etag), *[missing] * 3) + key + etag
        file = os.open(f"{store}/values/cas/{digest}=", os.O_WRONLY | os.O_CREAT, 0o600)
        os.write(file, b"hkvs" + struct.pack("<IQ", 2, xxh3(checked, len(checked))) + checked)
        os.close(file)
    (store / "format").write_text("2\n")
    (store / "usage").write_bytes(struct.pack("=3q", count * BLOCK_BYTES, 0, 0))
    # Otherwise the server's first sync would wait for all of these files.
    directory = os.open(store, os.O_RDONLY)
    ctypes.CDLL(None).syncfs(directory)
    os.close(directory)
