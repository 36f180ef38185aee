/// What a holder needs to ask its ``Witness`` for promises.
package struct WitnessBinding: Sendable, Equatable, Codable {
  /// The IP address of the webhook Pod, and the port of its store API.
  package let host: String
  package let port: UInt16
  /// A signed ``WitnessTicket``.
  package let ticket: String
  /// How long the Lease lasts after each write.
  package let toleranceSeconds: UInt16
}
