import MartletModel
import MartletOperations
import MartletServiceModel
import Testing

@testable import MartletServices

@Suite struct CatalogTests {
    private let instance = ServiceInstance(id: "a", address: "10.0.0.7", port: 80)

    /// Keyspaces and backups hold these values, so they must stay readable.
    @Test func formatOneIsRead() throws {
        let stored = """
            {"instance":{"address":"fd00::7","draining":true,"id":"a","labels":{"build_id":"7"},\
            "port":80,"weight":5,"zone":"z1"},"session":"s"}
            """
        let policy = """
            {"dns":true,"mtls":{"allowed_callers":["gateway"]},"outlier_ejection":\
            {"consecutive_errors":1,"ejection_ms":2,"failure_percent":3,"interval_ms":4,\
            "max_ejected_percent":5,"minimum_requests":6},"protocol":"grpc","retries":{"attempts":2,\
            "backoff_ms":7,"on":["5xx"],"per_try_timeout_ms":8},"routes":[{"headers":{"x_y":"1"},\
            "path_prefix":"/a","timeout_ms":9}],"split":[{"labels":{"build_id":"7"},"weight":90}],\
            "timeout_ms":10}
            """
        let catalog = Catalog([
            KeyValue("instances/web/a", stored, at: 2, lease: 1),
            KeyValue("policies/web", policy, at: 3),
        ])
        let service = try #require(catalog.services["web"])
        #expect(service.instances.map(\.labels) == [["build_id": "7"]])
        #expect(try CatalogJSON.encode(#require(service.records["a"]).value).text == stored)
        #expect(try CatalogJSON.encode(service.policy).text == policy)
    }

    @Test func entriesThatNoRouteCouldHaveWrittenAreSkipped() throws {
        var (withoutLease, misplaced) = (
            try KeyValue(instance, at: 2), try KeyValue(instance, at: 3)
        )
        withoutLease.lease = 0
        misplaced.key = "instances/web/b"
        let badPort = ServiceInstance(id: "c", address: "10.0.0.7", port: 70_000)
        let entries = [
            withoutLease, misplaced, try KeyValue(badPort, at: 4),
            try KeyValue(instance, of: "Web", at: 5),
            KeyValue("instances/web/d", "{", at: 6, lease: 1),
            KeyValue("xds/ca", "{}", at: 7), KeyValue("policies/a/b", "{}", at: 8),
            KeyValue("", "", at: 9),
        ]
        #expect(Catalog(entries).services.isEmpty)
    }

    @Test(arguments: ["{", #"{"dns":true,"timeout_ms":-1}"#])
    func anInvalidStoredPolicyAdmitsNobody(_ json: String) {
        let policy = Catalog([KeyValue("policies/web", json, at: 2)]).services["web"]?.policy
        #expect(policy?.mtls?.allowedCallers == [] && policy?.dns == false)
    }

    @Test func theNewestInstanceAtAnAddressIsTheEndpoint() throws {
        let newer = ServiceInstance(id: "0", address: "10.0.0.7", port: 80, draining: true)
        let catalog = Catalog([try KeyValue(newer, at: 3), try KeyValue(instance, at: 2)])
        #expect(catalog.services["web"]?.instances == [newer, instance])
        #expect(catalog.services["web"]?.endpoints == [newer])
    }

    /// Every sequence of three changes, compared with a view that is loaded afterwards.
    @Test func aVersionIdentifiesAStateOnEveryNode() throws {
        for sequence in 0..<(6 * 6 * 6) {
            var (followed, stored, rest) = (Catalog(), [ByteSlice: KeyValue](), sequence)
            var states: [String?: [ByteSlice: KeyValue]] = [:]
            for revision in Int64(2)...4 {
                let named = ServiceInstance(id: rest % 3 == 0 ? "a" : "b", address: "::1", port: 80)
                let entry =
                    rest % 3 == 2
                    ? KeyValue("policies/web", "{}", at: revision)
                    : try KeyValue(named, at: revision)
                stored[entry.key] = rest % 6 < 3 ? entry : nil
                if rest % 6 < 3 { followed.put(entry) } else { followed.remove(entry.key) }
                rest /= 6
                let earlier = states.updateValue(stored, forKey: followed.services["web"]?.version)
                #expect(earlier ?? stored == stored)
            }
            #expect(Catalog(Array(stored.values)).services == followed.services)
        }
    }

    @Test func aFullServiceStillAcceptsItsOwnInstances() throws {
        let catalog = Catalog(
            try (1...DiscoveryLimits.serviceInstancesMax).map {
                try KeyValue(ServiceInstance(id: "i\($0)", address: "::1", port: $0), at: Int64($0))
            }
        )
        try catalog.requireRoom(for: "web", instance: "i1")
        try catalog.requireRoom(for: "web", instance: nil)
        try catalog.requireRoom(for: "other", instance: "new")
        #expect(throws: APIError.self) { try catalog.requireRoom(for: "web", instance: "new") }
    }

    @Test func aFullTenantAcceptsNoNewService() throws {
        let catalog = Catalog(
            (1...DiscoveryLimits.servicesMax).map { KeyValue("policies/s\($0)", "{}", at: 2) }
        )
        try catalog.requireRoom(for: "s1", instance: "new")
        #expect(throws: APIError.self) { try catalog.requireRoom(for: "other", instance: nil) }
    }
}
