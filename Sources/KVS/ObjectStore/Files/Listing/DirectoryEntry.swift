/// An entry in a directory of values: a value's file or a subdirectory.
struct DirectoryEntry: Sendable {
  let name: String
  let kind: FileName.Kind
  /// The key of a value, or the common prefix of all keys in a subdirectory.
  let keyPrefix: [UInt8]
  /// Orders the entries of a directory by their keys. The key ranges of entries never overlap.
  let sortKey: [UInt8]

  /// Decodes a file name and returns its kind, or nil if no key maps to it.
  ///
  /// - Parameters:
  ///   - prefix: The common prefix of all keys in the directory.
  ///   - scratch: A reusable buffer, which receives the entry's key prefix.
  static func kind(
    of name: UnsafeRawBufferPointer, below prefix: [UInt8], _ scratch: inout [UInt8]
  ) -> FileName.Kind? {
    scratch.removeAll(keepingCapacity: true)
    scratch.append(contentsOf: prefix)
    let kind = FileName.decode(name, to: &scratch)
    if kind == .directory { scratch.append(UInt8(ascii: "/")) }
    return kind
  }

  /// - Parameter keyPrefix: The buffer that ``kind(of:below:_:)`` has filled.
  init(_ name: String, _ kind: FileName.Kind, _ keyPrefix: [UInt8]) {
    self.name = name
    self.kind = kind
    self.keyPrefix = keyPrefix
    sortKey = Self.sortKey(kind, keyPrefix)
  }

  /// Decodes a file name, with keys relative to its directory. Returns nil if no key maps to it.
  init?(relative name: UnsafeRawBufferPointer) {
    var keyPrefix: [UInt8] = []
    keyPrefix.reserveCapacity(name.count + 1)
    guard let kind = Self.kind(of: name, below: [], &keyPrefix) else { return nil }
    self.init(String(decoding: name, as: UTF8.self), kind, keyPrefix)
  }

  /// Returns the sort key of the entry that would hold a key, both relative to their directory.
  static func sortKey(ofEntryWith key: ArraySlice<UInt8>) -> [UInt8] {
    let slash = UInt8(ascii: "/")
    let segment = key.prefix { $0 != slash }
    var path: [UInt8] = []
    FileName.append(segment, isLast: segment.count == key.count, to: &path)
    let name = path.prefix { $0 != slash }
    return name.withUnsafeBytes { DirectoryEntry(relative: $0) }?.sortKey ?? []
  }

  static func sortKey(_ kind: FileName.Kind, _ keyPrefix: [UInt8]) -> [UInt8] {
    switch kind {
    case .value, .directory: keyPrefix
    // The next byte of these keys sorts either before or after the slash.
    case .continuation(low: true): keyPrefix + [0]
    case .continuation(low: false): keyPrefix + [UInt8(ascii: "/") + 1]
    }
  }

  static func sort(_ entries: inout [DirectoryEntry]) {
    entries.sort { $0.sortKey.precedes($1.sortKey) }
  }
}
