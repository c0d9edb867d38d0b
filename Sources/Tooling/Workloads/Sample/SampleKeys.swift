internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel

/// The demo's writers of keys.
enum SampleKeys: CaseIterable {
    /// Settings and feature flags, of which a few keep changing.
    case configuration

    /// Service instances on leases, of which one expires and returns.
    case registry

    /// Stock levels in a keyspace of their own.
    case stock

    static let stockKeyspace = "warehouse"
    private static let leaseSeconds: Int64 = 15

    private static let settings = [
        "/config/checkout/currency": "EUR",
        "/config/checkout/limits": #"{"items_max":50,"total_cents_max":500000}"#,
        "/config/checkout/timeout": "2500ms",
        "/config/payments/retry": #"{"attempts":4,"backoff":"exponential","initial_ms":200}"#,
        "/config/sensors/alarm": #"{"celsius_min":1.5,"celsius_max":6.0}"#,
        "/config/shipping/carriers": #"["parcel","express","freight"]"#,
        "/flags/dark-mode": #"{"enabled":true,"rollout_percent":100}"#,
        "/flags/gift-wrap": #"{"enabled":false,"rollout_percent":0}"#,
    ]

    private static let instances = [
        "checkout/checkout-1", "checkout/checkout-2", "payments/payments-1", "payments/payments-2",
        "inventory/inventory-1", "reports/reports-1",
    ]

    /// Writes until the task is cancelled.
    func write(to endpoints: [Endpoint], _ access: ClientAccess) async throws {
        switch self {
        case .configuration:
            try await EtcdClient.withConnection(to: endpoints, access) {
                try await Self.configure($0)
            }
        case .registry:
            try await EtcdClient.withConnection(to: endpoints, access) {
                try await Self.register($0)
            }
        case .stock:
            try await EtcdClient.withConnection(to: endpoints, access) { client in
                // If it cannot be created and does not exist, the first put reports that.
                _ = try? await client.createKeyspace(Self.stockKeyspace)
            }
            try await EtcdClient.withConnection(to: endpoints, keyspace: Self.stockKeyspace, access)
            {
                try await Self.countStock($0)
            }
        }
    }

    private static func configure(_ client: EtcdClient) async throws {
        try await create(settings, client)
        for round in 0... {
            let rollout = #"{"enabled":true,"rollout_percent":\#(5 + round % 20 * 5)}"#
            try await put("/flags/one-click-checkout", rollout, client)
            let limit = #"{"requests_per_second":\#(Int.random(in: 16...24) * 50),"burst":200}"#
            try await put("/config/checkout/rate-limit", limit, client)
            let job = #"{"state":"succeeded","finished_at":"\#(WallClock.text(WallClock.now))"}"#
            try await put("/jobs/reconcile-payments/last-run", job, client)
            // The first rounds follow at once, so that the keys have history from the start.
            try await Task.sleep(for: .seconds(round < 4 ? 0 : 10))
        }
    }

    private static func register(_ client: EtcdClient) async throws {
        var leases: [String: Int64] = [:]
        for round in 0... {
            for (index, instance) in instances.enumerated() {
                // The last instance is silent for 30 s of every 90 s, so its lease expires.
                if index == instances.count - 1, round % 18 >= 12 { continue }
                if let id = leases[instance] {
                    let renewed: LeaseKeepAliveResponse = try await client.call(
                        .leaseKeepAlive,
                        LeaseKeepAliveRequest(id: id)
                    )
                    if renewed.ttl > 0 { continue }
                }
                let lease: LeaseGrantResponse = try await client.call(
                    .leaseGrant,
                    LeaseGrantRequest(ttl: leaseSeconds)
                )
                let value = #"{"address":"192.0.2.\#(10 + index):8080","version":"2.4.1"}"#
                try await put("/services/\(instance)", value, lease: lease.id, client)
                leases[instance] = lease.id
            }
            try await Task.sleep(for: .seconds(leaseSeconds / 3))
        }
    }

    private static func countStock(_ client: EtcdClient) async throws {
        func entry(_ product: Int64) -> (key: String, value: String) {
            let warehouse = SampleRecord.warehouses[Int(product) % SampleRecord.warehouses.count]
            return (
                "/stock/\(warehouse)/\(SampleRecord.sku(product))",
                #"{"available":\#(Int.random(in: 20...400)),"aisle":\#(1 + product % 12)}"#
            )
        }
        let all = (0..<SampleRecord.skuCount).map(entry)
        try await create(Dictionary(uniqueKeysWithValues: all.map { ($0.key, $0.value) }), client)
        while true {
            let changed = entry(SampleRecord.popularProduct())
            try await put(changed.key, changed.value, client)
            try await Task.sleep(for: .milliseconds(Int.random(in: 300...900)))
        }
    }

    /// Writes the keys that are missing, so that a user's edits survive a reconnect.
    private static func create(_ entries: [String: String], _ client: EtcdClient) async throws {
        for (key, value) in entries.sorted(by: { $0.key < $1.key }) {
            let put = PutRequest(key: ByteSlice(key), value: ByteSlice(value))
            let isMissing = Compare(target: .version, key: put.key, targetUnion: .version(0))
            let _: TxnResponse = try await client.call(
                .txn,
                TxnRequest(compare: [isMissing], success: [RequestOp(request: .requestPut(put))])
            )
        }
    }

    private static func put(
        _ key: String,
        _ value: String,
        lease: Int64 = 0,
        _ client: EtcdClient
    ) async throws {
        let request = PutRequest(key: ByteSlice(key), value: ByteSlice(value), lease: lease)
        let _: PutResponse = try await client.call(.put, request)
    }
}
