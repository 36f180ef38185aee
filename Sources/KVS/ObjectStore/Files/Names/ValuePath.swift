/// The path of a value's file, relative to `values/`. Each key has a distinct, safe path.
///
/// The last segment of a key is the file and the others are directories, so a listing reads only
/// the directories that it returns:
///
/// | key | path |
/// | --- | --- |
/// | `a`, `a/b`, `a/` | `a=`, `a/b=`, `a/=` |
/// | `a//b` | `a/%/b=` |
/// | `50 %` | `50%20%25=` |
/// | 600 × `x` | two directories of 248 × `x` and `%+`, then 104 × `x` and `=` |
///
/// Bytes outside ASCII are percent-encoded, so Unicode normalization cannot change a name.
struct ValuePath: Sendable, Hashable {
  /// The path, without a leading or trailing slash.
  let text: String

  init(_ key: ObjectKey) {
    var path: [UInt8] = []
    path.reserveCapacity(key.text.utf8.count + 16)
    Self.forEachSegment(of: key.text.utf8) { segment, isLast in
      FileName.append(segment, isLast: isLast, to: &path)
    }
    text = String(decoding: path, as: UTF8.self)
  }

  /// Returns the directory for the part of `prefix` up to its last slash; empty for the root.
  ///
  /// If no valid key has the prefix, the result names a directory that does not exist.
  static func directory(ofKeysWith prefix: ArraySlice<UInt8>) -> String {
    var path: [UInt8] = []
    forEachSegment(of: prefix) { segment, isLast in
      if !isLast { FileName.append(segment, isLast: false, to: &path) }
    }
    if !path.isEmpty { path.removeLast() }
    return String(decoding: path, as: UTF8.self)
  }

  /// The ancestor directories, deepest first, without the root.
  var directories: [String] { Self.directories(of: text) }

  static func directories(of path: String) -> [String] {
    var result: [String] = []
    var rest = path.utf8[...]
    while let slash = rest.lastIndex(of: UInt8(ascii: "/")) {
      rest = rest[..<slash]
      result.append(String(Substring(rest)))
    }
    return result
  }

  private static func forEachSegment<Bytes: BidirectionalCollection<UInt8>>(
    of bytes: Bytes, _ body: (Bytes.SubSequence, _ isLast: Bool) -> Void
  ) {
    var start = bytes.startIndex
    while let slash = bytes[start...].firstIndex(of: UInt8(ascii: "/")) {
      body(bytes[start..<slash], false)
      start = bytes.index(after: slash)
    }
    body(bytes[start...], true)
  }
}
