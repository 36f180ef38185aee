package import JSON

extension JSONObjectEdits {
  /// Applies the edits to a request body and preserves all other bytes, including outer whitespace.
  ///
  /// - Returns: The edited body, or nil if there are no edits.
  /// - Throws: Status 400 if an edited member is duplicated.
  package func editedBody() throws(APIError) -> JSONDocument? {
    do { return isEmpty ? nil : try appliedAsDocument() } catch { throw .invalidJSON(error) }
  }
}
