import EtcdClient
import PodContract

/// Checks whether an etcd cluster can keep locks, without changing any data.
struct EtcdStoreCheck {
  let etcd: EtcdBackend

  private static let noSpaceAdvice =
    "etcd has used up its space quota (alarm NOSPACE) and refuses writes: compact and defragment"
    + " it, then run etcdctl alarm disarm"

  private var clusterName: String {
    etcd.client.addresses.map(\.description).joined(separator: ",")
  }

  /// Succeeds if a majority of the members accepts the store's writes.
  func checkWrites(deadline: Duration) async throws(StoreError) {
    guard let error = await probe(deadline: deadline) else { return }
    let explained = problem(causing: error).map { EtcdError(error.kind, "\(clusterName): \($0)") }
    throw etcd.storeError(explained ?? error, nil)
  }

  func members(deadline: Duration) async -> [StoreMember] {
    let statuses = await etcd.client.statuses(timeout: etcd.timeout(until: deadline))
    return etcd.client.addresses.map { address in
      let failure: String? =
        switch statuses.first(where: { $0.member == address })?.hasLeader {
        case true?: nil
        case false?: "it has no leader"
        case nil: "no response"
        }
      return StoreMember(name: address.description, failure: failure)
    }
  }

  func findings(deadline: Duration) async -> [StoreFinding] {
    if let error = await probe(deadline: deadline) {
      guard let problem = problem(causing: error) else { return [.unreachable(clusterName)] }
      return [StoreFinding(.unusable, server: clusterName, problem)]
    }
    // Only some users may list alarms, so a failure is not a finding.
    let hasAlarm = try? await etcd.client.isOutOfSpace(timeout: etcd.timeout(until: deadline))
    guard hasAlarm == true else { return [] }
    return [StoreFinding(.unusable, server: clusterName, Self.noSpaceAdvice)]
  }

  /// Sends a transaction whose condition is never true, and returns the error, if any.
  ///
  /// etcd checks permissions and the space quota for both branches, so it refuses the transaction
  /// like a real write. The revision, and with it the next fencing token, stays the same.
  private func probe(deadline: Duration) async -> EtcdError? {
    // One key of each kind that the store writes.
    let keys = EtcdLockKeys(prefix: etcd.keyPrefix, key: .probe)
    let probeKeys = [keys.contenders, keys.waitQueue, keys.voidMarker(nonce: Token("_check"))]
    do throws(EtcdError) {
      try await etcd.transact(
        if: probeKeys.map { EtcdCompare(.key($0), .less, .createRevision(0)) },
        then: probeKeys.map { .put($0, "") }, deadline: deadline)
      return nil
    } catch {
      return error
    }
  }

  /// Explains why etcd refused the probe. Returns nil if it is unavailable.
  private func problem(causing error: EtcdError) -> String? {
    switch error.kind {
    case .unavailable, .cancelled: return nil
    case .noSpace: return Self.noSpaceAdvice
    case .denied where error.message.contains("permission denied"):
      return "the user may not read and write the hook's keys: run etcdctl role grant-permission"
        + " ROLE --prefix=true readwrite '\(etcd.keyPrefix)' (\(error.message))"
    case .denied:
      return "etcd rejects the login: set ETCD_USERNAME and ETCD_PASSWORD to those of an existing"
        + " user (\(error.message))"
    default: return "etcd refuses the hook's requests (\(error.message))"
    }
  }
}
