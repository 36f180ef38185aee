/// What the faults of one period may affect, and when all of them must be over.
struct FaultScope {
  let end: Duration
  let hosts: [Host]
  /// The Pods that are left alone. If there are any, so are all nodes.
  var spared: [Pod] = []
  let world: World

  /// Shortens a fault that would outlast the period.
  func limit(_ duration: Duration) -> Duration { max(min(duration, end - world.now), .zero) }

  func includes(_ pod: Pod) -> Bool { !spared.contains { $0 === pod } }

  func includes(_ process: SimulatedProcess) -> Bool {
    if process.role == .sidecar { return !spared.contains { $0.sidecar === process } }
    return hosts.contains { $0.process === process }
  }

  func includes(_ connection: Connection) -> Bool {
    includes(connection.client) || hosts.contains { $0 === connection.host }
  }
}
