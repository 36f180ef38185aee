package import JSON

extension JSONObjectEdits {
  /// The edited object in the place of the one that a body consists of: the very bytes where nothing
  /// has to change, white space around the object included.
  ///
  /// - Throws: 400 if a member to change is there twice.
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
