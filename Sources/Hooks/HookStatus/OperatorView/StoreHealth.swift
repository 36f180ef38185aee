import Coordination
import Core

/// The health of a hook's stores and their servers, as this webhook replica sees it.
struct StoreHealth: Sendable {
  /// A server that several stores share is listed once.
  var servers: [StoreMember] = []
  /// Why a store cannot grant locks or permits; `nil` if all can.
  var error: String?

  /// Checks each store and each of its servers. Changes no data.
  static func of(_ stores: [any CoordinationStore], time: any TimeSource) async -> Self {
    var health = Self()
    for store in stores {
      let deadline = time.now + .seconds(1)
      async let members = store.members(deadline: deadline)
      do throws(StoreError) {
        try await store.check(deadline: deadline)
      } catch {
        health.error = health.error ?? "\(error)"
      }
      for member in await members where !health.servers.contains(where: { $0.name == member.name })
      {
        health.servers.append(member)
      }
    }
    return health
  }
}
