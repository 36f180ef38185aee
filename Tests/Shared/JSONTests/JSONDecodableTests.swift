import JSON
import Testing

@Suite struct JSONDecodableTests {
  private struct Server: Decodable, Equatable {
    let port: Int
  }

  @Test func decodesEvery64BitInteger() throws {
    #expect(try JSONValue(parsing: "[\(Int64.min)]").decode([Int64].self) == [.min])
    #expect(try JSONValue(parsing: "[\(UInt64.max)]").decode([UInt64].self) == [.max])
  }

  @Test func fractionsMustBeAllowedEvenInIgnoredFields() throws {
    let json = try JSONValue(parsing: #"{"port": 80, "ignored": [{"weight": 0.5}]}"#)
    #expect(throws: DecodingError.self) { try json.decode(Server.self) }
    #expect(try json.decode(Server.self, allowsFractions: true) == Server(port: 80))
  }

  @Test func decodesShortFractions() throws {
    let json = try JSONValue(parsing: "[0.5, -2.5E+3, 1e-09, 1e15]")
    #expect(try json.decode([Double].self, allowsFractions: true) == [0.5, -2500, 1e-9, 1e15])
  }

  @Test(arguments: ["1e16", "1e001", "1." + String(repeating: "0", count: 31)])
  func rejectsOtherNumbers(number: String) throws {
    let json = try JSONValue(parsing: "[\(number)]")
    #expect(throws: DecodingError.self) { try json.decode([Double].self, allowsFractions: true) }
  }
}
