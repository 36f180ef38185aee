/// Joins the text line of a counter with a neighbouring `_created` line, for protobuf output.
struct CounterAssembler {
  /// The latest series, which the next line may still complete.
  private let labels = ByteSink(capacity: 256)
  private let exemplar = ByteSink(capacity: 256)
  private var value: Double?
  private var timestamp: Int64?
  private var created: UnixTime?

  /// Adds a line, and writes the previous series to `family` if the line does not belong to it.
  mutating func add(_ sample: borrowing SampleEncoder, isCreationTime: Bool, to family: ByteSink) {
    let mayComplete = isCreationTime || value == nil && created != nil
    if !mayComplete || EncodedLabels(bytes: labels[...]) != EncodedLabels(bytes: sample.labels[...])
    {
      flush(to: family)
    }
    if value == nil {
      labels.removeAll()
      labels.append(sample.labels)
    }
    if isCreationTime {
      created = UnixTime(sample.valueText)
    } else {
      (value, timestamp) = (sample.value, sample.timestamp)
      exemplar.removeAll()
      exemplar.append(sample.exemplar)
    }
  }

  /// Writes the latest series, unless it has only a creation time.
  mutating func flush(to family: ByteSink) {
    if let value {
      family.writeMetric(.counter, labels: labels[...], timestamp: timestamp) {
        family.writeField(1, value)
        if exemplar.count > 0 { family.writeField(2, exemplar[...]) }
        if let created { family.writeField(3, created) }
      }
    }
    (value, created) = (nil, nil)
  }
}
