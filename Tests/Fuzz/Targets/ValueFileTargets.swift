import MartletKeyspace
import MartletModel

@testable import MartletStorage

/// The parts of a value file and of its listing, as if their checksums were right.
extension FuzzTarget {
    static let valueFileTargets: [FuzzTarget] = [
        FuzzTarget(
            "value-blocks",
            bytesPerByte: 128,
            samples: { decoded(indexSample) },
            valueBlocks
        ),
        FuzzTarget(
            "value-directory",
            bytesPerByte: 128,
            samples: { decoded(directorySample) },
            valueDirectory
        ),
        FuzzTarget(
            "value-listing",
            bytesPerByte: 64,
            samples: { decoded(listingSample) },
            valueListing
        ),
    ]

    private static let indexSample = "AgACAWGgAQN9bj0AAQABAAEBYgExAAEAAQAAAWI="
    private static let directorySample = "OwcAAAAAAAAAAAIABAHUAQABAAAd78ipgAEAAB6Hve76"
    private static let listingSample = "AgcAAAAAAAAAAAFzG6H/YgMCAAQ="

    private static func decoded(_ base64: String) -> [ByteSlice] {
        [ByteSlice(Base64.decode(Array(base64.utf8)) ?? [])]
    }

    /// The input is the uncompressed content of either kind of block.
    private static func valueBlocks(_ input: ByteSlice, _ run: FuzzRun) {
        let block = try? Block(stored: input.prefixed(0))
        _ = run.decoding { try? block?.values() }
        guard let versions = run.decoding({ try? block?.records() }) else { return }
        var builder = BlockBuilder()
        for version in versions { builder.add(at: version.record.position, version.encode) }
        guard let stored = builder.seal()?.stored else { return }
        let again = try? Block(stored: .joined(stored)).records()
        run.expect(again == versions, "an index came back changed")
    }

    /// The first byte is the length of the file's blocks.
    private static func valueDirectory(_ input: ByteSlice, _ run: FuzzRun) {
        guard !input.isEmpty else { return }
        let decode = { try? FileDirectory(decoding: $0, blockBytes: Int(input[0])) }
        guard let directory = run.decoding({ decode(input[1..<input.count]) }) else { return }
        let encoded = directory.encoded
        run.expect(decode(encoded)?.encoded == encoded, "a directory came back changed")
        let file = ValueFile(number: 1, byteCount: 0, checksum: 0, directory: directory)
        for index in 0..<file.blockCount {
            guard let first = file.positions(inBlock: index)?.lowerBound else { continue }
            run.expect(file.valueBlock(for: first)?.first == first, "a block is not found")
        }
    }

    private static func valueListing(_ input: ByteSlice, _ run: FuzzRun) {
        guard let listing = run.decoding({ try? ValueListing(decoding: input) }) else { return }
        let again = try? ValueListing(decoding: listing.encoded)
        run.expect(again == listing, "a listing came back changed")
        guard let positions = listing.entries.first?.retained else { return }
        run.expect(
            positions.count(where: positions.bounds.contains) == positions.count,
            "a set has other positions than it says"
        )
    }
}
