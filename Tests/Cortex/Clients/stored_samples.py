"""Records what a revision of cortex-api stores, and loads such a sample into Redis.

To add the sample of a release, with its program in a folder:

    PROGRAMS=FOLDER PYTHONPATH=Tests/Support/python .build/venv/bin/python Tests/Cortex/Clients/stored_samples.py REVISION

Never record a sample again. If one no longer opens, change the gateway.
"""

import datetime
import hashlib
import json
import pathlib
import re
import sys
import time

import http_client
from budget_store import Redis
from storage import Account
from test_stored_objects import INPUT
from test_users import HEADER, MESH, UserCase, signed_in

FOLDER = pathlib.Path(__file__).with_name("samples")
ADA, CY, DEE = "Ada@Acme.example", "Cy@Acme.example", "Dee@Acme.example"
RESPONSE = json.dumps(INPUT).encode()
FORM = b'--b\r\nContent-Disposition: form-data; name="file"; filename="a"\r\n\r\nPrivate.\r\n--b--\r\n'


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


class Recording(UserCase):
    def record(self) -> dict:
        """Ada spends her budget and bob that of his key. Dee chats under two spellings, and Cy only uploads a file."""
        Account(self.provider)
        self.keys("team", "eng", "--models=gpt-4.1", "--budget=50")
        self.keys("team", "staff")
        self.keys("user", ADA.lower(), "--budget=9")
        self.keys("user", ADA, "--budget=0.001", "--tools=web")
        self.keys("user", DEE.lower(), "--team=staff")
        secrets = {"ada": self.create(ADA), "bob": self.create("bob", "--team=staff", "--budget=0.001"),
                   "chat": self.front_end("--team=staff", "--budget=9", owner="Chat@Acme.example")}
        redis = self.redis()
        gateway = self.serve(*MESH, redis=redis)

        def make(kind: str, headers: dict) -> str:
            body, media = (FORM, "multipart/form-data; boundary=b") if kind == "files" else (RESPONSE, "application/json")
            response = http_client.request("POST", f"{gateway.url}/{kind}", body, headers | {"Content-Type": media})
            self.assertEqual(response.status, 200, response.text)
            return response.json()["id"]

        ids = {"ada": [make(kind, signed_in(ADA, "eng")) for kind in ("responses", "files")],
               "bob": [make("responses", {"X-Api-Key": secrets["bob"]})],
               "dee": [make("responses", {"X-Api-Key": secrets["chat"], HEADER: name}) for name in (DEE, DEE.lower())],
               "cy": [make("files", signed_in(CY, "eng"))]}
        report = gateway.monitor_page("/spend").json()
        self.assertEqual(gateway.terminate(), 0)
        return {"time": int(time.time()), "keys_file": (self.directory / "keys.json").read_text(), "secrets": secrets,
                "ids": ids, "report": report,
                "redis": {name: dump(redis, name) for name in sorted(redis("KEYS", "*"))}}


def dump(redis: Redis, name: str) -> list[str]:
    """Returns the command that creates a key, without the key."""
    kind = redis("TYPE", name)
    if kind == "hash":
        return ["HSET", *redis("HGETALL", name)]
    if kind == "zset":
        return ["ZADD", *redis("ZRANGE", name, 0, -1, "WITHSCORES")[::-1]]
    if kind == "list":
        return ["RPUSH", *redis("LRANGE", name, 0, -1)]
    return ["SET", redis("GET", name)]


def load(sample: dict, redis: Redis) -> None:
    """Writes a sample's data as if it had been recorded now, so that its budgets are those of the present period."""
    now = int(time.time())
    days = [f"{datetime.datetime.fromtimestamp(one, datetime.UTC):%F}" for one in (sample["time"], now)]
    months = [day[:7] for day in days]
    # A budget's key has the hash of its period and its ID.
    budgets = [entry["id"] for entry in sample["report"]["data"] + sample["report"]["teams"]]
    budgets += [f"key:{digest(secret)}" for secret in sample["secrets"].values()]
    hashes = {digest(f"{months[0]}:{budget}"): digest(f"{months[1]}:{budget}") for budget in budgets}
    for name, (command, *words) in sample["redis"].items():
        for old, new in days, months:
            name = re.sub(f":{old}$", f":{new}", name)
        name = re.sub("[0-9a-f]{64}", lambda found: hashes.get(found[0], found[0]), name)
        if window := re.search(r":(\d+)/60:used$", name):
            used, bucket = words[words.index("used") + 1], now * 1000 // (int(window[1]) // 60)
            words = ["used", used, "first", bucket, "last", bucket, bucket, used]
        redis(command, name, *words)


if __name__ == "__main__":
    case = Recording("record")
    case.setUpClass()
    case.setUp()
    try:
        with open(FOLDER / f"{sys.argv[1]}.json", "x", encoding="utf-8") as file:
            print(json.dumps(case.record(), indent=1), file=file)
    finally:
        case.doCleanups()
        case.doClassCleanups()
