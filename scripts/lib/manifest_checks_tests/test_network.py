import unittest

from manifest_checks import network

from .renderings import REMOVED, change, problems, rendered

POLICY = "NetworkPolicy/http-kvs"


class NetworkTests(unittest.TestCase):
    def found(self, *changes) -> str:
        objects = rendered("http-kvs/overlays/dev")
        for name, path, value in changes:
            change(objects, name, path, value)
        return " ".join(problems(objects))

    def test_a_namespace_denies_what_no_policy_allows(self):
        self.assertRegex(self.found(("NetworkPolicy/default-deny", "spec.policyTypes", ["Ingress"])),
                         "Namespace/http-kvs: no NetworkPolicy denies everything")

    def test_both_ends_allow_a_connection(self):
        self.assertRegex(self.found((POLICY, "spec.egress.0", REMOVED)),
                         "http-kvs may talk to http-kvs-minio on 9000, but no NetworkPolicy of http-kvs has"
                         " that Egress")
        self.assertRegex(self.found(("NetworkPolicy/http-kvs-minio", "spec.ingress", [])),
                         "but no NetworkPolicy of http-kvs-minio has that Ingress")

    def test_internet_egress_excludes_private_ranges(self):
        for block, opened in (
                ({"cidr": "0.0.0.0/0"}, "10.0.0.0/8"),
                ({"cidr": "0.0.0.0/0", "except": ["10.0.0.0/8"]}, "169.254.0.0/16"),
                ({"cidr": "::/0"}, "fc00::/7"),
                ({"cidr": "2000::/3", "except": ["2001::/23"]}, "2002::/16")):
            with self.subTest(block):
                self.assertIn(f"{block['cidr']} also opens {opened}, which is not public",
                              self.found((POLICY, "spec.egress.0.to", [{"ipBlock": block}])))

    def test_a_private_network_may_be_named(self):
        self.assertNotIn("not public", self.found((POLICY, "spec.egress.0.to", [{"ipBlock": {"cidr": "10.1.0.0/16"}}])))

    def test_the_page_is_out_of_date_after_a_policy_changes(self):
        objects = [rendered("http-kvs/overlays/dev")]
        text = network.page(objects)
        self.assertIn("| http-kvs, http-kvs-bucket | http-kvs-minio | 9000 |", text)
        self.assertEqual(network.page_problems(text, objects), [])
        change(objects[0], "NetworkPolicy/http-kvs-minio", "spec.ingress", [])
        self.assertNotIn("| http-kvs-minio | 9000 |", network.page(objects))
        self.assertIn("out of date", network.page_problems(text, objects)[0])

    def test_peers_are_named_after_their_selectors(self):
        for peer, name in (
                ({"namespaceSelector": {}}, "every namespace"),
                ({"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "a"}}}, "a"),
                ({"namespaceSelector": {"matchLabels": {"team": "b"}}}, "team=b"),
                ({"ipBlock": {"cidr": "192.0.2.0/24"}}, "192.0.2.0/24")):
            with self.subTest(name):
                objects = rendered("http-kvs/overlays/dev")
                change(objects, POLICY, "spec.ingress", [{"from": [peer], "ports": [{"port": 1}]}])
                self.assertIn(f"| {name} | http-kvs | 1 |", network.table([objects]))


if __name__ == "__main__":
    unittest.main()
