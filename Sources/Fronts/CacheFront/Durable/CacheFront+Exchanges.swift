internal import MartletCacheStore
internal import MartletNodeRuntime

extension CacheFront {
    /// Carries an exchange's batches to its end, even if its client has left.
    ///
    /// `completion` is called once, as soon as there is an outcome, and perhaps before this returns.
    func drive(
        _ exchange: any PartitionExchange,
        after results: [BatchResult] = [],
        completion: ((UnitOutcome) -> Void)? = nil
    ) {
        let batches = exchange.advance(with: results, at: node.now().instant)
        let (outcome, later) = (exchange.outcome, exchange.outcome == nil ? completion : nil)
        precondition(outcome != nil || !batches.isEmpty, "an exchange ends with an outcome")
        if !batches.isEmpty { send(batches, of: exchange, completion: later) }
        if let outcome {
            completion?(outcome == .rejected ? .init(rejectedWith: results) : outcome)
        }
    }

    private func send(
        _ batches: [Batch],
        of exchange: any PartitionExchange,
        completion: ((UnitOutcome) -> Void)?
    ) {
        let collector = ResultCollector<BatchResult>(count: batches.count) {
            [unowned self] results in
            let next = { [unowned self] in drive(exchange, after: results, completion: completion) }
            let hasFailed = results.contains { $0.separateReplies.first?.isErrorReply != false }
            hasFailed && UnitOutcome(rejectedWith: results) == .rejected ? atNextTick(next) : next()
        }
        for (index, batch) in batches.enumerated() {
            submitToPartition(batch) { collector.set($0, at: index) }
        }
    }
}
