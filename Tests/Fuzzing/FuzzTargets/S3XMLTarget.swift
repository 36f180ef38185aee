import XML

@testable import ObjectStore

/// An S3 response gives bounded, well-nested events and the same listing, however it is split.
enum S3XMLTarget {
  /// The reader limits how much input it buffers, so only above this size may a split be refused.
  private static let maximumTokenBytes = 64 << 10

  private struct Listing: Equatable {
    let objects: [ListedObject]
    let prefixes: [String]
    let isTruncated: Bool
    let continuation: String?
  }

  static func run(_ input: [UInt8]) throws -> Bool {
    let failure = S3ErrorDocument(input)
    try require(failure.code.utf8.count <= 64, "an error's code is bounded")
    try require(failure.message.count <= 200, "an error's message is bounded")
    try require(!failure.message.utf8.contains(0x0A), "an error's message is one line")

    let isShort = input.count <= maximumTokenBytes
    let whole = try? parse([input])
    let split = try? parse(input.pieces)
    if isShort || split != nil { try require(whole == split, "the split does not matter") }
    guard let events = whole else { return false }
    try check(events)
    let reread = try parse([encode(events)])
    try require(reread == events, "events survive encoding")

    let listing = try? list([input])
    if split != nil {
      let other = try? list(input.pieces)
      try require(listing == other, "the listing ignores the split")
    }
    if let listing {
      let entries = listing.objects.count + listing.prefixes.count
      try require(entries <= ListRequest.maximumLimit + 1, "a page is bounded")
      try require(listing.objects.allSatisfy { $0.size >= 0 }, "no size is negative")
    }
    return true
  }

  private static func parse(_ pieces: [[UInt8]]) throws -> [XMLReader.Event] {
    let reader = XMLReader()
    var events: [XMLReader.Event] = []
    for piece in pieces { try reader.parse(piece) { events.append($0) } }
    try reader.parse([], isFinal: true) { events.append($0) }
    return events
  }

  private static func list(_ pieces: [[UInt8]]) throws -> Listing {
    var document = S3ListDocument()
    for piece in pieces { try document.append(piece) }
    try document.finish()
    return Listing(
      objects: document.objects, prefixes: document.prefixes, isTruncated: document.isTruncated,
      continuation: document.continuation)
  }

  private static func check(_ events: [XMLReader.Event]) throws {
    var path: [String] = []
    for event in events {
      switch event {
      case .start(let name):
        path.append(name)
        try require(path.count <= 32, "the depth is bounded")
        try require(name.utf8.count <= 256, "a name is bounded")
      case .end(let name):
        let innermost = path.popLast()
        try require(innermost == name, "an end tag closes the innermost element")
      case .text(let text):
        try require(!path.isEmpty, "text is inside the root")
        try require(!text.isEmpty, "text is not empty")
        try require(text.utf8.count <= maximumTokenBytes, "text is bounded")
      }
    }
    try require(path.isEmpty, "every element is closed")
  }

  private static func encode(_ events: [XMLReader.Event]) -> [UInt8] {
    let markup = [UInt8]("&<>".utf8)
    var bytes: [UInt8] = []
    for event in events {
      switch event {
      case .start(let name): bytes.append(contentsOf: "<\(name)>".utf8)
      case .end(let name): bytes.append(contentsOf: "</\(name)>".utf8)
      case .text(let text):
        for byte in text.utf8 {
          if byte < 0x20 || markup.contains(byte) {
            bytes.append(contentsOf: "&#\(byte);".utf8)
          } else {
            bytes.append(byte)
          }
        }
      }
    }
    return bytes
  }
}
