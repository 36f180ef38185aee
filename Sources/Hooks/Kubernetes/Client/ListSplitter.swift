import JSON

/// Splits one page of a list into its objects while it arrives, so that only one is in memory
/// (https://kubernetes.io/docs/reference/using-api/api-concepts/#collections).
///
/// The objects are the elements of the page's only array, `items`. They are not validated here.
struct ListSplitter {
  /// The most bytes of one object, and of the rest of the page.
  let limit: Int
  /// The part of the current object that has arrived.
  private var item: [UInt8] = []
  /// The page without its objects.
  private var envelope: [UInt8] = []
  private var depth = 0
  private var isInItems = false
  private var isInString = false
  private var isEscaped = false

  init(limit: Int) { self.limit = limit }

  /// The number of bytes that it keeps.
  var bufferedBytes: Int { item.count + envelope.count }

  /// Returns the objects that `chunk` completes.
  ///
  /// - Throws: `.tooLarge` if an object or the rest of the page exceeds ``limit``.
  mutating func append(_ chunk: some Sequence<UInt8>) throws(KubernetesError) -> [[UInt8]] {
    var items: [[UInt8]] = []
    for byte in chunk {
      let wasInItem = isInItem
      scan(byte)
      if wasInItem || isInItem {
        item.append(byte)
        if !isInItem { items.append(exchange(&item, with: [])) }
      } else if !isInItems || byte != UInt8(ascii: ",") {
        envelope.append(byte)
      }
      guard item.count <= limit, envelope.count <= limit else {
        throw KubernetesError(.tooLarge, "an object has more than \(limit) bytes")
      }
    }
    return items
  }

  /// Returns the list's resource version, and the token of the next page unless this is the last.
  ///
  /// - Throws: `.malformed` if the page is incomplete or no list.
  func finish() throws(KubernetesError) -> (resourceVersion: String, continueToken: String?) {
    let metadata = try? JSONNode(response: envelope).field("metadata")
    guard let version = try? metadata?.field("resourceVersion")?.string, !version.isEmpty else {
      throw KubernetesError(.malformed, "the response is not a list of objects")
    }
    let next = try? metadata?.field("continue")?.string
    return (version, next == "" ? nil : next)
  }

  private var isInItem: Bool { isInItems && depth > 2 }

  private mutating func scan(_ byte: UInt8) {
    if isInString {
      isInString = isEscaped || byte != UInt8(ascii: "\"")
      isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
      return
    }
    switch byte {
    case UInt8(ascii: "\""): isInString = true
    case UInt8(ascii: "{"), UInt8(ascii: "["):
      depth += 1
      if depth == 2 { isInItems = byte == UInt8(ascii: "[") }
    case UInt8(ascii: "}"), UInt8(ascii: "]"):
      depth -= 1
      if depth < 2 { isInItems = false }
    default: break
    }
  }
}
