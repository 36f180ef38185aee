"""What the webhooks and sidecars of both hooks report about three admissions and a malformed request."""

import json
import re
import unittest

import http_client
from hook_on_redis import HookOnRedis
from metric_reference import undocumented_metrics
from testbed import eventually
from webhook_process import LOCKS, PERMITS, admission_review


class Locks(unittest.TestCase):
    name, resource = LOCKS, "lock"
    outcome, reason = "taken", "lock already taken by Pod one"
    sidecar_metrics = ["renewed_total", "renewal_failures_total", "released_total", "sidecar_crashes_total",
                       "time_left_seconds"]

    @classmethod
    def setUpClass(cls):
        cls.installation = cls.enterClassContext(HookOnRedis(cls.name))
        cls.hook = cls.installation.hook
        cls.sidecar = cls.installation.run_pod("one", "key")
        cls.sidecar.wait_for_log("gate opened")
        cls.hook.review("two", "key")
        cls.hook.post(admission_review("plain"))
        cls.hook.post("x")

    def scrape(self, url):
        """Returns the metrics' types and samples, after comparing them with the hook's reference page."""
        response = http_client.get(url)
        self.assertRegex(response.headers["Content-Type"], "^text/plain")
        self.assertNotIn(self.sidecar.token, response.text)
        self.assertEqual(undocumented_metrics(f"{self.name}-hook", response.text), [])
        types = re.findall(r"^# TYPE (\S+) (\S+)$", response.text, re.MULTILINE)
        self.assertEqual(len(types), len(dict(types)), "a metric is declared twice")
        return dict(types), http_client.metrics(url)

    def test_the_webhook_counts_each_request_under_documented_names(self):
        def total(name, label=""):
            return sum(value for series, value in samples.items() if series.partition("{")[0] == name and label in series)

        url = f"http://127.0.0.1:{self.hook.metrics_port}/metrics"
        types, samples = self.scrape(url)
        self.assertLessEqual({"lock_store_errors_total", "certificate_expiry_timestamp_seconds",
                              "certificate_reloads_total", "certificate_reload_failures_total"}, set(types))
        for outcome in ("granted", self.outcome, "not_guarded"):
            self.assertEqual(total("admissions_total", f'outcome="{outcome}"'), 1, outcome)
        self.assertEqual(total("admissions_total", 'allowed="true"'), 2)
        self.assertEqual(total("admission_duration_seconds_count"), 3)
        self.assertEqual(total("admission_malformed_requests_total"), 1)
        # A decision needs two servers. The third may respond later.
        for server in self.installation.servers:
            eventually(lambda: f'lock_store_duration_seconds_count{{node="{server.address}"}}' in http_client.metrics(url),
                       "each server has a latency histogram")

    def test_the_sidecar_reports_its_grant_under_documented_names(self):
        types, samples = self.scrape(f"{self.sidecar.url}/metrics")
        self.assertEqual((samples[f"{self.resource}_held"], samples[f"{self.resource}_acquired_total"]), (1, 1))
        self.assertLessEqual({f"{self.resource}_{name}" for name in self.sidecar_metrics}, set(types))

    def test_the_sidecar_does_not_show_its_token(self):
        response = http_client.get(f"{self.sidecar.url}/lock")
        self.assertTrue(response.json()["held"])
        self.assertNotIn(self.sidecar.token, response.text)

    def test_logs_are_json_with_decisions_but_without_tokens(self):
        # It has an installation of its own, because its sidecar stops.
        with HookOnRedis(self.name, servers=1) as installation:
            hook, sidecar = installation.hook, installation.run_pod("one", "key")
            sidecar.wait_for_log("gate opened")
            hook.review("two", "key")
            self.assertEqual((sidecar.terminate(), hook.terminate()), (0, 0))
            log = hook.output + sidecar.output
        self.assertNotIn(sidecar.token, log)
        events = [json.loads(line) for line in log.splitlines()]
        for event in events:
            self.assertTrue(all(event.get(field) for field in ("time", "level", "message")), event)
        [refusal] = [event for event in events if event["message"] == "pod refused"]
        self.assertEqual([refusal[field] for field in ("key", "pod", "namespace", "outcome")],
                         ["team-a/key", "two", "team-a", self.outcome])
        self.assertRegex(refusal["reason"], f"^{self.reason}")


class Permits(Locks):
    name, resource = PERMITS, "permit"
    outcome, reason = "exhausted", "no semaphore available"
    sidecar_metrics = ["renewed_total", "renewal_failures_total", "released_total", "sidecar_crashes_total"]
