// The code of docs/sdk/coordination.md.
import Logging
import MartletClient
import ServiceLifecycle

private enum CoordinationGuide {
    struct Limits: Codable {
        var requestsPerSecond: Int
    }

    static func connect(password: String, app: some Service, logger: Logger) async throws {
        let configuration = ClientConfiguration(
            endpoints: ["n1.example.com:2379", "n2.example.com:2379", "n3.example.com:2379"],
            tls: .files(ca: "ca.pem"),
            credentials: .password(user: "acme/app", password: password)
        )
        try await CoordinationClient.withClient(configuration: configuration) { client in
            try await client.put("greeting", "hello")
            print(try await client.get("greeting")?.value ?? "missing")
        }

        let client = try CoordinationClient(configuration: configuration)
        let group = ServiceGroup(
            services: [client, app],
            gracefulShutdownSignals: [.sigterm],
            logger: logger
        )
        try await group.run()
    }

    static func keys(client: CoordinationClient) async throws {
        let limits = Key<Limits>("config/limits")
        try await client.put(limits, Limits(requestsPerSecond: 100))

        let stock = KeyRange<Int>(prefix: "stock/")
        try await client.update(stock["apples"]) { ($0 ?? 0) + 10 }
        for try await page in client.pages(of: stock) {
            for entry in page.entries { print(entry.key.name, entry.value) }
        }

        if let apples = try await client.get(stock["apples"]), apples.value > 0 {
            let order = Key<String>("orders/17")
            let sale = try KeyTransaction()
                .when(.unchanged(apples), .missing(order))
                .then(.put(apples.key, apples.value - 1), .put(order, "one apple"))
                .otherwise(.get(apples.key))
            let result = try await client.commit(sale)
            if !result.succeeded { print(try result.entry(for: apples.key)?.value ?? 0) }
        }

        let snapshot = try await client.list(stock)
        for try await event in try await client.watch(stock, from: snapshot.revision + 1) {
            print(event.key.name, try event.value ?? 0)
        }

        for try await state in client.observe(limits) {
            print(try state.value?.requestsPerSecond ?? 0)
        }
    }

    static func locks(
        client: CoordinationClient,
        serve: @escaping @Sendable () async throws -> Void
    ) async throws {
        try await client.withLease(timeToLive: .seconds(10)) { lease in
            try await client.put("services/api-1", "10.0.0.7:8080", lease: lease.id)
            try await serve()
        }

        try await client.withLock("locks/report") { lock in
            let write = try KeyTransaction().when(.holding(lock)).then(.put("report", "done"))
            if try await !client.commit(write).succeeded { print("the lock was lost") }
        }

        try await client.withLeadership(of: "elections/scheduler", value: "api-1") { leadership in
            print("leading with token", leadership.fencingToken)
            try await serve()
        }
    }

    static func cache(client: CoordinationClient) async throws {
        let flags = KeyRange<Bool>(prefix: "flags/")
        try await client.withCache(of: flags, limits: NearCacheLimits(count: 1_000)) { cache in
            print(try await cache.get(flags["dark-mode"])?.value ?? false)
        }
    }
}
