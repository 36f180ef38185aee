"""The subjects of the benchmarks of cortex-api: a provider and the gateways in front of it."""

import functools
import os
import pathlib
import subprocess
import sys
import time
import urllib.request

from measured import ROOT, MeasuredProcess, free_port, wait_for_port

# Disable network and proxy access.
OFFLINE_ENVIRONMENT = {"NO_PROXY": "*", "no_proxy": "*"}
BODY = b'{"model":"constant","messages":[{"role":"user","content":"Hello."}]}'


def package_version(python, package):
    return subprocess.check_output(
        [python, "-c", f"import importlib.metadata as m; print(m.version({package!r}))"], text=True).strip()


def conversation():
    """Returns 201 messages of this repository's source code, 200 KB as JSON."""
    source = "".join(path.read_text(encoding="utf-8") for path in sorted(ROOT.glob("Sources/**/*.swift")))
    length = 930
    return [{"role": ("user", "assistant")[index % 2], "content": source[index * length:(index + 1) * length]}
            for index in range(201)]


class Subject(MeasuredProcess):
    """A server that listens on a local port."""

    def __init__(self, port, *command, env=None, log=None, limit=20):
        self.port = port
        super().__init__(*command, env={**OFFLINE_ENVIRONMENT, **(env or {})}, log=log)
        wait_for_port(port, self.process, limit)

    def check(self):
        """Sends one request to verify the response before measuring."""
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.port}/v1/chat/completions", BODY,
            {"Content-Type": "application/json", "Authorization": "Bearer sk-benchmark"})
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(request, timeout=30) as answer:
            if b"Hello there." not in answer.read():
                sys.exit(f"{self.process.args[0]} returned an unexpected response")
        return self

    def wait_until_ready(self, limit=60):
        """Repeats `check` until it succeeds, for a server that listens before it can respond."""
        end = time.monotonic() + limit
        while True:
            try:
                return self.check()
            except OSError:
                if time.monotonic() > end:
                    self.process.terminate()
                    raise
                time.sleep(0.2)


class Direct(Subject):
    def __init__(self, binaries, *options):
        port = free_port()
        super().__init__(port, pathlib.Path(binaries) / "provider-constant", port, *options)


class Gateway(Subject):
    def __init__(self, binaries, provider, redis=None, *options, log=None):
        port = free_port()
        environment = {
            "ADDRESS": f"127.0.0.1:{port}",
            "MONITOR_ADDRESS": f"127.0.0.1:{free_port()}", "OPENAI_API_KEY": "sk-benchmark",
            "OPENAI_BASE_URL": f"http://127.0.0.1:{provider.port}/v1", "LAMEDUCK": "0s",
            # The budget is tracked but never exhausted.
            "RATE_LIMIT_PER_INTERVAL": "1000000000000",
        }
        if redis:
            environment |= {"REDIS_ADDRESS": f"127.0.0.1:{redis.port}"}
        super().__init__(port, pathlib.Path(binaries) / "cortex-api", *options, env=environment, log=log)
        self.check()


class Nginx(Subject):
    """One worker that only forwards bytes: the lower bound for a gateway's cost."""

    CONFIGURATION = """\
daemon off; worker_processes 1; pid nginx.pid; error_log nginx.log;
events {{ worker_connections 8192; }}
http {{
  access_log off; keepalive_requests 1000000000;
  # Keep request bodies in memory. nginx allocates only the Content-Length.
  client_max_body_size 16m; client_body_buffer_size 16m;
  client_body_temp_path tmp; proxy_temp_path tmp;
  fastcgi_temp_path tmp; scgi_temp_path tmp; uwsgi_temp_path tmp;
  upstream provider {{ server 127.0.0.1:{provider}; keepalive 1024; keepalive_requests 1000000000; }}
  server {{
    listen 127.0.0.1:{port} backlog=4096;
    location / {{
      proxy_pass http://provider; proxy_buffering off;
      proxy_http_version 1.1; proxy_set_header Connection "";
    }}
  }}
}}
"""

    def __init__(self, directory, provider):
        port = free_port()
        prefix = pathlib.Path(directory) / f"nginx-{port}"
        prefix.mkdir()
        (prefix / "nginx.conf").write_text(self.CONFIGURATION.format(port=port, provider=provider.port))
        super().__init__(port, "nginx", "-p", prefix, "-c", "nginx.conf")
        self.check()


class SMG(Subject):
    """Shepherd Model Gateway, written in Rust, in front of an OpenAI-compatible provider."""

    @staticmethod
    @functools.cache
    def python():
        """Installs smg.txt into a virtual environment if needed, and returns its interpreter."""
        return pathlib.Path(subprocess.check_output(
            [ROOT / "scripts/setup/python-environment", "Benchmarks/smg.txt"], text=True).strip())

    @classmethod
    def version(cls):
        return package_version(cls.python(), "smg")

    def __init__(self, directory, provider):
        program = self.python().with_name("smg")
        port = free_port()
        super().__init__(
            port, program, "launch", "--backend", "openai", "--worker-urls", f"http://127.0.0.1:{provider.port}",
            # By default, both listeners accept connections on all interfaces.
            "--host", "127.0.0.1", "--port", port,
            "--prometheus-host", "127.0.0.1", "--prometheus-port", free_port(),
            "--log-level", "warn", log=pathlib.Path(directory) / f"smg-{port}.log")
        self.wait_until_ready()


class Redis(Subject):
    def __init__(self, directory):
        port = free_port()
        super().__init__(port, "redis-server", "--port", port, "--bind", "127.0.0.1", "--save", "",
                         "--dir", directory)


class LiteLLM(Subject):
    """LiteLLM's proxy in its documented production setup, with two workers and no database."""

    HOME = ROOT / ".build/litellm"
    CONFIGURATION = """\
model_list:
  - model_name: constant
    litellm_params:
      {{model: openai/constant, api_key: sk-benchmark, api_base: "http://127.0.0.1:{port}/v1"}}
litellm_settings: {{telemetry: false, set_verbose: false, num_retries: 0}}
"""

    @classmethod
    def version(cls):
        """Installs the latest version into a virtual environment, unless one exists."""
        if not (cls.HOME / "complete").exists():
            subprocess.run([sys.executable, "-m", "venv", "--clear", cls.HOME], check=True)
            subprocess.run([cls.HOME / "bin/pip", "install", "--quiet",
                            "--disable-pip-version-check", "litellm[proxy]"], check=True)
            (cls.HOME / "complete").touch()
        return package_version(cls.HOME / "bin/python", "litellm")

    def __init__(self, directory, provider):
        port = free_port()
        path = pathlib.Path(directory) / f"litellm-{port}.yaml"
        path.write_text(self.CONFIGURATION.format(port=provider.port))
        environment = {
            "LITELLM_MODE": "PRODUCTION", "LITELLM_LOG": "ERROR", "LITELLM_TELEMETRY": "False",
            "LITELLM_LOCAL_MODEL_COST_MAP": "True", "DO_NOT_TRACK": "1",
            # No authentication, as for cortex-api.
            "LITELLM_DANGEROUSLY_PERMIT_WEAK_OR_UNSET_MASTER_KEY": "true",
            "PATH": f"{self.HOME}/bin:{os.environ['PATH']}",
        }
        for name in ("DATABASE_URL", "LITELLM_MASTER_KEY", "REDIS_HOST", "REDIS_URL"):
            os.environ.pop(name, None)
        super().__init__(
            port, self.HOME / "bin/litellm", "--config", path, "--host", "127.0.0.1", "--port",
            port, "--num_workers", 2, "--telemetry", "False",
            # By default, a worker that is slow to start or busy for 5 s is killed and started again.
            "--timeout_worker_healthcheck", 300, env=environment,
            log=pathlib.Path(directory) / f"litellm-{port}.log", limit=300)
        # The port opens before the workers start, and each worker's first responses take seconds.
        for _ in range(20):
            self.wait_until_ready()
        # One worker can respond while the other is still starting.
        end = time.monotonic() + 120
        used = 0
        while self.cpu - used > 0.2:
            if time.monotonic() > end:
                raise RuntimeError("LiteLLM does not become idle")
            used = self.cpu
            time.sleep(1)
