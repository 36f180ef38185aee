package import Coordination
import ServiceKit
import ServiceLifecycle

/// What the operator's view of a webhook is about.
package enum ViewedStore: Sendable {
  case locks(any LockStore)
  /// - Parameter locks: those around the queues.
  case semaphores(any SemaphoreStore, locks: any LockStore, history: PermitHistory)

  func view(_ names: ViewNames, time: any MonotonicTime) -> any OperatorViewing {
    switch self {
    case .locks(let store):
      HookView(names, .locks, .locks(store), servers: [store], time: time)
    case .semaphores(let store, let locks, let history):
      HookView(
        names, .semaphores, .semaphores(store), servers: [store, locks],
        lifetime: store.staleAfter, history: history, time: time)
    }
  }
}

struct ViewNames: Sendable {
  let component: String
  let replica: String

  init(_ identity: HookIdentity) {
    let name = String(identity.executable.dropFirst())
    component = identity.variant.map { "\(name) \($0)" } ?? name
    // A Pod's name.
    replica = ProcessEnvironment.current["HOSTNAME"] ?? ""
  }
}

protocol OperatorViewing: Service {
  var events: RecentEvents { get }
  func addRoutes(to routes: inout MonitorRoutes, for access: ViewAccess)
}

/// Shows what a store holds, as a page and as JSON, without a way to change it.
struct HookView<Report: KeyReport>: OperatorViewing {
  /// The store as it was last seen.
  struct Sight: Sendable {
    /// Those that matter first.
    var reports: [Report] = []
    var total = 0
    /// On the store's clock; nil: it has never answered.
    var time: Duration?
    /// Why the last look failed.
    var fault: String?
    var servers: [StoreMember] = []
    fileprivate var holders: HolderList?

    /// Why this is not what the store has now; nil: it is, as far as anybody can know.
    func fault(at now: Duration) -> String? {
      if let fault { return fault }
      // Nobody has looked for long, and the store takes its time now.
      guard let time, now - time > SharedLook<Self>.longestPause * 2 else { return nil }
      return "It is being asked."
    }
  }

  let names: ViewNames
  let subject: OperatorPage.Subject
  let lifetime: Duration
  let history: PermitHistory?
  let time: any MonotonicTime
  let events: RecentEvents
  let sight: SharedLook<Sight>

  /// Of more keys that cannot be read, the first are named.
  private static var faultLimit: Int { 10 }
  /// For one look at the whole store.
  private static var timeLimit: Duration { .seconds(20) }

  /// - Parameters:
  ///   - servers: whose health is shown.
  ///   - lifetime: of a permit after a heartbeat.
  init(
    _ names: ViewNames, _ subject: OperatorPage.Subject, _ reading: StoreReading<Report>,
    servers: [any CoordinationStore], lifetime: Duration = .zero, history: PermitHistory? = nil,
    time: any MonotonicTime
  ) {
    self.names = names
    self.subject = subject
    self.lifetime = lifetime
    self.history = history
    self.time = time
    let events = RecentEvents()
    self.events = events
    sight = SharedLook(Sight(fault: "It has not been asked yet."), time: time) { last in
      async let members = Self.members(of: servers, deadline: time.now + .seconds(1))
      var sight = last
      var unreadable: [StoreMember] = []
      do {
        let start = time.now
        let (answer, total) = try await reading.read(start + Self.timeLimit)
        (sight.reports, sight.total) = (answer.reports, total)
        (sight.time, sight.fault) = (start, nil)
        unreadable = answer.faults.prefix(Self.faultLimit).map {
          StoreMember(name: $0.key?.description ?? "", fault: "\($0)")
        }
        // Of more keys than are read, one may be missing only because there is a new one.
        let isWhole = sight.reports.count == sight.total
        sight.holders = isWhole ? HolderList(sight.reports, lifetime: lifetime, at: start) : nil
        if let now = sight.holders, let before = last.holders {
          let seconds = WallClock.now.seconds
          for event in now.departures(since: before, at: seconds) { events.add(event) }
        }
      } catch {
        sight.fault = "\(error)"
      }
      sight.servers = await members + unreadable
      return sight
    }
  }

  func run() async throws { try await sight.run() }

  /// Each server once: a hook's stores may share them.
  private static func members(
    of stores: [any CoordinationStore], deadline: Duration
  ) async -> [StoreMember] {
    var members: [StoreMember] = []
    for store in stores {
      for member in await store.members(deadline: deadline) {
        let isKnown = members.contains { $0.name == member.name }
        if !isKnown { members.append(member) }
      }
    }
    return members
  }
}
