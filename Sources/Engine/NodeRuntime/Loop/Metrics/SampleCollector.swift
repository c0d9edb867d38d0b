internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import Synchronization

/// Gathers one sample from each shard of a node, and merges them on a worker.
final class SampleCollector: Sendable {
    private let includesMetrics: Bool
    private let samples: Mutex<[ShardSample?]>
    private let completion: @Sendable (NodeSample) -> Void

    /// Starts a collection; `completion` is called on a worker, unless the node stops first.
    static func collect(
        from node: NodeRuntime,
        includingMetrics: Bool,
        completion: @escaping @Sendable (NodeSample) -> Void
    ) {
        let collector = SampleCollector(node.shardCount, includingMetrics, completion)
        for mailbox in node.mailboxes {
            mailbox.post(.task { collector.advance(ShardSample(), from: 0, on: $0) })
        }
    }

    private init(
        _ shardCount: Int,
        _ includesMetrics: Bool,
        _ completion: @escaping @Sendable (NodeSample) -> Void
    ) {
        samples = Mutex(Array(repeating: nil, count: shardCount))
        self.includesMetrics = includesMetrics
        self.completion = completion
    }

    private func advance(_ partial: ShardSample, from start: Int, on runtime: ShardRuntime) {
        var sample = partial
        guard let next = sample.addReplicas(of: runtime.shard, from: start) else {
            runtime.addCounters(to: &sample, includingMetrics: includesMetrics)
            return finish(sample, on: runtime)
        }
        // Posting from another thread lets the event loop poll its sockets before the next step.
        let mailbox = runtime.node.mailbox(of: runtime.id)
        _ = runtime.environment.codecWorkers.submit(.continuation) { [self, sample] in
            mailbox.post(.task { self.advance(sample, from: next, on: $0) })
        }
    }

    private func finish(_ sample: ShardSample, on runtime: ShardRuntime) {
        let (shard, ledger) = (runtime.id, runtime.node.quotas)
        let finished = samples.withLock { samples in
            samples[shard.number] = sample
            return samples.compactMap { $0 }
        }
        guard finished.count == runtime.node.shardCount else { return }
        _ = runtime.environment.workers.submit(.continuation) { [completion] in
            completion(NodeSample(finished, ledger: ledger))
        }
    }
}
