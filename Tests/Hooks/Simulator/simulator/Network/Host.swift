/// A server on a machine of its own, and the process that currently listens at its address.
// Confined to the scheduler's thread.
final class Host: @unchecked Sendable {
  let machine: Machine
  private(set) var process: SimulatedProcess
  /// Starts the program in each new process.
  var program: (SimulatedProcess) -> Void = { _ in }
  private unowned let world: World

  init(_ name: String, _ role: SimulatedProcess.Role, in world: World) {
    self.world = world
    machine = Machine(name, world.scheduler)
    process = SimulatedProcess(name, role, on: machine, in: world)
  }

  var name: String { machine.name }
  var isResponsive: Bool { process.isAlive && !process.isPaused }

  /// Replaces the process with a new one.
  func restart() {
    process.kill()
    machine.hasPower = true
    process = SimulatedProcess(name, process.role, on: machine, in: world)
    program(process)
  }
}
