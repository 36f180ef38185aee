"""The store checks on Valkey."""

import test_redis_checks


class Valkey(test_redis_checks.Redis8):
    program = "valkey-server"
