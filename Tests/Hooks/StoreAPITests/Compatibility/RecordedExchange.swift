import Foundation
import JSON
import LocalServers
import PodContract
import Testing

/// One request of a released sidecar, with the Leases before it and the result. The README in
/// `Tests/Hooks/Samples` describes the fields.
struct RecordedExchange: Sendable, CustomTestStringConvertible {
  /// The fields whose mere presence means something to that sidecar.
  private static let resultFields = [
    "done", "token", "fencingToken", "renewalID", "witness", "promise", "owner", "firstWaiter",
    "position", "counts", "permits", "overLength", "isLastHolder",
  ]

  let identity: HookIdentity
  /// The parts of the sidecar's Pod that authentication reads.
  let pod: JSONValue?
  private let fields: JSONValue

  subscript(name: String) -> JSONValue? { fields[name] }

  var path: String { fields["path"]?.string ?? "" }
  var leases: [JSONValue] { fields["leases"]?.array ?? [] }
  var testDescription: String { "\(identity.hookName): \(fields["name"]?.string ?? "")" }

  /// Reads one list of both hooks' samples: `storeAPI` or `direct`.
  static func all(in list: String) throws -> [RecordedExchange] {
    try [HookIdentity.exactlyOne(variant: nil), .atLeastSemaphore(variant: nil)].flatMap { hook in
      let path = "\(Repository.root)/Tests/Hooks/Samples/e14582fc/\(hook.hookName)/requests.json"
      let file = try JSONValue(parsing: String(contentsOfFile: path, encoding: .utf8))
      return try #require(file[list]?.array).map {
        RecordedExchange(identity: hook, pod: file["pods"]?[$0["pod"]?.string ?? ""], fields: $0)
      }
    }
  }

  /// Says where a response differs from the recorded one in what the sidecar reads.
  func differences(inResponse body: String) throws -> [String] {
    var expected = fields["response"] ?? [:]
    for name in Self.resultFields where expected[name] == nil { expected[name] = .some(.null) }
    return Self.differences(expected, try JSONValue(parsing: body), at: "response")
  }

  /// Says where a stored Lease differs from the one that this request left behind.
  func differences(inLease lease: JSONValue?) -> [String] {
    fields["written"].map { Self.differences($0, lease, at: "lease") } ?? []
  }

  /// Objects may have further fields, and may be given as JSON text.
  private static func differences(
    _ expected: JSONValue, _ actual: JSONValue?, at path: String
  ) -> [String] {
    let actual = actual ?? .null
    if let members = expected.object?.members,
      let object = (actual.string.flatMap { try? JSONValue(parsing: $0) } ?? actual).object
    {
      return members.flatMap { differences($0.value, object[$0.key], at: "\(path).\($0.key)") }
    }
    if let items = expected.array, let found = actual.array, items.count == found.count {
      return zip(items, found).flatMap { differences($0, $1, at: "\(path)[]") }
    }
    let matches =
      switch expected.string {
      case "<string>": actual.string != nil
      case "<integer>": actual.integer != nil
      default: expected == actual
      }
    return matches ? [] : ["\(path) is \(actual.jsonText), but was \(expected.jsonText)"]
  }
}

extension JSONValue {
  var jsonText: String { String(decoding: encoded, as: UTF8.self) }
}
