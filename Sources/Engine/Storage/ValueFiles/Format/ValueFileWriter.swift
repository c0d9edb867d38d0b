internal import MartletEnvironment
internal import MartletKeyspace
internal import MartletModel

/// Encodes versions as one value file, holding `blockBytes` of values and the compressed index.
struct ValueFileWriter<Storage: Disk> {
    private let output: ValueFileOutput<Storage>
    private let settings: ValueFileSettings
    private let inlineBytesMax: Int
    private var directory: FileDirectory
    private var positions = PositionSet()
    private var values: [Block.Value] = []
    private var valueBytes = 0
    private var index = BlockBuilder()
    private var sealedIndex: [BlockBuilder.Sealed] = []

    init(to output: ValueFileOutput<Storage>, layout: ValueLayout, settings: ValueFileSettings) {
        self.output = output
        self.settings = settings
        inlineBytesMax = layout.inlineBytesMax
        directory = FileDirectory(history: layout.history)
    }

    var isFull: Bool {
        directory.versionBytes >= settings.fileBytes
            || positions.count >= ValueFileLimits.versionsPerFileMax
    }

    /// Adds the next version; one that has a digest instead of its value is recorded as missing.
    mutating func append(_ version: IndexRecord) throws(StorageError) {
        var indexed = version
        let (position, value) = (version.record.position, version.record.value)
        if version.digest != nil {
            directory.missing.append(position)
        } else if value.count > inlineBytesMax {
            indexed.digest = ValueDigest(of: value)
            values.append((position, value))
            valueBytes += value.count
        }
        index.add(at: position, indexed.encode)
        positions.append(position)
        directory.versionBytes += version.versionBytes
        try sealBlocks(ofAtLeast: settings.blockBytes)
    }

    /// Returns the durable file, all of whose versions are retained.
    mutating func finish() throws(StorageError) -> ValueManifest.Entry {
        precondition(
            (1...ValueFileLimits.versionsPerFileMax).contains(positions.count),
            "a value file has an invalid number of versions"
        )
        try sealBlocks(ofAtLeast: 0)
        for block in sealedIndex { directory.indexBlocks += try write([block]) }
        // The table stays in memory, so it must not keep the spare capacity of its growth.
        directory.valueBlocks = directory.valueBlocks.map { $0 }
        directory.positions = positions.bounds
        let encoded = directory.encoded
        let footer = FileFooter(directory: encoded)
        try output.append([encoded, footer.encoded])
        try output.finish()
        let file = ValueFile(
            number: output.number,
            byteCount: output.byteCount,
            checksum: footer.directoryChecksum,
            directory: directory
        )
        return ValueManifest.Entry(file: file, retained: positions, liveBytes: file.versionBytes)
    }

    private mutating func sealBlocks(ofAtLeast byteCount: Int) throws(StorageError) {
        if valueBytes >= byteCount, !values.isEmpty {
            directory.valueBlocks += try write(BlockBuilder.blocks(of: values[...]))
            values.removeAll(keepingCapacity: true)
            valueBytes = 0
        }
        if index.byteCount >= byteCount, let block = index.seal() { sealedIndex.append(block) }
    }

    private func write(_ blocks: [BlockBuilder.Sealed]) throws(StorageError) -> [BlockLocation] {
        var (slices, locations) = ([ByteSlice](), [BlockLocation]())
        var offset = output.byteCount
        for block in blocks {
            let byteCount = block.stored.reduce(0) { $0 + $1.count }
            locations.append(
                BlockLocation(
                    first: block.first,
                    offset: offset,
                    byteCount: UInt32(byteCount),
                    checksum: block.stored.reduce(into: CRC32C()) { $0.add($1) }.value
                )
            )
            slices += block.stored
            offset += byteCount
        }
        if blocks.count > 1 {
            // There can be more pieces than one system call takes.
            var joined = ByteWriter(capacity: offset - output.byteCount)
            for slice in slices { joined.slice(slice) }
            slices = [joined.slice]
        }
        try output.append(slices, blockLengths: locations.map { Int($0.byteCount) })
        return locations
    }
}
