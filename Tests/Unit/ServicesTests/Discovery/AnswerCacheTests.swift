import MartletModel
import MartletServiceModel
import Testing

@testable import MartletServices

@Suite struct AnswerCacheTests {
    private func addresses(in catalog: Catalog) async throws -> Set<[UInt8]> {
        var bytes: [UInt8] = [0, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0]
        for label in ["web", "acme", "z"] { bytes += [UInt8(label.count)] + label.utf8 }
        let query = try #require(DNSQuery(decoding: ByteSlice(bytes + [0, 0, 1, 0, 1])))
        let response = await ServiceZone(domain: "z") { _ in catalog }.response(to: query)
        return Set(
            response.answers.compactMap {
                if case .address(let bytes) = $0.content { bytes } else { nil }
            }
        )
    }

    @Test func instancesAreExaminedOncePerChange() async throws {
        let first = ServiceInstance(id: "a", address: "10.0.0.1", port: 80)
        var catalog = Catalog([
            KeyValue("policies/web", #"{"dns":true}"#, at: 1), try KeyValue(first, at: 2),
        ])
        #expect(try await addresses(in: catalog) == [[10, 0, 0, 1]])
        // A query that examined the instances would not find the empty pool.
        let cache = try #require(catalog.services["web"]?.answers)
        #expect(cache.addressPool?.isEmpty == false)
        cache.keep(AddressPool([], resolved: [:]), hasHostNames: false)
        #expect(try await addresses(in: catalog) == [])

        catalog.put(try KeyValue(ServiceInstance(id: "b", address: "10.0.0.2", port: 80), at: 3))
        #expect(try await addresses(in: catalog) == [[10, 0, 0, 1], [10, 0, 0, 2]])
        catalog.remove("instances/web/a")
        #expect(try await addresses(in: catalog) == [[10, 0, 0, 2]])
    }

    @Test func ordersAreAsLikelyAsInAShuffleWithoutItsRepetitions() {
        let shuffle = WeightedShuffle(["a", "b", "a", "c"])
        var counts: [String: Int] = [:]
        for _ in 0..<12_000 { counts[shuffle.joined(), default: 0] += 1 }
        let twelfths = ["abc": 3, "acb": 3, "bac": 2, "cab": 2, "bca": 1, "cba": 1]
        #expect(Set(counts.keys) == Set(twelfths.keys))
        // The margin is over seven standard deviations.
        for (order, share) in twelfths {
            #expect(abs(counts[order, default: 0] - share * 1_000) < 350)
        }
    }
}
