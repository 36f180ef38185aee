"""How the admission port treats valid and invalid requests, and slow clients. Both hooks use the same server."""

import json
import unittest

import http_client
from testbed import size
from webhook_process import LOCKS, Hook, admission_review, client_tls, request_head

REVIEW = admission_review("plain")
PLAIN = json.dumps(REVIEW)
MIB = 1 << 20


def setUpModule():
    global hook
    hook = unittest.enterModuleContext(Hook(LOCKS, "--lock-mode", "memory", "--claim-seconds", "3600"))


class Requests(unittest.TestCase):
    def test_a_pod_without_annotations_is_allowed_unchanged(self):
        response = hook.post(PLAIN)
        self.assertEqual((response.status, response.headers["Content-Type"]), (200, "application/json"))
        self.assertEqual(response.json(), {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview",
                                           "response": {"uid": "uid-of-plain", "allowed": True}})

    def test_the_content_type_must_be_json_and_may_have_parameters(self):
        for kind in ("text/plain", "application/yaml", "application/jsonx", None):
            response = hook.post(PLAIN, headers=kind and {"Content-Type": kind})
            self.assertEqual((response.status, response.text), (400, "content type must be application/json\n"))
        self.assertEqual(hook.post(PLAIN, headers={"Content-Type": "application/json; charset=utf-8"}).status, 200)

    def test_another_path_is_404(self):
        self.assertEqual([hook.post(PLAIN, path).status for path in ("/", "/mutate/")], [404, 404])

    def test_a_body_may_have_8_mib(self):
        large = PLAIN.encode().ljust(9 * MIB)
        # An iterator is sent in chunks.
        for body in (large, iter([large])):
            response = hook.post(body)
            self.assertEqual((response.status, response.text), (413, "the body is larger than 8388608 bytes\n"))
        response = hook.post(admission_review("large", annotations={"x": "x" * 7 * MIB}))
        self.assertTrue(response.json()["response"]["allowed"])

    def test_a_malformed_review_is_400_with_one_line(self):
        envelope = {"kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1"}
        for kind, bodies in {
                "no review": ["", "x", "[]", "null", {}, {"kind": "AdmissionReview"}],
                "no valid request": [envelope, envelope | {"request": {"uid": 1}}],
                "truncated": [PLAIN[:len(PLAIN) * tenths // 10] for tenths in (1, 5, 9)],
                "trailing text": [PLAIN + "}"],
                "another version": [REVIEW | {"apiVersion": version} for version in ("admission.k8s.io/v1beta1", "v1")],
                "another kind": [REVIEW | {"kind": "Pod"}],
                "deep nesting": ['{"a":' * 100_000, "[" * 1_000_000, "[" * 50_000 + "]" * 50_000],
                "duplicate key": ['{"kind":"AdmissionReview",' + PLAIN[1:]]}.items():
            for body in bodies:
                with self.subTest(kind, body=str(body)[:100]):
                    response = hook.post(body)
                    self.assertEqual(response.status, 400)
                    self.assertRegex(response.text, r"^.{5,}\n\Z")

    def test_a_pod_with_a_duplicate_annotation_is_refused(self):
        name = f'"{LOCKS}-hook.kaidotio.github.io/key":'
        body = json.dumps(hook.guarded("twice", "twice")).replace(name, f'{name} "other", {name}')
        self.assertFalse(hook.post(body).json()["response"]["allowed"])


class Connections(unittest.TestCase):
    def connect(self, tls=None):
        return self.enterContext(http_client.RawConnection(hook.port, tls=tls or client_tls()))

    def exchange(self, connection, request):
        connection.send(request)
        return connection.read_response()

    def test_a_connection_outlasts_allowed_requests_and_wrong_methods(self):
        connection = self.connect()
        for _ in range(size(3, 20)):
            self.assertEqual(self.exchange(connection, request_head(len(PLAIN)) + PLAIN).status, 200)
            self.assertEqual(self.exchange(connection, "GET /mutate HTTP/1.1\r\nHost: localhost\r\n\r\n").status, 405)

    def test_a_slow_client_does_not_block_others(self):
        connection, request = self.connect(), request_head(len(PLAIN)) + PLAIN
        for start in range(0, len(request), 100):
            connection.send(request[start:start + 100])
            self.assertEqual(hook.post(PLAIN).status, 200)
        self.assertEqual(connection.read_response().status, 200)

    def test_bodies_that_have_not_arrived_reserve_no_memory(self):
        for _ in range(4):
            self.assertEqual(self.exchange(self.connect(), request_head(8 * MIB, "Expect: 100-continue")).status, 100)
        self.assertEqual(hook.post(PLAIN + " " * MIB).status, 200)

    def test_a_body_that_never_arrives_is_408(self):
        self.assertEqual(self.exchange(self.connect(), request_head(100, timeout="100ms")).status, 408)

    def test_a_client_that_also_offers_http2_gets_http1(self):
        tls = client_tls()
        tls.set_alpn_protocols(["h2", "http/1.1"])
        connection = self.connect(tls)
        self.assertNotEqual(connection.socket.selected_alpn_protocol(), "h2")
        self.assertEqual(self.exchange(connection, request_head(len(PLAIN)) + PLAIN).status, 200)

    def test_a_delivered_claim_outlasts_its_connection(self):
        for persistence in ("keep-alive", "close"):
            with self.subTest(persistence):
                body = json.dumps(hook.guarded("first", persistence))
                with self.connect() as connection:
                    response = self.exchange(connection, request_head(len(body), f"Connection: {persistence}") + body)
                    self.assertTrue(response.json()["response"]["allowed"])
                self.assertIn("Pod first", hook.review("second", persistence)["status"]["message"])
