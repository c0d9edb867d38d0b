/// How our side of a stream will end once its waiting bytes are sent.
enum StreamEnd {
    case notYet
    case withBody
    case withTrailers(GRPCStatusCode, String, extra: [HeaderField] = [])

    /// Whether the last DATA frame carries END_STREAM.
    var isWithBody: Bool { if case .withBody = self { true } else { false } }
}
