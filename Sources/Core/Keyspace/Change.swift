public import MartletModel

/// The events of one revision, in order.
public struct Change: Sendable, Equatable {
    public var revision: Revision
    public var events: [Event]

    public init(revision: Revision, events: [Event]) {
        self.revision = revision
        self.events = events
    }
}
