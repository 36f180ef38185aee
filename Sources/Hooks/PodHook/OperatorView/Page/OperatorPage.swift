/// What the page shows. Any text may come from a stranger's Pod: it is escaped when it is written.
package struct OperatorPage: Sendable {
  /// What the component keeps.
  package enum Subject: Sendable {
    case locks, semaphores
  }

  package struct Pod: Sendable {
    package var name: String
    /// Whether its sidecar has not taken over yet.
    package var isStarting = false
    package var node: String?
    /// In seconds; nil: unknown.
    package var age: Int?
    /// Until what it holds is free without a sign of life, in seconds.
    package var leaseLeft: Int?

    package init(name: String) { self.name = name }
  }

  /// Pods, of which there may be more than are shown.
  package struct Pods: Sendable {
    package var shown: [Pod]
    package var total: Int

    package init(_ shown: [Pod] = [], of total: Int? = nil) {
      self.shown = shown
      self.total = total ?? shown.count
    }
  }

  /// How many permits are in use.
  package struct Usage: Sendable {
    package var inUse: Int
    /// Nil: nobody has stated it yet.
    package var length: Int?
    /// The greatest number in use in each of the last periods, the oldest first; nil: not known.
    package var history: [Int?]

    package init(inUse: Int, length: Int?, history: [Int?] = []) {
      self.inUse = inUse
      self.length = length
      self.history = history
    }
  }

  package struct Key: Sendable {
    package var namespace: String
    package var name: String
    package var fencingToken: UInt64?
    package var usage: Usage?
    package var holders: Pods
    package var waiting: Pods

    package init(
      namespace: String, name: String, fencingToken: UInt64? = nil, usage: Usage? = nil,
      holders: Pods, waiting: Pods = Pods()
    ) {
      self.namespace = namespace
      self.name = name
      self.fencingToken = fencingToken
      self.usage = usage
      self.holders = holders
      self.waiting = waiting
    }
  }

  /// A server of the store.
  package struct Server: Sendable {
    package var name: String
    /// Nil: it is well.
    package var fault: String?

    package init(name: String, fault: String? = nil) {
      self.name = name
      self.fault = fault
    }
  }

  package struct Event: Sendable {
    package enum Kind: Sendable {
      case admitted, waiting, refused, released
    }

    package var kind: Kind
    /// In seconds since 1970.
    package var time: Int
    package var pod: String
    package var key: String
    package var reason: String?
    /// How often the same has happened.
    package var count = 1

    package init(kind: Kind, time: Int, pod: String, key: String, reason: String? = nil) {
      self.kind = kind
      self.time = time
      self.pod = pod
      self.key = key
      self.reason = reason
    }
  }

  /// The keys as the store had them at one moment.
  package struct Contents: Sendable {
    /// In seconds.
    package var age: Int
    /// Those that are shown, in this order.
    package var keys: [Key]
    /// How many the filter lets through, and how many there are.
    package var matching: Int
    package var total: Int
    /// Of all keys: Pods that hold something, and that wait.
    package var holders: Int
    package var waiting: Int

    package init(
      age: Int, keys: [Key], matching: Int, total: Int, holders: Int, waiting: Int
    ) {
      self.age = age
      self.keys = keys
      self.matching = matching
      self.total = total
      self.holders = holders
      self.waiting = waiting
    }
  }

  package var component: String
  package var subject: Subject
  /// The process that answers, one of several: its events are its own.
  package var replica: String
  /// In seconds since 1970.
  package var now: Int
  package var query = ViewQuery()
  /// Nil: the store has not answered yet.
  package var contents: Contents?
  /// Why there is nothing newer.
  package var fault: String?
  package var servers: [Server] = []
  /// The newest first.
  package var events: [Event] = []

  package init(component: String, subject: Subject, replica: String, now: Int) {
    self.component = component
    self.subject = subject
    self.replica = replica
    self.now = now
  }
}
