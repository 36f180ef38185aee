import Prometheus

/// Computes the labels with which a scraped sample is written to a merged response.
///
/// The source label, which identifies the scrape target, comes first. An existing label with that
/// name gets the prefix `exported_`. Names are escaped, and made unique if escaping causes a
/// collision.
struct LabelRules {
  let escaping: EscapingScheme

  /// Returns the output labels. The names in `originalLabels` must be unique.
  func labels(_ originalLabels: [SeriesLabel], sourceLabel: SeriesLabel?) -> [SeriesLabel] {
    if originalLabels.allSatisfy({ isUnchanged($0.name, sourceLabel: sourceLabel) }) {
      return sourceLabel.map { [$0] + originalLabels } ?? originalLabels
    }
    var names: Set<ByteExactString> = []
    var result: [SeriesLabel] = []
    result.reserveCapacity(originalLabels.count + 1)
    if let sourceLabel {
      names.insert(ByteExactString(sourceLabel.name))
      result.append(sourceLabel)
    }
    let taken = Set(originalLabels.map { ByteExactString($0.name) })
    // Counting collisions per name avoids quadratic time when many names escape to the same one.
    var collisions: [ByteExactString: Int] = [:]
    for label in originalLabels {
      var name = ByteExactString(label.name)
      if let sourceLabel, name == ByteExactString(sourceLabel.name) {
        repeat { name = ByteExactString("exported_" + name.text) } while taken.contains(name)
      }
      let escaped = ByteExactString(escaping.escape(label: name.text))
      name = escaped
      // Different names can escape to the same name.
      while !names.insert(name).inserted {
        collisions[escaped, default: 0] += 1
        name = Self.exported(escaped, collisions[escaped] ?? 1)
      }
      result.append(SeriesLabel(name.text, label.value))
    }
    return result
  }

  private func isUnchanged(_ name: String, sourceLabel: SeriesLabel?) -> Bool {
    (escaping == .allowUTF8 || LegacyName.accepts(name, allowsColon: false))
      && sourceLabel.map { ByteExactString($0.name) != ByteExactString(name) } ?? true
  }

  private static func exported(_ name: ByteExactString, _ collision: Int) -> ByteExactString {
    let prefix =
      collision < 3 ? String(repeating: "exported_", count: collision) : "exported_\(collision)_"
    return ByteExactString(prefix + name.text)
  }

  /// The escaped sample name that a scraper expects for the metric family of `part` and a suffix.
  func name(of part: ExpositionPart, _ suffix: SampleSuffix) -> String {
    switch suffix {
    case .none, .total, .info: escaping.escape(metric: part.base + suffix.text)
    case .created:
      (part.kind.stem(of: escaping.escape(metric: part.name)) ?? escaping.escape(metric: part.base))
        + suffix.text
    case .bucket, .sum, .count, .gaugeSum, .gaugeCount:
      escaping.escape(metric: part.base) + suffix.text
    }
  }
}
