"""Real Gradle with http-kvs as its remote build cache."""

import os
import tempfile

from servers import ServerTest
from test_damage import flip

SETTINGS = """
buildCache {
  local { enabled = false }
  remote(HttpBuildCache) { url = '%s/gradle/'; allowInsecureProtocol = true; push = true }
}
"""
BUILD = """
tasks.register('make') {
  def output = layout.buildDirectory.file('output').get().asFile
  outputs.file(output)
  outputs.cacheIf { true }
  doLast { byte[] bytes = new byte[2000000]; new Random(1).nextBytes(bytes); output.bytes = bytes }
}
"""


class Gradle(ServerTest):
    def test_a_damaged_entry_is_replaced(self):
        store, project = self.folder(), self.folder()
        # Gradle's daemon may still write its log when the command has ended.
        home = self.enterContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))
        server = self.start("--store", store, "--build-cache-prefix", "gradle/")
        (project / "settings.gradle").write_text(SETTINGS % server.url)
        (project / "build.gradle").write_text(BUILD)

        def build():
            (project / "build/output").unlink(missing_ok=True)
            return self.run_client("gradle", "--no-daemon", "--build-cache", "--console=plain", "make",
                                   cwd=project, env={"PATH": os.environ["PATH"], "GRADLE_USER_HOME": home})

        build()
        entry = max(store.glob("values/gradle/*"), key=lambda path: path.stat().st_size)
        flip(entry, 1_000_000)
        # The first of these builds meets the damage, and Gradle then stores nothing until it ends.
        for _ in range(2):
            self.assertNotIn(":make FROM-CACHE", build())
        self.assertIn(":make FROM-CACHE", build())
