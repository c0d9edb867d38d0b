public struct Order: Codable, Sendable, Equatable {
    public var id: String
    public var cents: Int

    public init(id: String, cents: Int) {
        self.id = id
        self.cents = cents
    }
}
