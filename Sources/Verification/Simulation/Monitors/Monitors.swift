/// The components that check invariants while the cluster runs.
struct Monitors {
    let catalog: GroupCatalog
    let raft: RaftMonitor
    let storage: StorageMonitor
    let keyspaces: KeyspaceMonitor
    let streams: StreamMonitor
    let starts = StartMonitor()

    init(_ cluster: Cluster, catalog: GroupCatalog) {
        self.catalog = catalog
        raft = RaftMonitor(catalog)
        storage = StorageMonitor(raft: raft, catalog: catalog)
        keyspaces = KeyspaceMonitor(raft: raft, catalog: catalog)
        streams = StreamMonitor(cluster, raft: raft, catalog: catalog)
    }
}
