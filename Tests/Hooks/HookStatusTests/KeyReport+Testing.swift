import Coordination
import PodContract

@testable import HookStatus

extension KeyReport {
  init(key: NamespacedKey, snapshot: LockSnapshot) {
    self.init(key: key, record: KeyRecord(snapshot, now: .zero))
  }

  init(key: NamespacedKey, counts: SemaphoreCounts, permits: [Permit]) {
    let snapshot = SemaphoreSnapshot(counts, permits: permits)
    self.init(key: key, record: KeyRecord(snapshot, staleAfter: .seconds(120)))
  }
}
