internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletModel

/// Loads one tenant's system keyspace into a view, and applies its changes until it is cancelled.
struct ViewFollower<View: KeyspaceView>: Sendable {
    private static var pageSize: Int64 { 128 }
    private static var retryInterval: Duration { .milliseconds(200) }

    let keyspace: SystemKeyspace
    let tenant: TenantID
    let publish: @Sendable (ViewSnapshot<View>) async -> Void

    /// While the keyspace is unreadable, the last snapshot stays published.
    func run() async {
        var isAbsent = false
        while !Task.isCancelled {
            if let group = await keyspace.group(of: tenant) {
                isAbsent = false
                try? await follow(group, with: keyspace.unmetered(in: tenant))
            } else if !isAbsent, await keyspace.node.servingMetadata()?.tenancy[tenant] != nil,
                await keyspace.group(of: tenant) == nil
            {
                isAbsent = true
                await publish(ViewSnapshot())
            }
            try? await Runtime.sleep(for: Self.retryInterval)
        }
    }

    private func follow(_ group: GroupID, with client: any KeyspaceAPI) async throws {
        var snapshot = try await load(with: client)
        guard await keyspace.group(of: tenant) == group else { return }
        snapshot.group = group
        await publish(snapshot)
        let request = WatchCreateRequest(
            key: "\0",
            rangeEnd: "\0",
            startRevision: snapshot.revision + 1
        )
        var watch = EtcdWatch(request, idleInterval: .seconds(5))
        while true {
            switch try await watch.next(on: client) {
            case .created: continue
            case .compacted: return
            case .idle: guard await keyspace.group(of: tenant) == group else { return }
            case .events(let events):
                for event in events {
                    guard let entry = event.kv else { continue }
                    event.type == .delete
                        ? snapshot.view.remove(entry.key) : snapshot.view.put(entry)
                }
                let previous = snapshot.revision
                snapshot.revision = watch.revision
                await publish(snapshot)
                if previous / View.historyRevisions != snapshot.revision / View.historyRevisions {
                    await compact(upTo: snapshot.revision - View.historyRevisions, with: client)
                }
            }
        }
    }

    private func load(with client: any KeyspaceAPI) async throws -> ViewSnapshot<View> {
        var snapshot = ViewSnapshot<View>()
        var request = RangeRequest(key: "\0", rangeEnd: "\0", limit: Self.pageSize)
        while true {
            let page = try await client.call(request)
            if request.revision == 0 { request.revision = page.header?.revision ?? 0 }
            for entry in page.kvs { snapshot.view.put(entry) }
            guard page.more, let last = page.kvs.last else { break }
            request.key = ByteSlice(last.key.array + [0])
        }
        snapshot.revision = request.revision
        return snapshot
    }

    /// Every node that follows the keyspace tries this, and all but the first fail.
    private func compact(upTo revision: Int64, with client: any KeyspaceAPI) async {
        guard revision > 0 else { return }
        _ = try? await client.call(CompactionRequest(revision: revision))
    }
}
