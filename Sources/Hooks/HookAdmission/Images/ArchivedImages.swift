import Core
import Crypto
import JSON
import PodInjection

/// The commands that ``ImageArchive`` keeps for one namespace, as the data of a ConfigMap.
struct ArchivedImages {
  /// The most bytes of keys and values: half of what a ConfigMap can hold.
  static let maximumBytes = 512 << 10
  static let maximumEntries = 1024
  /// Keeps one image from displacing all others. No Pod can have a command that is this long.
  static let maximumEntryBytes = 96 << 10

  private(set) var data: [String: String]

  init(_ data: [String: String]) { self.data = data }

  /// Returns the key of an image for Pods that name these pull Secrets, in any order.
  ///
  /// - Parameter architecture: The one that they select, if any. No Secret's name has a slash.
  static func key(image: String, pullSecrets: [String], architecture: String? = nil) -> String {
    var words: [String] = [image] + pullSecrets.sorted()
    if let architecture { words.append("linux/\(architecture)") }
    return SHA256.hash(data: JSONValue.array(words.map(JSONValue.string)).encoded).hexString
  }

  /// Returns an entry's value.
  ///
  /// - Parameter savedAt: Seconds since 1970.
  static func encode(_ command: ImageCommand, savedAt: Int) -> String {
    var entry: JSONValue = [
      "image": .string(command.pinnedImage),
      "entrypoint": .array(command.entrypoint.map(JSONValue.string)),
      "cmd": .array(command.arguments.map(JSONValue.string)),
      "savedAt": .number(String(savedAt)),
    ]
    if let signal = command.stopSignal { entry["stopSignal"] = JSONValue.string(signal) }
    return String(decoding: entry.encoded, as: UTF8.self)
  }

  /// Returns nil if there is no valid entry.
  func command(for key: String) -> ImageCommand? {
    guard let text = data[key] else { return nil }
    return Self.decode(text)
  }

  /// Sets an entry's value, or removes the entry if `value` is nil or too large. An entry that
  /// already has the same command keeps its time for a day, so that most look-ups cause no write.
  mutating func set(_ value: String?, for key: String) {
    guard let value, value.utf8.count <= Self.maximumEntryBytes else {
      data[key] = nil
      return
    }
    let isOld = Self.savedAt(value) - 86_400 > Self.savedAt(data[key] ?? "")
    if isOld || command(for: key) != Self.decode(value) { data[key] = value }
  }

  /// Removes the oldest entries until the rest is within the limits.
  mutating func trim() {
    var bytes = 0
    var ages: [(savedAt: Int, key: String)] = []
    for (key, value) in data {
      bytes += key.utf8.count + value.utf8.count
      ages.append((savedAt: Self.savedAt(value), key: key))
    }
    for age in ages.sorted(by: { $0.savedAt < $1.savedAt }) {
      if bytes <= Self.maximumBytes, data.count <= Self.maximumEntries { return }
      let value = data.removeValue(forKey: age.key) ?? ""
      bytes -= age.key.utf8.count + value.utf8.count
    }
  }

  private static func savedAt(_ text: String) -> Int {
    (try? JSONValue(parsing: text))?["savedAt"]?.integer ?? 0
  }

  private static func decode(_ text: String) -> ImageCommand? {
    guard let entry = try? JSONValue(parsing: text), let image = entry["image"]?.string,
      let entrypoint = entry["entrypoint"]?.array, let arguments = entry["cmd"]?.array
    else { return nil }
    return ImageCommand(
      entrypoint: entrypoint.compactMap(\.string), arguments: arguments.compactMap(\.string),
      stopSignal: entry["stopSignal"]?.string, pinnedImage: image)
  }
}
