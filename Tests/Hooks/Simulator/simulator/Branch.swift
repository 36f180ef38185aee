/// A rare branch of the protocols, which a long run must take at least once.
///
/// The raw value is the message that the production code logs there, or else a description.
enum Branch: String, CaseIterable {
  case lockResumed = "lock resumed"
  case lockLost = "lock lost"
  case permitReclaimed = "permit was reclaimed"
  case permitLost = "permit lost, and none is free"
  case gaveWay = "giving way to a waiting Pod, because the application cannot run"
  case stoppedWhenOverdue = "stopping, because the Pod is past its deletion deadline"
  case reaped = "released the lock or permit of a stopped Pod"
  case claimCollected = "released a claim without a Pod"
  case evicted = "evicted a Pod from an unreachable node"
  case outdated = "Pod is outdated, because another may have had the lock since it ran"
  case replaced = "deleted an outdated Pod"
  case controllerWoken = "the controller is woken"
  case jobResumed = "a Job is resumed"
  case renewedDirectly = "a Lease is renewed directly"
  case witnessBound = "witness bound"
  case freedByWitness = "freed the lock of a silent holder"
  case freedAfterBoot = "freed a lock whose machines have rebooted or are gone"
  case witnessRetired = "waiting for the holders to bind other witnesses"
  case handedBack = "handed locks back"
  case releasedDirectly = "a Lease is released directly"
  case deposedLeaderRenewed = "a deposed leader renews a lease"

  func isPossible(in kind: Scenario.Kind) -> Bool {
    switch self {
    case .lockResumed, .lockLost, .evicted, .outdated, .replaced: kind.hook == .lock
    case .permitReclaimed, .permitLost: kind.hook == .semaphore
    case .renewedDirectly, .witnessBound, .freedByWitness, .freedAfterBoot, .witnessRetired,
      .handedBack:
      kind == .init(hook: .lock, store: .leases)
    case .releasedDirectly: kind.store == .leases
    case .deposedLeaderRenewed: kind.store == .etcd
    case .gaveWay, .stoppedWhenOverdue, .reaped, .claimCollected, .controllerWoken, .jobResumed:
      true
    }
  }
}
