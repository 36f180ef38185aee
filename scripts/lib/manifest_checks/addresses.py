"""The non-public address ranges that our programs block to prevent SSRF."""

import ipaddress
import pathlib
import re

SOURCE = "Shared/Core/IPAddresses/AddressGuard.swift"
# 6to4 is not in the Swift list, because the guard checks the embedded IPv4 address instead.
SIX_TO_FOUR = "2002::/16"


def non_public_ranges(sources: pathlib.Path) -> list:
    """Reads the ranges from the Swift sources in the folder `sources`."""
    text = (sources / SOURCE).read_text(encoding="utf-8")
    return [ipaddress.ip_network(name) for name in
            [*re.findall(r'\("([0-9a-f.:]+/\d+)", "', text), SIX_TO_FOUR]]


def covers_internet(block: dict) -> bool:
    """Returns whether an ipBlock covers the internet: all of IPv4, or all global unicast IPv6."""
    return ipaddress.ip_network(block["cidr"]).prefixlen <= 3


def opened(block: dict, ranges: list) -> list:
    """Returns the `ranges` that an internet-wide ipBlock fails to exclude."""
    if not covers_internet(block):
        return []
    cidr = ipaddress.ip_network(block["cidr"])
    excepted = [ipaddress.ip_network(name) for name in block.get("except") or []]
    return [entry for entry in ranges if entry.version == cidr.version and entry.subnet_of(cidr)
            and not any(entry.subnet_of(other) for other in excepted if other.version == entry.version)]
