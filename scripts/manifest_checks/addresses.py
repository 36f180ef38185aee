"""Addresses that are not public, as our programs know them that open what strangers name."""

import ipaddress
import pathlib
import re

SOURCE = "Shared/Core/IPAddresses/AddressGuard.swift"
# The sources look at the address of IPv4 in it.
EMBEDDING = "2002::/16"


def special(sources: pathlib.Path) -> list:
    """`sources`: the folder with the module that has the list."""
    text = (sources / SOURCE).read_text(encoding="utf-8")
    return [ipaddress.ip_network(name) for name in
            [*re.findall(r'\("([0-9a-f.:]+/\d+)", "', text), EMBEDDING]]


def is_wide(block: dict) -> bool:
    """Whether an ipBlock stands for the internet: all of IPv4, or all that has been given out of IPv6."""
    return ipaddress.ip_network(block["cidr"]).prefixlen <= 3


def opened(block: dict, ranges: list) -> list:
    """Those of `ranges` that a wide ipBlock does not except."""
    if not is_wide(block):
        return []
    cidr = ipaddress.ip_network(block["cidr"])
    excepted = [ipaddress.ip_network(name) for name in block.get("except") or []]
    return [entry for entry in ranges if entry.version == cidr.version and entry.subnet_of(cidr)
            and not any(entry.subnet_of(other) for other in excepted if other.version == entry.version)]
