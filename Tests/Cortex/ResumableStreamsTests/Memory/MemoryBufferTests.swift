import TestSupport
import Testing

@testable import ResumableStreams

@Suite struct MemoryBufferTests {
  private static let owner = OwnerTag(bytes: [1])
  private static let second = Duration.seconds(1)

  /// An entry charged at 1000 bytes.
  private static func entry(_ number: UInt32) -> Entry {
    Entry(number: number, payload: [UInt8](repeating: 7, count: 1000 - Entry.overhead))
  }

  private static func limits(total: Int, stream: Int) -> BufferLimits {
    var limits = BufferLimits()
    limits.totalBytes = total
    limits.streamBytes = stream
    return limits
  }

  private func numbers(
    _ buffer: inout MemoryBuffer, _ name: StreamName, after position: UInt32 = 0,
    at now: Duration = .zero
  ) throws(ResumeError) -> [UInt32] {
    try buffer.read(name, owner: Self.owner, after: position, pollInterval: Self.second, at: now)
      .entries.map(\.number)
  }

  private func add(
    _ name: StreamName, _ count: UInt32, to buffer: inout MemoryBuffer, finishedAt: Duration? = nil
  ) {
    buffer.open(name, owner: Self.owner, at: .zero)
    for number in 0..<count { buffer.append(Self.entry(number + 1), to: name) }
    if let finishedAt { buffer.finish(name, at: finishedAt) }
  }

  @Test func theOldestFinishedStreamIsEvictedFirst() throws {
    var buffer = MemoryBuffer(limits: Self.limits(total: 40_000, stream: 20_000))
    let names = (0..<5).map { StreamName(text: "\($0)") }
    // The first stream to begin is the last to end.
    for name in names { add(name, 5, to: &buffer) }
    for name in names[1...] { buffer.finish(name, at: .zero) }
    buffer.finish(names[0], at: .zero)
    let running = StreamName(text: "running")
    buffer.open(running, owner: Self.owner, at: .zero)
    var gone: [String] = []
    for number in 1...19 as ClosedRange<UInt32> {
      buffer.append(Self.entry(number), to: running)
      for name in names where !gone.contains(name.text) {
        do { _ = try numbers(&buffer, name) } catch { gone.append(name.text) }
      }
      #expect(buffer.cost <= 40_000)
    }
    #expect(gone.first == "1")
    #expect(gone == gone.sorted() && !gone.contains("0"))
    #expect(throws: ResumeError.gone) { try numbers(&buffer, names[1]) }
    #expect(try numbers(&buffer, running, after: 18) == [19])
  }

  @Test func openStreamsAreNotRemovedUnderPressure() throws {
    var buffer = MemoryBuffer(limits: Self.limits(total: 10_000, stream: 8000))
    let (first, second) = (StreamName(text: "first"), StreamName(text: "second"))
    add(first, 5, to: &buffer)
    add(second, 7, to: &buffer)
    #expect(try numbers(&buffer, first) == [1, 2, 3, 4, 5])
    #expect(try numbers(&buffer, second, after: 6) == [7])
    #expect(throws: ResumeError.gone) { try numbers(&buffer, second, after: 0) }
    #expect(buffer.cost <= 10_000)
    #expect(buffer.lostEvents > 0)
  }

  @Test func aStreamThatOutgrowsItsLimitLosesItsOldestEvents() throws {
    var buffer = MemoryBuffer(limits: Self.limits(total: 1 << 20, stream: 5600))
    let name = StreamName(text: "long")
    add(name, 9, to: &buffer)
    #expect(try numbers(&buffer, name, after: 4) == [5, 6, 7, 8, 9])
    #expect(throws: ResumeError.gone) { try numbers(&buffer, name, after: 3) }
    #expect(buffer.lostEvents == 4)
  }

  @Test func anEventThatIsTooLongIsNotKept() throws {
    var buffer = MemoryBuffer(limits: Self.limits(total: 1 << 20, stream: 5600))
    let name = StreamName(text: "long")
    add(name, 3, to: &buffer)
    buffer.append(Entry(number: 4, payload: [UInt8](repeating: 0, count: 9000)), to: name)
    #expect(throws: ResumeError.gone) { try numbers(&buffer, name, after: 3) }
    #expect(try numbers(&buffer, name, after: 4) == [])
    buffer.append(Self.entry(5), to: name)
    #expect(try numbers(&buffer, name, after: 4) == [5])
  }

  @Test func aGapEvictsEarlierEntries() throws {
    var buffer = MemoryBuffer(limits: BufferLimits())
    let name = StreamName(text: "hole")
    add(name, 3, to: &buffer)
    buffer.append(Self.entry(5), to: name)
    #expect(throws: ResumeError.gone) { try numbers(&buffer, name, after: 3) }
    #expect(try numbers(&buffer, name, after: 4) == [5])
    #expect(buffer.lostEvents == 4)
  }

  @Test func pagesAreBoundedButNeverEmpty() throws {
    var limits = BufferLimits()
    limits.pageBytes = 2500
    var buffer = MemoryBuffer(limits: limits)
    let name = StreamName(text: "paged")
    add(name, 6, to: &buffer)
    buffer.append(Entry(number: 7, payload: [UInt8](repeating: 0, count: 9000)), to: name)
    #expect(try numbers(&buffer, name) == [1, 2])
    #expect(try numbers(&buffer, name, after: 5) == [6])
    #expect(try numbers(&buffer, name, after: 6) == [7])
  }

  @Test func finishedStreamsExpire() throws {
    var buffer = MemoryBuffer(limits: BufferLimits())
    let (first, second) = (StreamName(text: "first"), StreamName(text: "second"))
    add(first, 2, to: &buffer, finishedAt: .seconds(10))
    add(second, 2, to: &buffer, finishedAt: .seconds(20))
    #expect(try numbers(&buffer, first, at: .seconds(309)) == [1, 2])
    // An expired stream is unreadable even before the sweep.
    #expect(throws: ResumeError.gone) { try numbers(&buffer, first, at: .seconds(310)) }
    buffer.expire(at: .seconds(310))
    #expect(buffer.contents.map(\.name) == [second])
    buffer.expire(at: .seconds(320))
    #expect(buffer.contents.isEmpty)
    #expect(buffer.cost == 0)
  }

  @Test func anotherOwnerIsRejected() {
    var buffer = MemoryBuffer(limits: BufferLimits())
    let name = StreamName(text: "mine")
    add(name, 2, to: &buffer)
    #expect(throws: ResumeError.wrongOwner) {
      try buffer.read(
        name, owner: OwnerTag(bytes: [2]), after: 0, pollInterval: Self.second, at: .zero)
    }
  }

  @Test func pinnedEntriesAreEvictedLast() throws {
    var buffer = MemoryBuffer(limits: Self.limits(total: 20_000, stream: 12_000))
    let names = ["read", "finished", "running", "growing"].map(StreamName.init(text:))
    add(names[0], 8, to: &buffer, finishedAt: .zero)
    add(names[1], 3, to: &buffer, finishedAt: .zero)
    add(names[2], 3, to: &buffer)
    let reader = buffer.addReader(names[0], after: 2)
    buffer.open(names[3], owner: Self.owner, at: .zero)
    let listener = buffer.addReader(names[3], after: 0)
    // A finished stream without readers is evicted first, although another ended earlier.
    add(names[3], 5, to: &buffer)
    #expect(throws: ResumeError.gone) { try numbers(&buffer, names[1]) }
    #expect(try numbers(&buffer, names[2]) == [1, 2, 3])
    // Unpinned entries are evicted next.
    for number in 6...10 as ClosedRange<UInt32> { buffer.append(Self.entry(number), to: names[3]) }
    #expect(throws: ResumeError.gone) { try numbers(&buffer, names[0]) }
    #expect(try numbers(&buffer, names[0], after: 2) == Array(3...8))
    #expect(try numbers(&buffer, names[3]) == Array(1...10))
    #expect(buffer.pinnedBytes == 16_000)
    // Finally, pinned entries of the largest stream are evicted to enforce the limit.
    let late = StreamName(text: "late")
    buffer.open(late, owner: Self.owner, at: .zero)
    _ = buffer.addReader(late, after: 0)
    add(late, 1, to: &buffer)
    for number in 11...12 as ClosedRange<UInt32> { buffer.append(Self.entry(number), to: names[3]) }
    #expect(buffer.cost <= 20_000)
    #expect(try numbers(&buffer, names[0], after: 2) == Array(3...8))
    #expect(try numbers(&buffer, late) == [1])
    #expect(throws: ResumeError.gone) { try numbers(&buffer, names[3]) }
    buffer.move(listener, in: names[3], to: nil)
    buffer.move(reader, in: names[0], to: nil)
    #expect(buffer.pinnedBytes == 1000)
  }

  @Test func totalsMatchTheStoredEntries() {
    var random = SeededRandom(seed: 5)
    var buffer = MemoryBuffer(limits: Self.limits(total: 60_000, stream: 9000))
    var next: [UInt32] = []
    var readers: [UInt64: (stream: StreamName, position: UInt32)] = [:]
    while next.count < 60 {
      let stream = Int.random(in: 0...next.count, using: &random)
      let name = StreamName(text: "\(stream)")
      if stream == next.count {
        guard Int.random(in: 0..<10, using: &random) == 0 else { continue }
        buffer.open(name, owner: Self.owner, at: .zero)
        next.append(1)
        continue
      }
      switch Int.random(in: 0..<40, using: &random) {
      case 0: buffer.finish(name, at: .zero)
      case 1...3 where buffer.last(of: name) != nil:
        let position = UInt32.random(in: 0..<next[stream], using: &random)
        readers[buffer.addReader(name, after: position)] = (name, position)
      case 4...6:
        guard let (reader, index) = readers.randomElement(using: &random) else { break }
        let position = index.position + UInt32.random(in: 0..<4, using: &random)
        readers[reader] = position.isMultiple(of: 4) ? nil : (index.stream, position)
        buffer.move(reader, in: index.stream, to: readers[reader]?.position)
      default:
        let length = Int.random(in: 0..<3000, using: &random)
        buffer.append(
          Entry(number: next[stream], payload: [UInt8](repeating: 0, count: length)), to: name)
        next[stream] += 1
      }
      #expect(buffer.cost <= 60_000)
    }
    var (cost, pinnedBytes) = (0, 0)
    for stream in buffer.contents {
      cost += 512 + stream.entries.reduce(0) { $0 + $1.cost }
      guard let first = stream.entries.first?.number else { continue }
      let positions = readers.values.filter { $0.stream == stream.name }.map(\.position)
      guard let position = positions.filter({ $0 + 1 >= first }).min() else { continue }
      pinnedBytes += stream.entries.reduce(0) { $0 + ($1.number > position ? $1.cost : 0) }
    }
    #expect(buffer.cost == cost)
    #expect(buffer.pinnedBytes == pinnedBytes)
    #expect(pinnedBytes > 0)
  }
}
