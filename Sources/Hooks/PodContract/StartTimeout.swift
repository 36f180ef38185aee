/// The values of the annotation `start-timeout`: for how many seconds a Job or a gated Pod keeps its turn
/// while it runs no application. With 0 it is never overtaken.
package enum StartTimeout {
  package static let defaultSeconds = 300
  package static let range = 0...86_400
}
