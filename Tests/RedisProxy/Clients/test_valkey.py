"""The tests of clients and sessions, on Valkey."""

import unittest

from redis_topologies import Server
from servers import VALKEY, Proxy
from test_clients import RedisPyTests
from test_sessions import SessionTests


class Clients(RedisPyTests, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.primary, cls.replicas = cls.enterClassContext(Server(program=VALKEY)), []
        cls.proxy = cls.enterClassContext(Proxy(cls.primary))


class Sessions(SessionTests, unittest.TestCase):
    program = VALKEY
