internal import MartletNodeRuntime

/// A workload that runs a feature's async code on the nodes; `SimulationOptions.features` lists them.
///
/// As a `NodeObserver`, it starts the feature's services on each process's `tasks`.
protocol SimulatedFeature: Workload, SendableMetatype {
    init(_ host: NodeHost, network: ClientNetwork)

    /// The feature's fronts for a process that is starting.
    func fronts(of node: SimulatedNode) -> [FrontFactory]
}

extension SimulatedFeature {
    func fronts(of node: SimulatedNode) -> [FrontFactory] { [] }
}
