import MartletModel
import MartletServiceModel
import Testing

@testable import MartletServices

@Suite struct DNSTests {
    private let zone: ServiceZone

    init() throws {
        let catalog = Catalog(
            [
                KeyValue("policies/web", #"{"dns":true}"#, at: 1),
                KeyValue("policies/big", #"{"dns":true}"#, at: 1),
                try KeyValue(ServiceInstance(id: "a", address: "10.0.0.1", port: 80), at: 2),
                try KeyValue(ServiceInstance(id: "b", address: "10.0.0.1", port: 81), at: 3),
                try KeyValue(
                    ServiceInstance(id: "c", address: "::1", port: 82, draining: true),
                    at: 4
                ),
                try KeyValue(ServiceInstance(address: "10.0.0.1", port: 80), of: "private", at: 5),
            ]
                + (try (1...100).map {
                    try KeyValue(
                        ServiceInstance(address: "10.0.1.\($0)", port: 80),
                        of: "big",
                        at: 6
                    )
                })
        )
        zone = ServiceZone(domain: "z") { tenant in
            guard tenant != "down" else { return nil }
            return tenant == "acme" ? catalog : Catalog()
        }
    }

    private func bytes(_ name: String, _ type: DNSType, opt: [UInt8] = []) -> [UInt8] {
        var bytes: [UInt8] = [0, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, opt.isEmpty ? 0 : 1]
        for label in name.split(separator: ".") { bytes += [UInt8(label.count)] + label.utf8 }
        return bytes + [0, 0, UInt8(type.number), 0, 1] + opt
    }

    private func opt(payload: UInt16 = 4_096, version: UInt8 = 0) -> [UInt8] {
        [0, 0, 41, UInt8(payload >> 8), UInt8(payload & 0xff), 0, version, 0, 0, 0, 0]
    }

    private func decoded(_ bytes: [UInt8]) throws -> DNSQuery {
        try #require(DNSQuery(decoding: ByteSlice(bytes)))
    }

    private static let cases: [(String, DNSType, DNSResponse.Code, Int)] = [
        ("web.acme.z", .a, .noError, 1), ("WEB.Acme.Z", .any, .noError, 1),
        ("web.acme.z", .aaaa, .noError, 0), ("web.acme.z", .soa, .noError, 0),
        ("web.acme.z", .srv, .noError, 2), ("_http._tcp.web.acme.z", .srv, .noError, 2),
        ("_http._tcp.web.acme.z", .a, .noError, 0), ("_tcp.web.acme.z", .srv, .noError, 0),
        ("_http._udp.web.acme.z", .srv, .nameError, 0), ("c.web.acme.z", .aaaa, .noError, 1),
        ("d.web.acme.z", .a, .nameError, 0), ("private.acme.z", .a, .nameError, 0),
        ("10-0-0-1-80.private.acme.z", .a, .nameError, 0), ("web.other.z", .a, .nameError, 0),
        ("acme.z", .a, .noError, 0), ("other.z", .a, .noError, 0), ("z", .soa, .noError, 1),
        ("z", .axfr, .refused, 0), ("web.acme.zz", .a, .refused, 0), ("", .any, .refused, 0),
        ("web.down.z", .a, .serverFailure, 0),
    ]

    @Test func namesResolve() async throws {
        for (name, type, code, count) in Self.cases {
            let response = await zone.response(to: try decoded(bytes(name, type)))
            #expect(response.code == code && response.answers.count == count, "\(name)")
            let isNegative = count == 0 && (code == .noError || code == .nameError)
            #expect(response.authorities.map(\.type) == (isNegative ? [.soa] : []), "\(name)")
        }
    }

    @Test func anAnswerIsCompressedAndEchoesTheQuestion() async throws {
        let sent = bytes("wEb.acme.z", .a)
        let query = try decoded(sent)
        let header: [UInt8] = [0, 7, 0x85, 0, 0, 1, 0, 1, 0, 0, 0, 0]
        let answer: [UInt8] = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, 10, 0, 0, 1]
        let message = await zone.response(to: query).datagram(for: query)
        #expect(message.bytes == header + Array(sent[12...]) + answer)
    }

    @Test(arguments: [(0, 512), (100, 512), (800, 800), (65_535, 1_232)])
    func aLargeAnswerIsTruncatedAtTheClientsLimit(_ payload: Int, _ limit: Int) async throws {
        let sent = bytes("big.acme.z", .a, opt: payload == 0 ? [] : opt(payload: UInt16(payload)))
        let query = try decoded(sent)
        let response = await zone.response(to: query, answersMax: ServiceZone.datagramAnswersMax)
        let message = response.datagram(for: query)
        #expect(message.isTruncated && (limit - 15...limit).contains(message.bytes.count))
        let minimal = response.datagram(for: query, bytesMax: 0)
        #expect(minimal.isTruncated && minimal.bytes.count == sent.count)
        let whole = await zone.response(to: query).streamMessage(for: query)
        #expect(!whole.isTruncated && whole.bytes[7] == 100)
    }

    @Test func malformedQueriesAreRejectedOrIgnored() throws {
        let valid = bytes("web.acme.z", .a)
        func changed(_ position: Int, to byte: UInt8, in bytes: [UInt8]) -> [UInt8] {
            var bytes = bytes
            bytes[position] = byte
            return bytes
        }
        #expect(try decoded(valid).rejection == nil)
        #expect(DNSQuery(decoding: ByteSlice(changed(2, to: 0x81, in: valid))) == nil)
        #expect(DNSQuery(decoding: ByteSlice(Array(valid[..<11]))) == nil)
        #expect(try decoded(changed(2, to: 0x28, in: valid)).rejection == .notImplemented)
        #expect(try decoded(bytes("z", .a, opt: opt(version: 1))).rejection == .badVersion)
        let malformed = [
            Array(valid.dropLast()), valid + [0], changed(5, to: 2, in: valid),
            changed(12, to: 0xc0, in: valid), bytes(String(repeating: "a.", count: 128), .a),
            changed(11, to: 2, in: bytes("z", .a, opt: opt() + opt())),
        ]
        for bytes in malformed { #expect(try decoded(bytes).rejection == .formatError) }
        #expect(try decoded(bytes(String(repeating: "a.", count: 127), .a)).rejection == nil)
    }

    @Test(arguments: [("192.0.2.1", "::ffff:192.0.2.200"), ("2001:db8:0:1::1", "2001:db8:0:ff::2")])
    func aNetworkSharesOneBudgetPerSecond(_ one: String, _ other: String) throws {
        var budget = AmplificationBudget()
        let (first, second) = (try #require(IPAddress(one)), try #require(IPAddress(other)))
        let all = DiscoveryLimits.amplificationBytesPerSecond
        let spent = [
            budget.spend(all, on: first, inSecond: 5), budget.spend(1, on: second, inSecond: 5),
            budget.spend(1, on: second, inSecond: 4), budget.spend(all, on: second, inSecond: 6),
        ]
        #expect(spent == [true, false, false, true])
        let others = try (0..<8).map { try #require(IPAddress("198.51.\($0).1")) }
        let served = others.count { budget.spend(1, on: $0, inSecond: 6) }
        #expect(served >= 6, "only a hash collision shares the budget")
    }
}
