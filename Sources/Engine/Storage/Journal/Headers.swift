internal import MartletModel

/// The first 64 bytes of a journal file.
struct FileHeader {
    var number: UInt64

    /// See `JournalSettings.salt`.
    var salt: UInt64

    /// The size in bytes at creation; a smaller file has been truncated.
    var size: Int

    static let byteCount = 64
    static let format: UInt32 = 3
    private static let magic = [UInt8]("MRTLJRNL".utf8)

    /// The initial value of every batch checksum in this file.
    ///
    /// It prevents stale batches in a recycled file, and client data that imitates a batch, from
    /// passing validation.
    var seed: CRC32C {
        var writer = ByteWriter(capacity: 16)
        writer.integer(salt)
        writer.integer(number)
        var seed = CRC32C()
        seed.add(writer.bytes)
        return seed
    }

    var encoded: ByteSlice {
        var writer = ByteWriter(capacity: Self.byteCount)
        for byte in Self.magic { writer.byte(byte) }
        writer.integer(Self.format)
        writer.integer(UInt32(0))
        writer.integer(number)
        writer.integer(salt)
        writer.integer(UInt64(size))
        writer.integer(CRC32C.of(writer.slice))
        while writer.count < Self.byteCount { writer.byte(0) }
        return writer.slice
    }

    enum Reading {
        case header(FileHeader)

        /// Written by a newer version.
        case newer(UInt32)

        /// The header is corrupt; it cannot be torn, because it is synced before the file is
        /// renamed.
        case none
    }

    /// Decodes a header, verifying the checksum first so that corruption is not read as a new
    /// format.
    ///
    /// Future formats must keep the layout of the first 44 bytes.
    static func read(_ bytes: ByteSlice) -> Reading {
        var reader = ByteReader(bytes)
        do throws(DecodeError) {
            guard try reader.slice(8) == ByteSlice(magic) else { return .none }
            let format = try reader.integer(UInt32.self)
            try reader.skip(4)
            let number = try reader.integer(UInt64.self)
            let salt = try reader.integer(UInt64.self)
            let size = try reader.integer(UInt64.self)
            let checksum = try reader.integer(UInt32.self)
            guard checksum == CRC32C.of(bytes[0..<40]) else { return .none }
            guard format <= Self.format else { return .newer(format) }
            guard format == Self.format else { return .none }
            return .header(FileHeader(number: number, salt: salt, size: Int(clamping: size)))
        } catch {
            return .none
        }
    }
}

/// The 56 bytes that precede the records of a batch.
struct BatchHeader {
    /// The number of the file that contains the batch.
    var file: UInt64

    /// The batch number, consecutive across files except for `JournalLimits.batchNumbersSkipped`.
    var number: UInt64

    /// The last batch that was durable when this one was written.
    var synced: UInt64

    /// The oldest file needed when this batch was written; it and all later files must exist.
    var oldestFile: UInt64

    /// The header checksum of the preceding batch.
    var previous: UInt32

    /// The length of the body in bytes, after any encryption.
    var length: Int
    var bodyChecksum: UInt32

    static let byteCount = 56
    static let alignment = 64
    private static let magic: UInt32 = 0x4254_4d52

    static func aligned(_ position: Int) -> Int {
        (position + alignment - 1) / alignment * alignment
    }

    /// The header's bytes, and its own checksum, which the next batch repeats.
    func encoded(from seed: CRC32C) -> (bytes: ByteSlice, checksum: UInt32) {
        var writer = ByteWriter(capacity: Self.byteCount)
        writer.integer(Self.magic)
        writer.integer(UInt32(0))
        writer.integer(file)
        writer.integer(number)
        writer.integer(synced)
        writer.integer(oldestFile)
        writer.integer(previous)
        writer.integer(UInt32(length))
        writer.integer(bodyChecksum)
        writer.integer(UInt32(0))
        var checksum = seed
        checksum.add(writer.slice[8..<Self.byteCount])
        writer.patch(checksum.value, at: 4)
        return (writer.slice, checksum.value)
    }

    init(
        file: UInt64,
        number: UInt64,
        synced: UInt64,
        oldestFile: UInt64,
        previous: UInt32,
        length: Int,
        bodyChecksum: UInt32
    ) {
        self.file = file
        self.number = number
        self.synced = synced
        self.oldestFile = oldestFile
        self.previous = previous
        self.length = length
        self.bodyChecksum = bodyChecksum
    }

    /// Whether the header refers only to earlier batches and files; asserted on writing.
    var isConsistent: Bool {
        synced < number && number < JournalLimits.brokenLink && oldestFile <= file
    }

    /// Decodes a header; returns nil if it is invalid or was written before the file was recycled.
    static func read(
        _ bytes: ByteSlice,
        of file: UInt64,
        from seed: CRC32C
    ) -> (header: BatchHeader, checksum: UInt32)? {
        guard bytes.count == byteCount else { return nil }
        var reader = ByteReader(bytes)
        do throws(DecodeError) {
            guard try reader.integer(UInt32.self) == magic else { return nil }
            var checksum = seed
            checksum.add(bytes[8..<byteCount])
            guard try reader.integer(UInt32.self) == checksum.value else { return nil }
            let header = BatchHeader(
                file: try reader.integer(),
                number: try reader.integer(),
                synced: try reader.integer(),
                oldestFile: try reader.integer(),
                previous: try reader.integer(),
                length: Int(try reader.integer(UInt32.self)),
                bodyChecksum: try reader.integer()
            )
            return header.file == file ? (header, checksum.value) : nil
        } catch {
            return nil
        }
    }
}
