extension Sequence {
  /// Returns the elements of the owner that has the most. A full cache that evicts one of these
  /// never takes from a small owner to make room for a large one.
  ///
  /// - Parameter owner: Returns whose element it is, such as a namespace.
  package func largestGroup(by owner: (Element) -> String) -> [Element] {
    Dictionary(grouping: self, by: owner).values.max { $0.count < $1.count } ?? []
  }
}
