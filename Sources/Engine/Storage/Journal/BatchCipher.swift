public import MartletModel

/// Encrypts and authenticates the bodies of journal batches (docs/design/journal.md).
///
/// Batch headers stay readable and their checksums cover the ciphertext, so torn writes and corruption
/// are detected without a key, exactly as in an unencrypted journal.
public protocol BatchCipher: Sendable {
    /// The length of the result of `seal` for a body of `byteCount` bytes.
    func sealedByteCount(_ byteCount: Int) -> Int

    /// Encrypts the concatenation of `body`; it can be opened only with the same `context`.
    func seal(_ body: [ByteSlice], context: ByteSlice) -> [ByteSlice]

    /// Returns nil if the body or the context was changed, or if the key is unknown.
    func open(_ body: ByteSlice, context: ByteSlice) -> ByteSlice?

    /// The part of a sealed body that is needed to open `range` of its `byteCount` plaintext bytes.
    func sealedRange(of range: Range<Int>, inBodyOf byteCount: Int) -> Range<Int>

    /// Opens `range` of a body from the bytes at its `sealedRange`; nil as for a whole body.
    func open(
        _ range: Range<Int>,
        inBodyOf byteCount: Int,
        from sealed: ByteSlice,
        context: ByteSlice
    ) -> ByteSlice?
}

extension JournalSettings {
    /// The length of a batch in its file, including the header.
    func storedByteCount(of batch: EncodedBatch) -> Int {
        BatchHeader.byteCount + (cipher?.sealedByteCount(batch.byteCount) ?? batch.byteCount)
    }

    /// The body to write as batch `number` of `file`.
    func sealed(_ batch: EncodedBatch, number: UInt64, in file: FileHeader) -> EncodedBatch {
        guard let cipher else { return batch }
        let body = cipher.seal(batch.slices.map(\.bytes), context: context(number, file))
        return EncodedBatch(
            slices: body.map { EncodedBatch.Slice(bytes: $0) },
            groups: batch.groups,
            byteCount: cipher.sealedByteCount(batch.byteCount)
        )
    }

    /// The records of a batch whose checksum is valid; nil if it fails authentication.
    func opened(_ batch: BatchScanner.Found, in file: FileHeader) -> ByteSlice? {
        guard let cipher else { return batch.body }
        return cipher.open(batch.body, context: context(batch.header.number, file))
    }

    private func context(_ batchNumber: UInt64, _ file: FileHeader) -> ByteSlice {
        Self.context(batchNumber, file: file.number, salt: file.salt)
    }

    static func context(_ batchNumber: UInt64, file: UInt64, salt: UInt64) -> ByteSlice {
        var writer = ByteWriter(capacity: 24)
        writer.integer(salt)
        writer.integer(file)
        writer.integer(batchNumber)
        return writer.slice
    }
}
