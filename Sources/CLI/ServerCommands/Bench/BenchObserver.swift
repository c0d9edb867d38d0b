import MartletCLISupport
import MartletWorkloads
import Synchronization

/// Shows a workload run's progress, and reads the nodes' metrics around its measurement.
final class BenchObserver: WorkloadObserver {
    private let meter: NodeMeter
    private let leftovers = Atomic(false)

    init(meter: NodeMeter) { self.meter = meter }

    var hasLeftovers: Bool { leftovers.load(ordering: .relaxed) }

    func step(_ text: String) { Progress.update(text) }

    func willMeasure() async { await meter.start() }

    func didMeasure() async { await meter.finish() }

    func leftBehind(_ what: String, reason: String, command: String) {
        leftovers.store(true, ordering: .relaxed)
        Output.warn("could not delete \(what): \(reason); to delete later: \(command)")
    }
}
