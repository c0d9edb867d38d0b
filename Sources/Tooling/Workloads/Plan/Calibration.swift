internal import Glibc

/// Turns traffic into CPU time and bytes, with the costs that benchmark results show.
///
/// A node does some work per operation and some per batch: a journal sync, a read's confirmation
/// round or a wake-up of the event loop. Whatever arrives during one batch joins the next, so at an
/// arrival rate λ and a batch time T there are `λ / (1 + λT)` batches per second. CPU per operation
/// therefore falls as the load rises.
struct Calibration {
    /// Seconds of CPU on the reference machine.
    ///
    /// Only their ratios matter: a result scales them.
    private enum Cost {
        static let message = 6e-6
        static let keyRead = 0.5e-6
        static let entry = 6e-6
        static let journalByte = 1e-9
        static let networkByte = 0.4e-9
        static let sync = 280e-6
        static let readRound = 150e-6
        static let wakeUp = 50e-6
    }

    private static let readRoundSeconds = 0.0005
    private static let wakeUpSeconds = 0.0002
    private static let idleCores = 0.01

    /// For a result without writes.
    private static let defaultSyncSeconds = 0.001

    /// Measured bytes as a function of the calculated ones and of the events that add overhead.
    private struct ByteFit {
        var scale = 1.0
        var overhead: Double

        /// Too few events say nothing about their overhead, and leave the default.
        mutating func adjust(measured: Double, calculated: Double, events: Double) {
            guard events >= 1, calculated > 0 else { return }
            scale = min(1, measured / calculated)
            overhead = max(0, measured - calculated) / events
        }

        func bytes(_ calculated: Double, events: Double) -> Double {
            scale * calculated + overhead * events
        }
    }

    /// How the measured nodes batch, relative to the reference machine.
    struct Batching {
        /// The cost of batches against that of operations.
        var weight = 1.0

        /// How much longer batches gather work, as they do on nodes that wait for a core.
        var stretch = 1.0
    }

    /// The time between journal syncs on a node that always has something to write.
    private(set) var syncSeconds = defaultSyncSeconds

    private let batching: Batching
    private var cpuScale = 1.0

    /// How much more CPU the busiest node used than the model explains.
    private(set) var imbalance = 1.0
    private var journal = ByteFit(overhead: 106)
    private var peer = ByteFit(overhead: 150)
    private var clientReceived = ByteFit(overhead: 0)
    private var clientSent = ByteFit(overhead: 0)

    init(_ result: BenchResult, batching: Batching) {
        self.batching = batching
        let topology = result.topology
        func measured(_ quantity: NodeUsage.Quantity) -> Double {
            result.rate(of: quantity) / topology.live
        }
        func modelled(_ role: NodeTraffic.Role = .mean, _ value: (NodeTraffic) -> Double) -> Double
        {
            result.workload.mean {
                value(NodeTraffic(result.workload, rate: $0, on: topology, role))
            }
        }
        let (entries, syncs) = (modelled { $0.entries }, measured(.journalSyncs))
        if entries > 0, syncs > 0 {
            syncSeconds = max(1 / syncs - 1 / entries, measured(.journalSyncSeconds) / syncs)
        }
        // A copy, because the closures below run while this value is changed.
        let model = self
        journal.adjust(
            measured: measured(.journalBytes),
            calculated: modelled { $0.journalBytes },
            events: modelled { model.syncs($0) }
        )
        peer.adjust(
            measured: measured(.peerReceivedBytes),
            calculated: modelled { $0.peerReceived },
            events: modelled { model.rounds($0) }
        )
        let messages = modelled { $0.messages }
        clientReceived.adjust(
            measured: measured(.clientReceivedBytes),
            calculated: modelled { $0.clientReceived },
            events: messages
        )
        clientSent.adjust(
            measured: measured(.clientSentBytes),
            calculated: modelled { $0.clientSent },
            events: messages
        )
        // CPU time is counted in ticks, so a short run can show none.
        let cores = max(Self.idleCores, measured(.cpuSeconds))
        cpuScale = max(cores / 2, cores - Self.idleCores) / modelled { model.work($0) }
        let busiest = (result.nodes.map { $0[.cpuSeconds] }.max() ?? 0) / result.seconds
        let explained = Self.idleCores + cpuScale * modelled(.busiest) { model.work($0) }
        imbalance = max(1, busiest / explained)
    }

    /// Finds the batching with which one CPU scale explains all results best.
    ///
    /// Returns nil unless their rates differ enough to tell batches from operations.
    static func batching(fitting results: [BenchResult]) -> Batching? {
        let rates = results.map(\.workload.meanRate)
        guard let low = rates.min(), let high = rates.max(), high >= 1.5 * low else { return nil }
        func misfit(_ batching: Batching) -> Double {
            let scales = results.map { log(Calibration($0, batching: batching).cpuScale) }
            let mean = scales.reduce(0, +) / Double(scales.count)
            let spread = scales.reduce(0) { $0 + ($1 - mean) * ($1 - mean) }
            // Two results cannot decide two numbers, so the fit closest to the reference wins.
            let distance = pow(log(batching.weight), 2) + pow(log(batching.stretch), 2)
            return spread + 0.0002 * distance
        }
        // Weights from 1/16 to 4 and stretches up to 16, which keeps noise from dominating.
        let candidates = (-16...8).flatMap { weight in
            (0...16).map {
                Batching(weight: exp2(Double(weight) / 4), stretch: exp2(Double($0) / 4))
            }
        }
        return candidates.map { (misfit($0), $0) }.min { $0.0 < $1.0 }?.1
    }

    /// The CPU that the node uses, in cores.
    func cores(_ traffic: NodeTraffic) -> Double { Self.idleCores + cpuScale * work(traffic) }

    /// The part of `cores` that larger batches cannot reduce, and that so limits one shard.
    func unbatchedCores(_ traffic: NodeTraffic) -> Double { cpuScale * operationWork(traffic) }

    func journalBytes(_ traffic: NodeTraffic) -> Double {
        journal.bytes(traffic.journalBytes, events: syncs(traffic))
    }

    func peerBytes(_ traffic: NodeTraffic) -> (received: Double, sent: Double) {
        (
            peer.bytes(traffic.peerReceived, events: rounds(traffic)),
            peer.bytes(traffic.peerSent, events: rounds(traffic))
        )
    }

    func clientBytes(_ traffic: NodeTraffic) -> (received: Double, sent: Double) {
        (
            clientReceived.bytes(traffic.clientReceived, events: traffic.messages),
            clientSent.bytes(traffic.clientSent, events: traffic.messages)
        )
    }

    private func work(_ traffic: NodeTraffic) -> Double {
        func count(_ arrivals: Double, _ seconds: Double) -> Double {
            Self.batches(arrivals, seconds * batching.stretch)
        }
        let batches =
            count(traffic.entries, syncSeconds) * Cost.sync
            + count(traffic.confirmedReads, Self.readRoundSeconds) * Cost.readRound
            + count(traffic.messages, Self.wakeUpSeconds) * Cost.wakeUp
        return operationWork(traffic) + batching.weight * batches
    }

    private func operationWork(_ traffic: NodeTraffic) -> Double {
        let network =
            traffic.clientReceived + traffic.clientSent + traffic.peerReceived + traffic.peerSent
        let counted =
            traffic.messages * Cost.message + traffic.keysRead * Cost.keyRead
            + traffic.entries * Cost.entry
        return counted + traffic.journalBytes * Cost.journalByte + network * Cost.networkByte
    }

    private func syncs(_ traffic: NodeTraffic) -> Double {
        Self.batches(traffic.entries, syncSeconds)
    }

    private func readRounds(_ traffic: NodeTraffic) -> Double {
        Self.batches(traffic.confirmedReads, Self.readRoundSeconds)
    }

    /// Exchanges with peers, each of which has its own headers and acknowledgements.
    private func rounds(_ traffic: NodeTraffic) -> Double {
        traffic.peerReceived + traffic.confirmedReads > 0 ? syncs(traffic) + readRounds(traffic) : 0
    }

    private static func batches(_ arrivals: Double, _ seconds: Double) -> Double {
        arrivals / (1 + arrivals * seconds)
    }
}

extension BenchResult {
    /// A benchmark is over before the replicas of a failed node are rebuilt.
    var topology: Topology {
        Topology(nodes: nodeCount, down: nodeCount - nodes.count, isRebuilt: false)
    }
}
