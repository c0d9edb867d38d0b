/// Writes the sections of a DNS message, and compresses their names (RFC 1035, section 4.1.4).
struct MessageWriter {
    /// The offsets that a compression pointer can hold.
    private static let pointerRange = 0..<0x4000

    /// The serial number and the timers of an SOA record, which only secondary servers use.
    private static let zoneTransferFields: [UInt32] = [1, 3_600, 600, 86_400]

    private(set) var bytes = [UInt8](repeating: 0, count: DNSQuery.headerBytes)

    /// Where each suffix of the names so far begins.
    private var offsets: [ArraySlice<[UInt8]>: Int] = [:]

    mutating func setHeader(_ words: [UInt16]) {
        for (index, word) in words.enumerated() { patch(word, at: 2 * index) }
    }

    mutating func write(_ question: DNSQuery.Question) {
        write(question.name)
        write(question.type.number)
        write(question.recordClass)
    }

    /// Writes records until the message would exceed `bytesMax`, and returns how many it wrote.
    mutating func write(_ records: [DNSRecord], within bytesMax: Int) -> Int {
        for (count, record) in records.enumerated() {
            let start = bytes.count
            write(record)
            guard bytes.count > bytesMax else { continue }
            bytes.removeLast(bytes.count - start)
            offsets = offsets.filter { $0.value < start }
            return count
        }
        return records.count
    }

    /// Writes an OPT record of version 0 without options.
    mutating func writeOPT(upperCode: UInt16, acceptsDNSSEC: Bool) {
        bytes.append(0)
        write(DNSType.opt.number)
        write(UInt16(DNSQuery.datagramBytesMax))
        write(upperCode << 8)
        write(acceptsDNSSEC ? DNSFlags.dnssecOK : 0)
        write(UInt16(0))
    }

    private mutating func write(_ record: DNSRecord) {
        write(record.name)
        write(record.type.number)
        write(DNSQuery.Question.internetClass)
        write(record.ttlSeconds)
        write(UInt16(0))
        let start = bytes.count
        switch record.content {
        case .address(let address): bytes += address
        case .service(let weight, let port, let target):
            for field in [0, weight, port] { write(field) }
            // RFC 2782 forbids compressing the target.
            write(target, compresses: false)
        case .startOfAuthority:
            // The zone's own name stands for its primary server and its administrator's mailbox.
            write(record.name)
            write(record.name)
            for field in Self.zoneTransferFields + [record.ttlSeconds] { write(field) }
        }
        patch(UInt16(bytes.count - start), at: start - 2)
    }

    private mutating func write(_ name: DNSName, compresses: Bool = true) {
        let folded = name.folded
        for (index, label) in name.labels.enumerated() {
            let suffix = folded[index...]
            if let offset = offsets[suffix] {
                if compresses { return write(0xc000 | UInt16(offset)) }
            } else if Self.pointerRange.contains(bytes.count) {
                offsets[suffix] = bytes.count
            }
            bytes.append(UInt8(label.count))
            bytes += label
        }
        bytes.append(0)
    }

    private mutating func write<Number: FixedWidthInteger>(_ number: Number) {
        for shift in stride(from: Number.bitWidth - 8, through: 0, by: -8) {
            bytes.append(UInt8(truncatingIfNeeded: number >> shift))
        }
    }

    private mutating func patch(_ word: UInt16, at position: Int) {
        bytes[position] = UInt8(word >> 8)
        bytes[position + 1] = UInt8(word & 0xff)
    }
}
