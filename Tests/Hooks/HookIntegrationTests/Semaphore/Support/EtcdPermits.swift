import JSON
import LocalKubelet
import LocalServers
import Testing

extension LocalCluster {
  /// The raw etcd entries of `team-a/<key>` in one part of the key layout, with leases and
  /// revisions, as `etcdctl` prints them.
  func etcdEntries(
    _ part: String, of key: String, prefix: String = LocalCluster.semaphorePrefix
  ) async throws -> [JSONValue] {
    let lines = try await etcd[0].etcdctl(
      "--dial-timeout=120s", "--command-timeout=120s", "get", "--prefix",
      "\(prefix)\(part)/team-a/\(key)/", "--write-out", "json")
    return try JSONValue(parsing: lines.joined())["kvs"]?.array ?? []
  }

  /// The permits in flight of `team-a/<key>`.
  func etcdPermits(
    _ key: String, prefix: String = LocalCluster.semaphorePrefix
  ) async throws -> [JSONValue] {
    try await etcdEntries("_heartbeat", of: key, prefix: prefix)
  }

  /// The tokens of those permits.
  func etcdTokens(_ key: String) async throws -> [String] {
    let lines = try await etcd[0].etcdctl(
      "--dial-timeout=120s", "--command-timeout=120s", "get", "--prefix",
      "\(LocalCluster.semaphorePrefix)_heartbeat/team-a/\(key)/", "--keys-only")
    return lines.filter { !$0.isEmpty }.map { name in
      name.lastIndex(of: "/").map { String(name[name.index(after: $0)...]) } ?? name
    }
  }
}
