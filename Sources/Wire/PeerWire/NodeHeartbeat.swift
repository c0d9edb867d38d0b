public import MartletModel

/// What a node says of itself, once for all its groups, and what it has heard of whom it says it to.
public struct NodeHeartbeat: Sendable, Equatable {
    /// How often the node was started.
    public var boots: UInt64

    /// A random number of this start, which answers repeat.
    public var start: UInt64

    public var watermark: DiskWatermark

    /// What the sender has heard of the receiver; nil if nothing.
    public var heard: ObservedWatermark?

    public init(
        boots: UInt64,
        start: UInt64 = 0,
        watermark: DiskWatermark = .unknown,
        heard: ObservedWatermark? = nil
    ) {
        self.boots = boots
        self.start = start
        self.watermark = watermark
        self.heard = heard
    }
}

/// What a node has heard of another's disk.
public struct ObservedWatermark: Sendable, Equatable {
    /// The start that it heard of last.
    public var start: UInt64

    /// The furthest that it has ever heard of.
    public var watermark: DiskWatermark

    public init(start: UInt64, watermark: DiskWatermark) {
        self.start = start
        self.watermark = watermark
    }
}
