package import JSON

extension JSONObjectEdits {
  /// Applies the edits to a request body and preserves all other bytes, including outer whitespace.
  ///
  /// - Throws: Status 400 if an edited member is duplicated.
  package func applied(toBody body: [UInt8]) throws(APIError) -> [UInt8] {
    if isEmpty { return body }
    do {
      let edited = try applied()
      guard let start = body.firstIndex(of: UInt8(ascii: "{")),
        let end = body.lastIndex(of: UInt8(ascii: "}"))
      else { return edited }
      return body[..<start] + edited + body[(end + 1)...]
    } catch {
      throw .invalidJSON(error)
    }
  }
}
