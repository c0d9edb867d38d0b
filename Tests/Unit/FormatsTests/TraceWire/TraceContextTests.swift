import MartletFormats
import MartletModel
import Testing

struct TraceContextTests {
    private static let trace = "0123456789abcdef00000000000000f1"
    private static let span = "00000000000000a7"

    @Test(arguments: [("00", false), ("01", true), ("02", false), ("03", true), ("ff", true)])
    func theLowestFlagSaysWhetherATraceIsSampled(_ flags: String, _ isSampled: Bool) throws {
        let header = ByteSlice("00-\(Self.trace)-\(Self.span)-\(flags)")
        let parent = try #require(TraceParent(parsing: header))
        #expect(parent.trace == TraceID(high: 0x0123_4567_89ab_cdef, low: 0xf1))
        #expect(parent.trace.description == Self.trace && parent.span.description == Self.span)
        #expect(parent.isSampled == isSampled)
        #expect(TraceParent(parsing: parent.encoded) == parent)
    }

    @Test(arguments: ["01-\(trace)-\(span)-01", "cc-\(trace)-\(span)-01-more-fields"])
    func aLaterVersionIsRead(_ header: String) {
        #expect(TraceParent(parsing: ByteSlice(header))?.isSampled == true)
    }

    @Test(arguments: [
        "", "00", "00-\(trace)-\(span)", "00-\(trace)-\(span)-1", "00-\(trace)-\(span)-01-",
        "00-\(trace)-\(span)-0g", "ff-\(trace)-\(span)-01", "01-\(trace)-\(span)-01x",
        "00-\(trace.uppercased())-\(span)-01", "00_\(trace)-\(span)-01", " 0-\(trace)-\(span)-01",
        "00-00000000000000000000000000000000-\(span)-01", "00-\(trace)-0000000000000000-01",
        "00-\(trace)-+0000000000000a7-01", "00-\(trace)-00000000000000é-01",
    ])
    func aMalformedParentIsIgnored(_ header: String) {
        #expect(TraceParent(parsing: ByteSlice(header)) == nil)
    }

    @Test(arguments: [
        ("a=1", "a=1"), (" a=1 ,,\tb@c=x y ", "a=1,b@c=x y"), ("", ""), ("a", ""), ("a=", ""),
        ("A=1", ""), ("a=1=2", ""), ("a=1,b=\n", ""), ("a=é", ""),
        ("a=" + String(repeating: "x", count: 511), ""),
        ((0...32).map { "k\($0)=1" }.joined(separator: ","), ""),
    ])
    func aStateIsKeptOnlyIfItIsValid(_ header: String, _ kept: String) {
        #expect(TraceState(parsing: ByteSlice(header)).text == kept)
    }

    @Test func aPartialSuccessSaysHowManySpansWereRejected() throws {
        #expect(try ExportResponse(protobuf: .empty).rejectedSpanCount == 0)
        let partial = ByteSlice([0x0a, 6, 0x12, 2, 0x6e, 0x6f, 0x08, 7, 0x18, 1])
        #expect(try ExportResponse(protobuf: partial).rejectedSpanCount == 7)
        #expect(throws: DecodeError.self) { try ExportResponse(protobuf: partial[0..<5]) }
        for count in ["7", "\"7\""] {
            let body = ByteSlice(#"{"partialSuccess": {"rejectedSpans": \#(count)}, "other": 1}"#)
            #expect(try ExportResponse(json: body).rejectedSpanCount == 7)
        }
        #expect(try ExportResponse(json: "{}").rejectedSpanCount == 0)
        #expect(throws: DecodeError.self) { try ExportResponse(json: "<html>") }
    }
}
