import Core
import Crypto
import ObjectStore

/// A key of Bazel's HTTP cache: `ac/<digest>` for an action or `cas/<digest>` for a blob, in any
/// directory. See https://bazel.build/remote/caching#http-caching.
struct BazelKey: Sendable {
  enum Kind: String {
    case action = "ac"
    case blob = "cas"
  }

  /// The hash functions, by the number of hexadecimal digits in their digests.
  private static let algorithms: [Int: any HashFunction.Type] = [
    40: Insecure.SHA1.self, 64: SHA256.self, 96: SHA384.self, 128: SHA512.self,
  ]

  let key: ObjectKey
  /// In lower-case hexadecimal digits.
  let digest: Substring
  let algorithm: any HashFunction.Type
  /// The directory that holds `ac/` and `cas/`: empty, or a path that ends in a slash.
  private let root: Substring

  /// Returns nil unless the key has that form.
  init?(_ key: ObjectKey, as kind: Kind) {
    let bytes = key.text.utf8
    guard let slash = bytes.lastIndex(of: UInt8(ascii: "/")) else { return nil }
    let start = bytes[..<slash].lastIndex(of: UInt8(ascii: "/")).map(bytes.index(after:))
    guard bytes[(start ?? bytes.startIndex)..<slash].elementsEqual(kind.rawValue.utf8) else {
      return nil
    }
    let digits = bytes[slash...].dropFirst()
    guard let algorithm = Self.algorithms[digits.count], digits.allSatisfy(Self.isDigit) else {
      return nil
    }
    self.key = key
    self.algorithm = algorithm
    digest = Substring(digits)
    root = Substring(bytes[..<(start ?? bytes.startIndex)])
  }

  /// Returns the key of a blob in the same cache, or nil if `digest` is not a digest.
  func blob(_ digest: String) -> ObjectKey? {
    guard digest.utf8.allSatisfy(Self.isDigit), Self.algorithms[digest.utf8.count] != nil else {
      return nil
    }
    return try? ObjectKey("\(root)\(Kind.blob.rawValue)/\(digest)")
  }

  private static func isDigit(_ byte: UInt8) -> Bool {
    byte.isASCIIDigit || (UInt8(ascii: "a")...UInt8(ascii: "f")).contains(byte)
  }
}
