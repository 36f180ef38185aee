"""Takes the screenshots in docs/images from the built hooks. Run it with `make screenshots`.

It plays five minutes of Pods coming and going in real time, so that the charts have a history.
"""

import time

from playwright.sync_api import sync_playwright

from browser import launch_chromium
from hook_on_redis import HookOnRedis
from testbed import ROOT
from webhook_process import LOCKS, PERMITS


def run(installation, pod, key, node, expiration="30", **annotations):
    """Runs a Pod's sidecar. `key` is namespace/key."""
    namespace, key = key.split("/")
    return installation.run_pod(pod, key, node, namespace=namespace, expiration=expiration, **annotations)


def play(locks, permits):
    start = time.monotonic()

    def at(second):
        time.sleep(max(start + second - time.monotonic(), 0))

    def render(number):
        return run(permits, f"render-{number}", "media/gpu", f"gpu-{number % 2 + 1}", length="3", policy="wait")

    def solve(number):
        return run(permits, f"solver-{number}", "cae/licence", f"node-{number + 1}", length="4")

    def ledger(suffix, node):
        return run(locks, f"ledger-6f9d4-{suffix}", "payments/ledger", node, policy="wait", expiration="15")

    at(15)
    leader, first_render = ledger("m2xkl", "node-1"), render(0)
    run(locks, "scheduler-0", "batch/scheduler", "node-3")
    first_solver = solve(0)
    at(40)
    ledger("t7w5c", "node-2")
    render(1)
    at(70)
    backup = run(locks, "backup-29451-x8q2n", "db/backup", "node-2")
    at(110)
    solve(1)
    at(140)
    backup.terminate()
    render(2)
    at(175)
    render(3)
    at(185)
    leader.stop()  # Its node fails.
    at(215)
    first_render.terminate()
    at(230)
    ledger("b4r9z", "node-3")
    first_solver.terminate()
    at(255)
    render(4)
    locks.hook.admit("scheduler-1", "scheduler", namespace="batch")
    at(320)


def main():
    with HookOnRedis(LOCKS) as locks, HookOnRedis(PERMITS) as permits, sync_playwright() as playwright:
        play(locks, permits)
        page = launch_chromium(playwright).new_page(viewport={"width": 1200, "height": 740})
        for installation in locks, permits:
            page.goto(installation.hook.url + "/?window=5m")
            page.locator("#live").wait_for()
            page.screenshot(path=ROOT / f"docs/images/{installation.name}-hook.png", full_page=True)


if __name__ == "__main__":
    main()
