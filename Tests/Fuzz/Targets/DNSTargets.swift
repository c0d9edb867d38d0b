import MartletModel
import MartletServices

/// The queries that anyone can send to a DNS listener.
extension FuzzTarget {
    static let dnsTargets: [FuzzTarget] = [FuzzTarget("dns-query", samples: dnsSamples, dnsQuery)]

    private static func dnsSamples() -> [ByteSlice] {
        let name = ["web", "acme", "martlet", "internal"].flatMap { [UInt8($0.count)] + $0.utf8 }
        let cookie: [UInt8] = [0, 10, 0, 8, 1, 2, 3, 4, 5, 6, 7, 8]
        let opt: [UInt8] = [0, 0, 41, 16, 0, 0, 0, 128, 0, 0, 12] + cookie
        let compressed: [UInt8] = [192, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, 10, 0, 0, 7]
        func query(type: UInt8, _ additionals: [[UInt8]]) -> ByteSlice {
            var bytes: [UInt8] = [18, 52, 1, 0, 0, 1, 0, 0, 0, 0, 0, UInt8(additionals.count)]
            bytes += name
            bytes += [0, 0, type, 0, 1]
            return ByteSlice(bytes + additionals.joined())
        }
        return [query(type: 1, []), query(type: 33, [opt]), query(type: 28, [compressed, opt])]
    }

    private static func dnsQuery(_ input: ByteSlice, _ run: FuzzRun) {
        guard let query = run.decoding({ DNSQuery(decoding: input) }) else { return }
        run.expect(query.question != nil || query.rejection != nil, "a query has no question")
        var response = DNSResponse(query.rejection ?? .noError)
        if let name = query.question?.name, query.rejection == nil {
            let service = DNSRecord.Content.service(weight: 1, port: 80, target: name)
            response.answers = Array(repeating: DNSRecord(name, ttlSeconds: 1, service), count: 30)
        }
        let full = response.datagram(for: query).bytes
        run.expect(full.count <= query.datagramBytes, "a response exceeds the client's limit")
        run.expect(full.starts(with: input[0..<2].array), "a response has another ID")
        run.expect(DNSQuery(decoding: ByteSlice(full)) == nil, "a response would be answered")
        let minimal = response.datagram(for: query, bytesMax: 0).bytes
        run.expect(minimal.count <= input.count, "a minimal response is larger than its query")
    }
}
