"""Benchmarks/train-gateway, which the optimised build of cortex-api runs."""

import os
import socket
import subprocess
import unittest

from testbed import PROGRAMS, ROOT


class TrainingTests(unittest.TestCase):
    def test_the_training_completes_without_the_servers_and_files_of_the_users_variables(self):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            address = f"127.0.0.1:{listener.getsockname()[1]}"
            variables = {"REDIS_ADDRESS": address, "MODEL_CATALOG": f"http://{address}/", "API_KEYS_FILE": "/missing"}
            result = subprocess.run([ROOT / "Benchmarks/train-gateway", PROGRAMS], env=os.environ | variables,
                                    capture_output=True, text=True, timeout=900)
            self.assertEqual(result.returncode, 0, result.stderr)
            listener.setblocking(False)
            self.assertRaises(BlockingIOError, listener.accept)
