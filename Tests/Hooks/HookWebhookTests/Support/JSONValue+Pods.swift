import JSON

extension JSONValue {
  subscript(index: Int) -> JSONValue? {
    guard let array, array.indices.contains(index) else { return nil }
    return array[index]
  }

  /// The paths at which this value differs from `other`, for failure messages.
  func differences(from other: JSONValue, at path: String = "") -> [String] {
    if self == other { return [] }
    if let mine = object, let theirs = other.object {
      let names = mine.members.map(\.key) + theirs.members.map(\.key).filter { mine[$0] == nil }
      return names.flatMap { name in
        switch (mine[name], theirs[name]) {
        case (let left?, let right?): left.differences(from: right, at: "\(path)/\(name)")
        case (nil, _): ["\(path)/\(name) is missing"]
        case (_, nil): ["\(path)/\(name) is too much"]
        }
      }
    }
    if let mine = array, let theirs = other.array, mine.count == theirs.count {
      return zip(mine, theirs).enumerated().flatMap { index, pair in
        pair.0.differences(from: pair.1, at: "\(path)/\(index)")
      }
    }
    let text = String(decoding: encoded, as: UTF8.self)
    return ["\(path): \(text) instead of \(String(decoding: other.encoded, as: UTF8.self))"]
  }

  /// The container called `name`, in either list.
  func container(_ name: String) -> JSONValue? {
    let spec = self["spec"]
    return ((spec?["initContainers"]?.array ?? []) + (spec?["containers"]?.array ?? []))
      .first { $0["name"]?.string == name }
  }

  func names(of list: String) -> [String] {
    (self["spec"]?[list]?.array ?? []).map { $0["name"]?.string ?? "" }
  }

  func annotation(_ name: String) -> String? {
    self["metadata"]?["annotations"]?[name]?.string
  }

  func label(_ name: String) -> String? { self["metadata"]?["labels"]?[name]?.string }

  /// The value after a flag in the arguments of a container.
  func argument(_ flag: String) -> String? {
    let arguments = (self["args"]?.array ?? []).map { $0.string ?? "" }
    guard let index = arguments.firstIndex(of: flag), index + 1 < arguments.count else {
      return nil
    }
    return arguments[index + 1]
  }

  static func words(_ words: [String]) -> JSONValue { .array(words.map(JSONValue.string)) }

  var words: [String]? { array?.compactMap(\.string) }

  func command(of name: String = "app") -> [String]? { container(name)?["command"]?.words }

  /// Changes the container called `name`, in either list.
  mutating func editContainer(_ name: String = "app", _ change: (inout JSONValue) -> Void) {
    for list in ["initContainers", "containers"] {
      guard var containers = self["spec"]?[list]?.array else { continue }
      for index in containers.indices where containers[index]["name"]?.string == name {
        change(&containers[index])
      }
      self["spec"]?[list] = .array(containers)
    }
  }

  mutating func insertContainer(_ container: JSONValue, in list: String, first: Bool = false) {
    let present = self["spec"]?[list]?.array ?? []
    self["spec"]?[list] = .array(first ? [container] + present : present + [container])
  }
}
