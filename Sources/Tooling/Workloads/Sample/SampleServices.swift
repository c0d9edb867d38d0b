internal import MartletClient

/// What the demo fills through the HTTP port.
enum SampleService: CaseIterable {
    case flags, discovery, cache, users, backups

    /// They need a cluster that requires authentication.
    case tenants

    /// Returns when the data is complete, or keeps it alive until the task is cancelled.
    func fill(with client: ServicesClient) async throws {
        switch self {
        case .flags: try await Self.rollOutFlags(client)
        case .discovery: try await Self.registerInstances(client)
        case .cache: try await Self.useCache(client)
        case .users: try await Self.createUsers(client)
        case .tenants:
            for (name, gibibytes) in [("marketplace", 10), ("logistics", 2)] {
                let quotas = #"{"storage":\#(gibibytes << 30),"partitions":50,"request-rate":2000}"#
                let tenant =
                    #"{"name":"\#(name)","quotas":\#(quotas),"topics":[{"name":"events"}]}"#
                try await client.send(.post, "apply", #"{"tenants":[\#(tenant)]}"#)
            }
        case .backups:
            // The other activities create their topics and keyspaces first.
            try await Task.sleep(for: .seconds(8))
            try await client.send(.post, "backups", "{}")
        }
    }

    private static func rollOutFlags(_ client: ServicesClient) async throws {
        let toggle = #""variants":{"on":true,"off":false},"defaultVariant":"off""#
        for percent in [5, 25, 50] {
            let definition = """
                {"flags":{"gift-wrap":{"state":"DISABLED",\(toggle)},
                "one-page-checkout":{"state":"ENABLED",\(toggle),
                  "targeting":{"fractional":[["on",\(percent)],["off",\(100 - percent)]]}},
                "free-shipping-cents":{"state":"ENABLED","variants":{"usual":5000,"sale":2500},
                  "defaultVariant":"usual"}}}
                """
            let query = ["comment": "One-page checkout for \(percent) % of customers"]
            try await client.send(.put, "flag-sets/storefront", query: query, definition)
        }
    }

    private static func registerInstances(_ client: ServicesClient) async throws {
        let services = ["checkout", "checkout", "checkout", "payments", "payments", "inventory"]
        let paths = services.enumerated().map { "services/\($1)/instances/\($1)-\($0 + 1)" }
        for (index, path) in paths.enumerated() {
            // These addresses are reserved for documentation (RFC 5737).
            let instance = """
                {"address":"192.0.2.\(10 + index)","port":8080,"ttl_seconds":60,
                "zone":"\(SampleRecord.warehouses[index % 3])","labels":{"version":"1.\(index % 2)"}}
                """
            try await client.send(.put, path, instance)
        }
        while true {
            try await Task.sleep(for: .seconds(15))
            for path in paths { try await client.send(.post, path + "/heartbeat", nil) }
        }
    }

    /// Looks up prices, and stores those that are missing.
    private static func useCache(_ client: ServicesClient) async throws {
        while true {
            let product = SampleRecord.popularProduct()
            let key = ["key": "price:" + SampleRecord.sku(product)]
            do {
                try await client.send(.get, "cache/key", query: key, nil)
            } catch let error as MartletError where error.code == .notFound {
                let entry = #"{"value":{"data":"\#(499 + product * 250)"},"ttl_ms":300000}"#
                try await client.send(.put, "cache/key", query: key, entry)
            }
            try await Task.sleep(for: .seconds(1))
        }
    }

    /// An ACL closes its resources to anonymous clients, so these cover none that the demo uses.
    private static func createUsers(_ client: ServicesClient) async throws {
        for (user, operation) in [("accounting", "write"), ("auditor", "read")] {
            let password = String(UInt128.random(in: 0...UInt128.max), radix: 36)
            do {
                try await client.send(
                    .post,
                    "users",
                    #"{"name":"\#(user)","password":"\#(password)"}"#
                )
            } catch let error as MartletError where error.code == .conflict {
                // An earlier attempt has created it.
            }
            let acls = """
                {"add":[{"user":"\(user)","operation":"\(operation)","resource_type":"topic",
                "resource_name":"sample-ledger-","prefix":true}]}
                """
            try await client.send(.patch, "acls", acls)
        }
    }
}

extension ServicesClient {
    /// Sends JSON text to a path under `/api/v1`.
    fileprivate func send(
        _ method: ServiceRequest.Method,
        _ path: String,
        query: [String: String] = [:],
        _ json: String?
    ) async throws {
        let segments = path.split(separator: "/").map(String.init)
        var request = ServiceRequest("demo", method, segments, query: query)
        request.body = json.map { Array($0.utf8) }
        try await send(request)
    }
}
