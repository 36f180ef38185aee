"""Finds the section of the troubleshooting page that covers an alert."""

import pathlib
import re

PAGE = "docs/troubleshooting.md"
# The chart replaces this with prometheusRule.runbookURL.
URL = f"https://github.com/OWNER/REPOSITORY/blob/main/{PAGE}"


def sections() -> dict:
    """Maps each alert that a section names, in its heading or on a line `Alerts: …`, to a link to that section."""
    found = {}
    for section in re.split(r"^#+ ", pathlib.Path(PAGE).read_text(encoding="utf-8"), flags=re.MULTILINE)[1:]:
        heading = section.partition("\n")[0]
        anchor = re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
        names = " ".join([heading, *re.findall(r"^Alerts?: .*", section, re.MULTILINE)])
        found |= dict.fromkeys(re.findall(r"`((?:[A-Z]+[a-z]+){2,})`", names), f"{URL}#{anchor}")
    return found
