/// A reader's place in a stream.
struct StreamCursor: Sendable {
  /// How long to bear with a store that is away before the first answer.
  static let firstPatience = Duration.seconds(2)
  /// And once the reader has been promised the rest: enough for a restart.
  static let patience = Duration.seconds(20)
  /// A writer without a lease may only have lost its connection together with us: it has so long to
  /// show up again.
  static let confirmation = Duration.seconds(3)

  private let store: any EntryStore
  private let cipher: StreamCipher
  private let owner: OwnerMark
  private let place: (any ReaderPlace)?
  /// The number of the last entry handed out.
  private var position: UInt32
  private var page: ArraySlice<SealedEntry> = []
  private var hasEnded = false
  private var silentSince: Duration?

  init(store: any EntryStore, cipher: StreamCipher, owner: OwnerMark, position: UInt32) {
    self.store = store
    self.cipher = cipher
    self.owner = owner
    self.position = position
    place = store.place(in: cipher.name, after: position)
  }

  private var now: Duration { store.clock.now }

  /// Looks whether there is something to continue.
  mutating func begin() async throws(ResumeError) {
    while try await fill(patience: Self.firstPatience) == .silent {
      try await store.wait(for: cipher.name, after: position, until: now + Self.confirmation)
    }
    // Known now rather than in the middle of an answer.
    if let next = page.first, let (kind, _) = cipher.open(next, owner: owner), kind == .abandoned {
      throw .gone
    }
  }

  /// The next event; nil at the end, and after an error.
  mutating func next() async throws(ResumeError) -> StoredEvent? {
    do throws(ResumeError) {
      while !hasEnded {
        if let entry = page.popFirst() {
          if let event = try open(entry) { return event }
          continue
        }
        try await fetch()
      }
      return nil
    } catch {
      hasEnded = true
      page = []
      throw error
    }
  }

  /// Nil for the end.
  private mutating func open(_ entry: SealedEntry) throws(ResumeError) -> StoredEvent? {
    guard entry.number == position + 1 else { throw .gone }
    guard let (kind, payload) = cipher.open(entry, owner: owner) else { throw .unreadable }
    position = entry.number
    switch kind {
    case .event: return StoredEvent(id: cipher.id(entry.number), payload: payload)
    case .abandoned: throw .gone
    case .end:
      hasEnded = true
      return nil
    }
  }

  /// Returns once there is a page.
  private mutating func fetch() async throws(ResumeError) {
    while true {
      let limit: Duration
      switch try await fill(patience: Self.patience) {
      case .filled: return
      case .silent: limit = Self.confirmation
      case .nothing(let lookAgain): limit = lookAgain
      }
      // However long it takes: a writer that dies leaves an end, or falls silent.
      try await store.wait(for: cipher.name, after: position, until: now + limit)
    }
  }

  private enum Filling: Equatable {
    case filled
    case nothing(lookAgain: Duration)
    case silent
  }

  private mutating func fill(patience: Duration) async throws(ResumeError) -> Filling {
    let found = try await read(patience: patience)
    if let last = found.entries.last {
      page = found.entries[...]
      place?.move(to: last.number)
      silentSince = nil
      return .filled
    }
    switch found.writer {
    case .running(let lookAgain):
      silentSince = nil
      return .nothing(lookAgain: lookAgain)
    case .silent:
      let since = silentSince ?? now
      guard now - since < Self.confirmation else { throw .gone }
      silentSince = since
      return .silent
    // The end would have been there to read.
    case .ended: throw .gone
    }
  }

  private func read(patience: Duration) async throws(ResumeError) -> EntryPage {
    let start = now
    var pause = Duration.milliseconds(50)
    while true {
      do throws(ResumeError) {
        return try await store.read(cipher.name, owner: owner, after: position)
      } catch {
        guard case .unavailable = error, now - start + pause < patience else { throw error }
      }
      do { try await store.clock.sleep(until: now + pause) } catch { throw .cancelled }
      pause = min(pause * 2, .milliseconds(500))
    }
  }
}
