package import NIOHTTP1

/// An HTTP request that a ``ScriptedServer`` has received.
package struct ScriptedRequest: Sendable {
  /// The request line and the headers, as they were sent.
  package let head: String
  package let method: HTTPMethod
  package let target: String
  package private(set) var headers = HTTPHeaders()
  package internal(set) var body: [UInt8] = []
  /// The position among all requests to the server, from 0.
  package internal(set) var index = 0

  /// Parses a head without its empty line.
  package init(head: String) {
    self.head = head
    let lines = head.split { $0 == "\r\n" }
    let words = (lines.first ?? "").split(separator: " ").map(String.init)
    method = HTTPMethod(rawValue: words.first ?? "")
    target = words.dropFirst().first ?? ""
    for line in lines.dropFirst() {
      guard let colon = line.firstIndex(of: ":") else { continue }
      let value = line[colon...].dropFirst().drop { $0 == " " }
      headers.add(name: String(line[..<colon]), value: String(value))
    }
  }

  /// `GET /path`
  package var line: String { "\(method.rawValue) \(target)" }

  /// The body as text.
  package var text: String { String(decoding: body, as: UTF8.self) }

  /// Returns the first value of a header.
  package func header(_ name: String) -> String? { headers.first(name: name) }
}
