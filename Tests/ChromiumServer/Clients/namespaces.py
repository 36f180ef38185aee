"""A private network namespace in which public and private addresses all lead to this process, with
a DNS server that the test controls."""

import ctypes
import os
import pathlib
import socket
import struct
import subprocess
import tempfile
import threading

LIBC = ctypes.CDLL(None, use_errno=True)
NEWNS, NEWUSER, NEWNET = 0x00020000, 0x10000000, 0x40000000

# Public addresses that are routed to this process but are not assigned to this machine.
PUBLIC = "93.184.215.14"
PUBLIC6 = "2606:2800:21f:cb07:6820:80da:af6b:8b2c"
# A public address that is assigned to this machine.
OWN = "93.184.215.99"
OWN6 = "2606:2800:21f:cb07:6820:80da:af6b:99"
PRIVATE = [
    "10.1.2.3", "172.16.9.9", "192.168.7.7", "169.254.169.254", "100.64.1.1", "100.100.100.200",
    "198.18.0.1", "192.0.2.1",
]
PRIVATE6 = ["fd00::1", "fe80::1", "64:ff9b::7f00:1", "2002:7f00:1::1"]


def call(name, *arguments):
    if getattr(LIBC, name)(*arguments) != 0:
        number = ctypes.get_errno()
        raise OSError(number, f"{name}: {os.strerror(number)}")


class Network:
    """Moves this thread, and everything that it starts later, into a new network namespace for good.
    An unprivileged user first becomes root of a new user namespace."""

    def __init__(self):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="network-"))
        user, group = os.geteuid(), os.getegid()
        call("unshare", NEWNS | NEWNET | (NEWUSER if user else 0))
        if user:
            pathlib.Path("/proc/self/setgroups").write_text("deny")
            pathlib.Path("/proc/self/uid_map").write_text(f"0 {user} 1")
            pathlib.Path("/proc/self/gid_map").write_text(f"0 {group} 1")
        self.run("mount", "--make-rprivate", "/")
        self.run("ip", "link", "set", "lo", "up")
        self.run("ip", "route", "add", "local", f"{PUBLIC}/32", "dev", "lo")
        self.run("ip", "-6", "route", "add", "local", f"{PUBLIC6}/128", "dev", "lo")
        for address in [OWN, *PRIVATE]:
            self.run("ip", "address", "add", f"{address}/32", "dev", "lo")
        for address in [OWN6, *PRIVATE6]:
            self.run("ip", "-6", "address", "add", f"{address}/128", "dev", "lo", "nodad")
        for path, text in (
            ("/etc/hosts", "127.0.0.1 localhost\n::1 localhost\n"),
            ("/etc/resolv.conf", "nameserver 127.0.0.1\noptions timeout:2 attempts:1\n"),
            ("/etc/nsswitch.conf", "hosts: files dns\n"),
        ):
            file = self.directory / pathlib.Path(path).name
            file.write_text(text)
            self.run("mount", "--bind", str(file), path)

    @staticmethod
    def run(*command):
        subprocess.run(command, check=True)


class DNSServer:
    """A DNS server. A record is a list of addresses, or a function that returns one."""

    def __init__(self):
        self.answers = {}
        self.asked = []
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def stop(self):
        self.socket.close()

    def serve(self):
        while True:
            try:
                query, client = self.socket.recvfrom(4096)
            except OSError:
                return
            self.socket.sendto(self.answer(query), client)

    def answer(self, query):
        position, labels = 12, []
        while length := query[position]:
            labels.append(query[position + 1:position + 1 + length].decode("latin-1").lower())
            position += 1 + length
        kind = struct.unpack_from(">H", query, position + 1)[0]
        question = query[12:position + 5]
        name = ".".join(labels)
        self.asked.append((name, kind))
        addresses = self.answers.get(name)
        known = addresses is not None
        if callable(addresses):
            addresses = addresses(kind)
        records = [socket.inet_pton(socket.AF_INET6 if ":" in address else socket.AF_INET, address)
                   for address in addresses or [] if (":" in address) == (kind == 28)
                   and kind in (1, 28)]
        head = query[:2] + struct.pack(
            ">HHHHH", 0x8180 | (0 if known else 3), 1, len(records), 0, 0)
        return head + question + b"".join(
            struct.pack(">HHHIH", 0xC00C, kind, 1, 0, len(record)) + record for record in records)
