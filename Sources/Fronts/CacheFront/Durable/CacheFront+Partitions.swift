internal import MartletCacheStore
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

extension CacheFront {
    /// Has the leader of a durable partition execute a batch; only the shard of its group is sure to know which node that is.
    func submitToPartition(
        _ batch: Batch,
        mayForward: Bool = true,
        completion: @escaping (BatchResult) -> Void
    ) {
        guard let group = durable.group(of: batch) else { return completion(.rejected) }
        let (owner, origin) = (context.shard.owner(of: group), router.shard)
        guard owner == origin else {
            let number = store(completion)
            return router.send(to: owner) { front in
                front.submitToPartition(batch, mayForward: mayForward) {
                    [router = front.router] result in
                    router.send(to: origin) { $0.complete(number, result) }
                }
            }
        }
        guard let leader = context.shard.seekLeader(of: group)?.node,
            mayForward || leader == context.shard.node
        else { return completion(.rejected) }
        guard leader != context.shard.node else {
            return durable.submit(batch, to: group, holding(batch, completion))
        }
        counters.forwarded += UInt64(batch.operations.count)
        let forwarder = durable.forwarder ?? makeForwarder()
        durable.forwarder = forwarder
        forwarder.send(batch, to: leader, of: group, completion)
    }

    private func makeForwarder() -> Forwarder {
        Forwarder(context) { [unowned self] batch, leader, completion in
            guard leader == context.shard.node else {
                return links.send(batch, to: leader, completion: completion)
            }
            submitToPartition(batch, mayForward: false, completion: completion)
        }
    }
}
