extension CRC32C {
    /// Adds the bytes of a record batch from `start` on, without a look at most of them: they bear a
    /// checksum, which must have been checked.
    ///
    /// Should they have changed in memory since, the sum is wrong, and whoever reads them will find out.
    public mutating func add(checkedBatch bytes: ByteSlice, from start: Int = 0) {
        let covered = RecordBatchHeader.attributesPosition
        guard bytes.count > covered, start <= covered else {
            return add(bytes[start..<bytes.count])
        }
        var reader = ByteReader(bytes[RecordBatchHeader.checksumPosition..<covered])
        guard let checksum = try? reader.integer(UInt32.self).byteSwapped else { return }
        assert(checksum == CRC32C.of(bytes[covered..<bytes.count]), "a batch was not checked")
        add(bytes[start..<covered])
        add(checksum, ofBytes: bytes.count - covered)
    }
}
