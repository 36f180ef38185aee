"""An MCP server built with the official SDK. Usage: `tool_server.py PORT`."""

import sys

from mcp.server.mcpserver import Context, MCPServer

server = MCPServer("things", instructions="Add small numbers first.\n" + "Be exact. " * 1000)


@server.tool()
def add(a: int, b: int) -> int:
    """Adds two numbers."""
    return a + b


@server.tool()
def broken() -> str:
    """Never works."""
    raise RuntimeError("out of order")


@server.tool()
async def steps(context: Context) -> str:
    """Takes its time."""
    for number in range(1, 4):
        await context.report_progress(number, 3, f"step {number}")
    return "all steps done"


if __name__ == "__main__":
    server.run("streamable-http", host="127.0.0.1", port=int(sys.argv[1]))
