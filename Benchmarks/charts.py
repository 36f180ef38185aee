"""Renders SVG bar charts for GitHub's light and dark themes."""

import html
import statistics

WIDTH, ROW, HEAD, EDGE = 820, 24, 36, 16
# The maximum width of a label character, and the space for the value after a bar, in pixels.
CHARACTER, NUMBER = 8.2, 80
# Draw a background, because the system theme and the GitHub theme may differ.
STYLE = """
  text { font: 13px system-ui, -apple-system, "Segoe UI", "Noto Sans", Helvetica, Arial, sans-serif; fill: #1f2328 }
  .ground { fill: #fff; stroke: #d1d9e0 } .head { font-weight: 600 } .label { text-anchor: end }
  rect.ours { fill: #0969da } rect.peer { fill: #afb8c1 }
  .range { stroke: #1f2328; stroke-opacity: .55; stroke-width: 1.5 }
  text.ours { font-weight: 600 } text.peer { fill: #59636e }
  @media (prefers-color-scheme: dark) {
    text { fill: #f0f6fc } .ground { fill: #0d1117; stroke: #3d444d }
    rect.ours { fill: #4493f8 } rect.peer { fill: #545d68 } .range { stroke: #f0f6fc } text.peer { fill: #9198a1 }
  }
"""


def bars(title, groups, number):
    """`groups`: {heading: [(label, samples, whether it is a peer)]}; each group has its own scale."""
    longest = max(len(label) for rows in groups.values() for label, _, _ in rows)
    left = EDGE + longest * CHARACTER
    parts, y = [], EDGE / 2
    for heading, rows in groups.items():
        parts.append(f'<text class="head" x="{EDGE}" y="{y + 22}">{html.escape(heading)}</text>')
        y += HEAD
        scale = (WIDTH - left - 8 - NUMBER - EDGE) / (max(max(samples) for _, samples, _ in rows) or 1)
        for label, samples, is_peer in rows:
            kind, middle = "peer" if is_peer else "ours", statistics.median(samples)
            low, high = (left + 8 + what(samples) * scale for what in (min, max))
            parts.append(
                f'<text class="label {kind}" x="{left:.1f}" y="{y + 14}">{html.escape(label)}</text>'
                f'<rect class="{kind}" x="{left + 8:.1f}" y="{y + 2}" width="{max(middle * scale, 1):.1f}" '
                f'height="{ROW - 8}" rx="2"/>')
            if low < high:
                parts.append(f'<path class="range" d="M{low:.1f} {y + 10}H{high:.1f}"/>')
            parts.append(f'<text class="{kind}" x="{high + 8:.1f}" y="{y + 14}">{number(middle)}</text>')
            y += ROW
    height = y + EDGE
    return (f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height:g}" width="{WIDTH}" '
            f'height="{height:g}" role="img">\n<title>{html.escape(title)}</title>\n<style>{STYLE}</style>\n'
            f'<rect class="ground" x=".5" y=".5" width="{WIDTH - 1}" height="{height - 1:g}" rx="6"/>\n'
            + "\n".join(parts) + "\n</svg>\n")
