public import MartletKeyspace
public import MartletModel

/// A manifest as a snapshot stores it, which can be decoded without its files.
public struct ValueListing: Sendable, Equatable {
    /// Identifies a file, and the versions to load from it.
    public struct Entry: Sendable, Equatable {
        public let history: HistoryID
        public let number: UInt64
        public let byteCount: Int
        public let checksum: UInt32
        public fileprivate(set) var retained: PositionSet
    }

    /// In the order of `ValueManifest.entries`.
    public private(set) var entries: [Entry] = []
    private(set) var nextNumber: UInt64 = 0

    public init() {}

    public init(_ manifest: ValueManifest) {
        entries = manifest.entries.map { Entry($0.file, retained: $0.retained) }
        nextNumber = manifest.nextNumber
    }

    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        nextNumber = UInt64(try reader.number(upTo: 1 << 62))
        while !reader.isAtEnd {
            let entry = Entry(
                history: try reader.history(),
                number: try reader.varint(),
                byteCount: try reader.number(upTo: Int(UInt32.max)),
                checksum: try reader.integer(),
                retained: try PositionSet(decoding: try reader.lengthPrefixed())
            )
            guard !entry.retained.isEmpty, entry.number < nextNumber else {
                throw .malformed("invalid entry for value file \(entry.number)")
            }
            entries.append(entry)
        }
    }

    public var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.varint(nextNumber)
        for entry in entries {
            writer.history(entry.history)
            writer.varints(entry.number, UInt64(entry.byteCount))
            writer.integer(entry.checksum)
            writer.lengthPrefixed(entry.retained.encoded)
        }
        return writer.slice
    }

    /// Lists the same versions in other files, which may overlap; nil if those do not cover them.
    ///
    /// A file serves positions until its range ends, and is followed by the first of `files` that
    /// covers the next one. None may have been written after a later compaction than this listing.
    public func reassigned(to files: [ValueFile]) -> ValueListing? {
        var result = ValueListing()
        var current: ValueFile?
        for entry in entries {
            for position in entry.retained {
                func covers(_ file: ValueFile) -> Bool {
                    file.history == entry.history && file.positions.contains(position)
                }
                if current.map(covers) != true {
                    guard let file = files.first(where: covers) else { return nil }
                    result.entries.append(Entry(file, retained: PositionSet()))
                    result.nextNumber = max(result.nextNumber, file.number + 1)
                    current = file
                }
                let last = result.entries.count - 1
                guard position >= result.entries[last].retained.bounds.upperBound,
                    result.entries[last].retained.count < ValueFileLimits.versionsPerFileMax
                else { return nil }
                result.entries[last].retained.append(position)
            }
        }
        return result
    }
}

extension ValueListing.Entry {
    fileprivate init(_ file: ValueFile, retained: PositionSet) {
        self.init(
            history: file.history,
            number: file.number,
            byteCount: file.byteCount,
            checksum: file.checksum,
            retained: retained
        )
    }
}
