public import MartletModel

/// The type of a record or a question.
public struct DNSType: Sendable, Hashable {
    public let number: UInt16

    public init(_ number: UInt16) { self.number = number }

    public static let a = DNSType(1)
    public static let soa = DNSType(6)
    public static let aaaa = DNSType(28)
    public static let srv = DNSType(33)
    public static let opt = DNSType(41)
    public static let ixfr = DNSType(251)
    public static let axfr = DNSType(252)
    public static let any = DNSType(255)
}

/// A request to a DNS server (RFC 1035, section 4), as far as it could be understood.
public struct DNSQuery: Sendable, Equatable {
    public struct Question: Sendable, Equatable {
        static let internetClass: UInt16 = 1

        public let name: DNSName
        public let type: DNSType
        let recordClass: UInt16

        /// Whether the class is IN.
        public var isInternet: Bool { recordClass == Self.internetClass }
    }

    /// What a client's OPT record says (RFC 6891); its options are ignored.
    struct EDNS: Sendable, Equatable {
        let payloadBytes: Int
        let version: UInt8

        /// The DO bit, which a response echoes (RFC 3225).
        let acceptsDNSSEC: Bool
    }

    static let headerBytes = 12

    /// The largest UDP response for a client without EDNS.
    static let datagramBytesMin = 512

    /// The largest UDP response for any client, which IPv6's minimum MTU carries without fragments.
    public static let datagramBytesMax = 1_232

    let id: UInt16
    let flags: UInt16

    /// Nil if the question is missing or malformed.
    public private(set) var question: Question?
    private(set) var edns: EDNS?

    /// The error that the response must have, whatever the question is; nil for a valid query.
    public private(set) var rejection: DNSResponse.Code?

    /// Decodes a message, or returns nil if it must get no response.
    ///
    /// Answering a response could start an endless exchange with another server.
    public init?(decoding bytes: ByteSlice) {
        var reader = ByteReader(bytes)
        guard bytes.count >= Self.headerBytes, let id = try? reader.bigEndian16(),
            let flags = try? reader.bigEndian16(), flags & DNSFlags.response == 0
        else { return nil }
        self.id = id
        self.flags = flags
        let isMalformed = (try? readSections(from: &reader)) == nil
        if flags & DNSFlags.opcode != 0 {
            rejection = .notImplemented
        } else if isMalformed {
            rejection = .formatError
        } else if let edns, edns.version > 0 {
            rejection = .badVersion
        }
    }

    /// The largest response that the client accepts over UDP.
    public var datagramBytes: Int {
        min(max(edns?.payloadBytes ?? 0, Self.datagramBytesMin), Self.datagramBytesMax)
    }

    private mutating func readSections(from reader: inout ByteReader) throws(DecodeError) {
        let questionCount = try reader.bigEndian16()
        let skippedCount = Int(try reader.bigEndian16()) + Int(try reader.bigEndian16())
        let additionalCount = Int(try reader.bigEndian16())
        guard questionCount == 1 else { throw .malformed("question count") }
        question = Question(
            name: try DNSName(from: &reader),
            type: DNSType(try reader.bigEndian16()),
            recordClass: try reader.bigEndian16()
        )
        for index in 0..<skippedCount + additionalCount {
            try readRecord(from: &reader, isAdditional: index >= skippedCount)
        }
        guard reader.isAtEnd else { throw .malformed("bytes after the last record") }
    }

    private mutating func readRecord(
        from reader: inout ByteReader,
        isAdditional: Bool
    ) throws(DecodeError) {
        let start = reader.position
        try DNSName.skip(in: &reader)
        let isRoot = reader.position == start + 1
        let type = DNSType(try reader.bigEndian16())
        let recordClass = try reader.bigEndian16()
        let (codeAndVersion, flags) = (try reader.bigEndian16(), try reader.bigEndian16())
        let length = Int(try reader.bigEndian16())
        var data = ByteReader(try reader.slice(length))
        guard type == .opt else { return }
        guard isRoot, isAdditional, edns == nil else { throw .malformed("misplaced OPT record") }
        let version = UInt8(truncatingIfNeeded: codeAndVersion)
        edns = EDNS(
            payloadBytes: Int(recordClass),
            version: version,
            acceptsDNSSEC: flags & DNSFlags.dnssecOK != 0
        )
        while version == 0, !data.isAtEnd {
            try data.skip(2)
            let length = Int(try data.bigEndian16())
            try data.skip(length)
        }
    }
}

/// The bits of a header's second word, and of an OPT record's flags.
enum DNSFlags {
    static let response: UInt16 = 0x8000
    static let opcode: UInt16 = 0x7800
    static let authoritative: UInt16 = 0x0400
    static let truncated: UInt16 = 0x0200
    static let recursionDesired: UInt16 = 0x0100
    static let checkingDisabled: UInt16 = 0x0010
    static let dnssecOK: UInt16 = 0x8000
}

extension ByteReader {
    fileprivate mutating func bigEndian16() throws(DecodeError) -> UInt16 {
        try integer(UInt16.self).byteSwapped
    }
}
