internal import MartletEnvironment

/// The byte range of a file that holds adjacent, consecutively numbered batches.
struct BatchStretch: Sendable {
    var start: Int

    /// The aligned byte offset after the last batch.
    var end: Int
    var firstBatch: UInt64
}

/// A journal file that is no longer written to, with the byte ranges of its valid batches.
///
/// The scrubber needs these ranges because the remains of a torn write look like corruption.
public struct ColdJournalFile: Sendable {
    let path: String
    let header: FileHeader

    /// The last known size in bytes, which is below `header.size` if the file was truncated.
    let size: Int
    let stretches: [BatchStretch]
}

extension Journal {
    /// All files except the newest, excluding the ranges that recovery found damaged.
    public var coldFiles: [ColdJournalFile] {
        files.dropLast().map { file in
            ColdJournalFile(
                path: path(file.name),
                header: file.header,
                size: file.size,
                stretches: file.stretches
            )
        }
    }
}
