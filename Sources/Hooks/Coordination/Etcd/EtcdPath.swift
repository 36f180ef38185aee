import Core
import PodContract

/// The part of an etcd key that names a lock: `<namespace>/<encoded key>`.
///
/// The key is percent-encoded, so `a` and `a/b` never overlap and no name contains whitespace.
enum EtcdPath {
  static func of(_ key: NamespacedKey) -> String { "\(key.namespace)/\(encoded(key.key))" }

  /// Parses `<namespace>/<encoded key>`.
  static func namespacedKey(_ path: some Collection<UInt8>) -> NamespacedKey? {
    let parts = path.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
    guard parts.count == 2, !parts[0].isEmpty, parts[0].allSatisfy(isNamespaceByte),
      let key = PercentEncoding.decodeText(parts[1]), !key.isEmpty,
      encoded(key).utf8.elementsEqual(parts[1])
    else { return nil }
    return NamespacedKey(namespace: String(decoding: parts[0], as: UTF8.self), key: key)
  }

  private static func isNamespaceByte(_ byte: UInt8) -> Bool {
    switch byte {
    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"),
      UInt8(ascii: "-"), UInt8(ascii: "."):
      true
    default: false
    }
  }

  static func encoded(_ text: String) -> String {
    var result = ""
    for scalar in text.unicodeScalars {
      let isEncoded =
        scalar == "%" || scalar == "/" || scalar.properties.isWhitespace
        || scalar.properties.generalCategory == .control
      guard isEncoded else {
        result.unicodeScalars.append(scalar)
        continue
      }
      for byte in UTF8.encode(scalar) ?? .init() {
        result += byte < 16 ? "%0" : "%"
        result += String(byte, radix: 16, uppercase: true)
      }
    }
    return result
  }
}
