/// A resource record of class IN.
public struct DNSRecord: Sendable, Equatable {
    public enum Content: Sendable, Equatable {
        /// An A record if it has 4 bytes, and an AAAA record if it has 16.
        case address([UInt8])

        /// An SRV record with priority 0.
        case service(weight: UInt16, port: UInt16, target: DNSName)

        /// The SOA record of a zone without secondaries; its TTL also applies to negative answers.
        case startOfAuthority
    }

    public let name: DNSName
    public let ttlSeconds: UInt32
    public let content: Content

    public init(_ name: DNSName, ttlSeconds: UInt32, _ content: Content) {
        self.name = name
        self.ttlSeconds = ttlSeconds
        self.content = content
    }

    public var type: DNSType {
        switch content {
        case .address(let bytes): bytes.count == 4 ? .a : .aaaa
        case .service: .srv
        case .startOfAuthority: .soa
        }
    }
}

/// The response of an authoritative server that offers no recursion.
public struct DNSResponse: Sendable, Equatable {
    public enum Code: UInt16, Sendable, CaseIterable {
        case noError = 0
        case formatError = 1
        case serverFailure = 2
        case nameError = 3
        case notImplemented = 4
        case refused = 5
        case badVersion = 16

        /// The name that dig prints.
        public var mnemonic: String {
            switch self {
            case .noError: "NOERROR"
            case .formatError: "FORMERR"
            case .serverFailure: "SERVFAIL"
            case .nameError: "NXDOMAIN"
            case .notImplemented: "NOTIMP"
            case .refused: "REFUSED"
            case .badVersion: "BADVERS"
            }
        }
    }

    /// A response on the wire.
    public struct Message: Sendable, Equatable {
        public let bytes: [UInt8]

        /// Whether it has the TC bit, which tells the client to retry over TCP.
        public let isTruncated: Bool
    }

    /// What a length prefix on TCP can describe.
    private static let streamBytesMax = Int(UInt16.max)
    private static let optBytes = 11

    public var code: Code
    public var answers: [DNSRecord]
    public var authorities: [DNSRecord]
    public var additionals: [DNSRecord]

    public init(
        _ code: Code,
        answers: [DNSRecord] = [],
        authorities: [DNSRecord] = [],
        additionals: [DNSRecord] = []
    ) {
        self.code = code
        self.answers = answers
        self.authorities = authorities
        self.additionals = additionals
    }

    /// Encodes the response for UDP, with the records that fit in `bytesMax` and the client's limit.
    ///
    /// The header and question are always sent, so with a `bytesMax` of 0 it is no larger than the query.
    public func datagram(for query: DNSQuery, bytesMax: Int = .max) -> Message {
        encoded(for: query, bytesMax: min(bytesMax, query.datagramBytes), canRetry: true)
    }

    /// Encodes the response for TCP, without the length prefix; records beyond 64 KiB are left out.
    public func streamMessage(for query: DNSQuery) -> Message {
        encoded(for: query, bytesMax: Self.streamBytesMax, canRetry: false)
    }

    private func encoded(for query: DNSQuery, bytesMax: Int, canRetry: Bool) -> Message {
        var writer = MessageWriter()
        if let question = query.question { writer.write(question) }
        let room = bytesMax - (query.edns == nil ? 0 : Self.optBytes)
        let answerCount = writer.write(answers, within: room)
        let authorityCount = writer.write(authorities, within: room)
        // Missing additional records are no reason to retry (RFC 2181, section 9).
        let isComplete = answerCount == answers.count && authorityCount == authorities.count
        var additionalCount = isComplete ? writer.write(additionals, within: room) : 0
        if let edns = query.edns {
            writer.writeOPT(upperCode: code.rawValue >> 4, acceptsDNSSEC: edns.acceptsDNSSEC)
            additionalCount += 1
        }
        let isTruncated = canRetry && !isComplete
        let echoed = DNSFlags.opcode | DNSFlags.recursionDesired | DNSFlags.checkingDisabled
        var flags = DNSFlags.response | query.flags & echoed | code.rawValue & 0xf
        if code == .noError || code == .nameError { flags |= DNSFlags.authoritative }
        if isTruncated { flags |= DNSFlags.truncated }
        let counts = [query.question == nil ? 0 : 1, answerCount, authorityCount, additionalCount]
        writer.setHeader([query.id, flags] + counts.map { UInt16($0) })
        return Message(bytes: writer.bytes, isTruncated: isTruncated)
    }
}
