"""What the scripted API server does when it is told to: little memory, many bookmarks, fast time."""

import os
import select
import shlex
import subprocess
import sys
import tempfile
import unittest

from api import MERGE, Api
from servers import ROOT, ScriptedServer


class Scripted(unittest.TestCase):
    def serve(self, *arguments):
        server = ScriptedServer(*arguments)
        self.addCleanup(server.stop)
        api = Api(server.kubeconfig)
        self.addCleanup(api.stop)
        return api

    def make(self, api, count):
        for number in range(count):
            status, found = api.ask("POST", api.path("configmaps", "default"), {"metadata": {"name": f"a{number}"}})
            self.assertEqual(status, 201, found)

    def test_who_was_away_for_too_long_lists_again(self):
        api = self.serve("--history", "3", "--no-controllers")
        path = api.path("configmaps", "default")
        _, page = api.ask("GET", f"{path}?limit=1")
        self.make(api, 2)
        _, page = api.ask("GET", f"{path}?limit=1")
        version, token = page["metadata"]["resourceVersion"], page["metadata"]["continue"]
        for number in range(5):
            api.ask("PATCH", f"{path}/a0", {"data": {"a": str(number)}}, MERGE)
        events = list(api.stream(f"{path}?watch=true&resourceVersion={version}"))
        self.assertEqual([(event["type"], event["object"]["code"], event["object"]["reason"]) for event in events],
                         [("ERROR", 410, "Expired")])
        self.assertIn("too old resource version", events[0]["object"]["message"])
        status, found = api.ask("GET", f"{path}?limit=1&continue={token}")
        self.assertEqual((status, found["reason"]), (410, "Expired"))

    def test_bookmarks_say_how_far_a_quiet_watch_is(self):
        api = self.serve("--bookmark-seconds", "0.2", "--no-controllers")
        self.make(api, 1)
        # Of another resource than the one that is watched.
        _, leases = api.ask("GET", api.path("leases", "default"))
        events = api.stream(f"{api.path('leases', 'default')}?watch=true&allowWatchBookmarks=true"
                            f"&resourceVersion={leases['metadata']['resourceVersion']}")
        self.make_more(api)
        bookmark = next(event for event in events if event["type"] == "BOOKMARK"
                        and event["object"]["metadata"]["resourceVersion"] != leases["metadata"]["resourceVersion"])
        self.assertEqual((bookmark["object"]["kind"], set(bookmark["object"]["metadata"])),
                         ("Lease", {"resourceVersion"}))
        events.close()

    def make_more(self, api):
        status, _ = api.ask("PATCH", f"{api.path('configmaps', 'default')}/a0", {"data": {"a": "b"}}, MERGE)
        self.assertEqual(status, 200)

    def test_a_watch_may_begin_with_what_there_is(self):
        api = self.serve("--no-controllers")
        self.make(api, 2)
        events = api.stream(f"{api.path('configmaps', 'default')}?watch=true&sendInitialEvents=true"
                            "&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true")
        found = [next(events) for _ in range(3)]
        self.assertEqual([event["type"] for event in found], ["ADDED", "ADDED", "BOOKMARK"])
        self.assertEqual(found[2]["object"]["metadata"]["annotations"], {"k8s.io/initial-events-end": "true"})
        events.close()

    def test_only_the_token_opens(self):
        server = ScriptedServer("--no-controllers")
        self.addCleanup(server.stop)
        server.kubeconfig.write_text(server.kubeconfig.read_text().replace('"token": "', '"token": "x'))
        api = Api(server.kubeconfig)
        self.addCleanup(api.stop)
        status, found = api.ask("GET", "/api/v1/pods")
        self.assertEqual((status, found["message"]), (401, "Unauthorized"))
        self.assertEqual(api.ask("GET", "/version")[0], 200)

    def test_it_does_to_clients_what_a_test_wants(self):
        api = self.serve("--no-controllers")
        path = api.path("leases", "default")
        status, _ = api.ask("POST", "/scripted/refuse", {"status": 503, "times": 2, "path": path, "method": "GET"})
        self.assertEqual(status, 200)
        self.assertEqual([api.ask("GET", path)[0] for _ in range(3)], [503, 503, 200])
        self.assertEqual(list(api.stream(f"{path}?watch=1&timeoutSeconds=1")), [])
        _, requests = api.ask("POST", "/scripted/requests")
        self.assertEqual([requests[f"{verb} {path}"] for verb in ("GET", "watch")], [3, 1])

        self.make(api, 1)
        _, old = api.ask("GET", path)
        since = f"{path}?watch=true&resourceVersion={old['metadata']['resourceVersion']}"
        events = api.stream(f"{path}?watch=true&sendInitialEvents=true&allowWatchBookmarks=true")
        self.assertEqual(next(events)["type"], "BOOKMARK")
        api.ask("POST", "/scripted/disconnect")
        self.assertEqual(list(events), [])
        self.make_more(api)
        api.ask("POST", "/scripted/forget")
        self.assertEqual([event["object"]["code"] for event in api.stream(since)], [410])

    def test_it_ends_with_its_parent(self):
        with tempfile.TemporaryDirectory() as directory:
            command = shlex.join([sys.executable, "-B", str(ROOT / "scripts/kubernetes_server"), "--with-parent",
                                  "--kubeconfig", f"{directory}/kubeconfig"])
            script = f"{command} & echo $!; wait"
            with subprocess.Popen(["sh", "-c", script], stdout=subprocess.PIPE, text=True) as shell:
                server = os.pidfd_open(int(shell.stdout.readline()))
                self.addCleanup(os.close, server)
                self.assertEqual(shell.stdout.readline(), "ready\n")
                shell.kill()
            self.assertEqual(select.select([server], [], [], 30)[0], [server])

    def test_it_ends_when_it_is_told_to(self):
        server = ScriptedServer()
        self.addCleanup(server.stop)
        self.assertEqual(server.end(30), 0)
