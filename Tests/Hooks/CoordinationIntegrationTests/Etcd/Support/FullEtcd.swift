import LocalServers
import TestSupport

extension EtcdServer.Settings {
  static let smallQuota = Self(
    heartbeatMilliseconds: 20, arguments: ["--quota-backend-bytes", "200000"])
}

extension EtcdServer {
  /// Writes until a small quota is used up, and the alarm is raised.
  func fillUp() async throws {
    try await waitUntil("etcd is full") {
      _ = try? await self.etcdctl("put", "filler", String(repeating: "x", count: 100_000))
      return try await self.etcdctl("alarm", "list").contains { $0.contains("NOSPACE") }
    }
  }
}
