// Mirroring: copies topics, group offsets and keyspaces between clusters, as a client of both.
//
// All state is on the target, so a mirror can be killed and started anywhere. One task copies each
// partition and each keyspace; after any error it starts again from what the target has.

/// Copies continuously until every selected topic and keyspace has been promoted.
public func runMirror(_ settings: MirrorSettings, reportingTo monitor: MirrorMonitor) async {
    await withDiscardingTaskGroup { group in
        if let topics = TopicMirror(settings, monitor) { group.addTask { await topics.run() } }
        if let keyspaces = KeyspaceMirror(settings, monitor) {
            group.addTask { await keyspaces.run() }
        }
    }
}

/// Compares both clusters for the monitor's metrics until it is cancelled, for at most a tenth of the time.
public func runComparisons(_ settings: MirrorSettings, reportingTo monitor: MirrorMonitor) async {
    while !Task.isCancelled {
        let start = ContinuousClock.now
        monitor.observe(try? await MirrorReport(settings))
        await pause(max(settings.refreshInterval * 6, (ContinuousClock.now - start) * 9))
    }
}
