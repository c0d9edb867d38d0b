/// How a keyspace's versions are stored in files; replicated, so that replicas can exchange files.
public struct ValueLayout: Sendable, Equatable {
    public var history: HistoryID

    /// Values of up to this size are part of the index, and are never evicted.
    public var inlineBytesMax: Int

    /// The highest generation so far, including those of unfinished and aborted imports.
    public var lastGeneration: UInt64

    public init(history: HistoryID, inlineBytesMax: Int, lastGeneration: UInt64 = 0) {
        self.history = history
        self.inlineBytesMax = inlineBytesMax
        self.lastGeneration = lastGeneration
    }

    /// Allocates the layout of an import's content.
    mutating func beginImport() -> ValueLayout {
        lastGeneration &+= 1
        var layout = self
        layout.history.generation = lastGeneration
        return layout
    }
}
