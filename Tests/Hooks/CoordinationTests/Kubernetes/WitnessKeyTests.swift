import Foundation
import LocalServers
import PodContract
import ServiceKit
import Testing

@testable import Coordination

@Suite struct WitnessKeyTests {
  private let ticket = WitnessTicket(
    key: NamespacedKey(namespace: "team", key: "a key/with. parts"), podUID: "uid", tokenID: "id")

  @Test func onlyTheKeyThatSignedATicketAcceptsIt() async throws {
    try await withTemporaryDirectory { directory in
      let key = try WitnessKey(directory: directory)
      let text = key.sign(ticket)
      #expect(try WitnessKey(directory: directory).verify(text) == ticket)
      #expect(key.erase())
      let next = try WitnessKey(directory: directory)
      #expect(next.id != key.id)
      #expect(next.verify(text) == nil)
    }
  }

  @Test func noChangeOfATicketMakesAnotherOne() async throws {
    try await withTemporaryDirectory { directory in
      let key = try WitnessKey(directory: directory)
      let bytes = Array(key.sign(ticket).utf8)
      for index in bytes.indices {
        #expect(key.verify(String(decoding: bytes[..<index], as: UTF8.self)) == nil)
        for replacement in "A_.= \0".utf8 {
          var changed = bytes
          changed[index] = replacement
          // Base64 can spell the same bytes in several ways.
          #expect(key.verify(String(decoding: changed, as: UTF8.self)) ?? ticket == ticket)
        }
      }
    }
  }

  @Test func aRebootKeepsTheIDAndEndsTheTickets() async throws {
    try await withTemporaryDirectory { directory in
      let before = try WitnessKey(directory: directory, bootID: "first")
      let after = try WitnessKey(directory: directory, bootID: "second")
      #expect(after.id == before.id)
      #expect(after.verify(before.sign(ticket)) == nil)
    }
  }

  @Test func anEmptyFileIsNoKey() async throws {
    try await withTemporaryDirectory { directory in
      try Data().write(to: URL(filePath: "\(directory)/witness-key"))
      #expect(try WitnessKey(directory: directory).id != Token("").publicID)
    }
  }

  @Test func aMissingDirectoryIsAnErrorThatNamesTheOption() {
    let error = #expect(throws: FatalError.self) { try WitnessKey(directory: "/missing") }
    #expect(error?.message.contains("--state-directory") == true)
  }
}
