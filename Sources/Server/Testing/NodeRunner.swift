internal import MartletModel
internal import MartletNode
internal import MartletNodeSettings

/// Starts and stops one node, one transition at a time.
actor NodeRunner {
    nonisolated let isolation = PeerIsolation()
    nonisolated let memberID: UInt64
    private let configuration: NodeConfiguration
    private let nodeCount: Int
    private var node: Node?
    private var isRetired = false

    /// Counts the starts, so that a late report from one run cannot stop the next.
    private var runCount = 0
    private var lastTransition: Task<Void, any Error>?

    init(_ configuration: NodeConfiguration, nodeCount: Int) {
        self.configuration = configuration
        self.nodeCount = nodeCount
        memberID = configuration.id.number
    }

    var isRunning: Bool { node != nil }

    /// Returns once the node listens; it does nothing if the node is running.
    func start() async throws {
        try checkNotRetired()
        try await transition { try await $0.open() }
    }

    func stop(isGraceful: Bool) async throws {
        try checkNotRetired()
        try await transition { await $0.close(isGraceful: isGraceful) }
    }

    /// Stops the node for good.
    func retire() async {
        isRetired = true
        try? await transition { await $0.close(isGraceful: false) }
    }

    private func checkNotRetired() throws {
        if isRetired { throw TestClusterError(.shutDown, "the cluster was shut down") }
    }

    /// Runs `body` after all earlier transitions, in a task that the caller's cancellation does not reach.
    private func transition(
        _ body: @escaping @Sendable (isolated NodeRunner) async throws -> Void
    ) async throws {
        let task = Task { [lastTransition] in
            _ = await lastTransition?.result
            try await body(self)
        }
        lastTransition = task
        try await task.value
    }

    private func open() async throws {
        guard node == nil else { return }
        runCount += 1
        do throws(CLIError) {
            // The closure also keeps a running node alive after the test has dropped its cluster.
            node = try await Node.start(configuration, nodeCount: nodeCount, isolation: isolation) {
                [runCount] _ in Task { await self.ended(run: runCount) }
            }
        } catch {
            throw TestClusterError(.cannotStart, error)
        }
    }

    private func close(isGraceful: Bool) async {
        guard let node else { return }
        self.node = nil
        await node.close(isGraceful: isGraceful)
    }

    /// Stops a node that has logged a reason for which `martlet start` would exit.
    private func ended(run: Int) async {
        try? await transition { runner in
            if runner.runCount == run { await runner.close(isGraceful: false) }
        }
    }
}
