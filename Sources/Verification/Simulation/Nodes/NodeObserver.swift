internal import MartletCheckers
internal import MartletGroups

/// A component that is told when processes start and stop.
protocol NodeObserver: AnyObject {
    /// Called after recovery and before the first turn.
    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) throws(Violation)
    func nodeStopped(_ node: SimulatedNode)
}

extension NodeObserver {
    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) throws(Violation) {}
    func nodeStopped(_ node: SimulatedNode) {}
}

/// A component that is shown the effects of every turn of every shard.
protocol TurnObserver: AnyObject {
    /// Called before any of the effects is carried out.
    func turnComputed(_ effects: ShardEffects, on host: ShardHost) throws(Violation)
    /// Called after jobs and frames were handed over, unless the process crashed before.
    func turnEnded(_ effects: ShardEffects, on host: ShardHost) throws(Violation)
}

extension TurnObserver {
    func turnComputed(_ effects: ShardEffects, on host: ShardHost) throws(Violation) {}
    func turnEnded(_ effects: ShardEffects, on host: ShardHost) throws(Violation) {}
}
